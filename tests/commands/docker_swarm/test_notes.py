"""Facts about a service's tasks that `status` shows as notes, because they may or may not be a failure."""

import pytest

from tests.docker_swarm.fake_state import now


def status_of(shell):
    (status,) = shell("status --format json").json
    return status["headline"], [note["text"] for note in status["notes"]]


def end_for_good(swarm, count, state):
    service = swarm.find("services", "shop_web")
    tasks = swarm.tasks_of("shop_web")
    for template in (service["Spec"]["TaskTemplate"], *(task["Spec"] for task in tasks)):
        template["RestartPolicy"] = {"Condition": "none"}
    for task in tasks[:count]:
        swarm.set_task(task, state)
        task["DesiredState"] = "shutdown"


def test_replicas_that_have_ended_beside_running_ones_get_a_note(shell, fake_swarm):
    end_for_good(fake_swarm, 3, "complete")
    text = (
        "shop_web: 1/4 running; the others have exited with code 0 and will not be restarted; "
        "see: swarmtui --docker prod service ps shop_web"
    )
    assert status_of(shell) == ("HEALTHY", [text])
    assert text in shell("service ls").err


@pytest.mark.parametrize(("count", "state", "headline"), [(4, "complete", "HEALTHY"), (1, "failed", "shop_web FAILED")])
def test_a_completed_service_and_one_with_a_problem_get_none(shell, fake_swarm, count, state, headline):
    end_for_good(fake_swarm, count, state)
    assert status_of(shell) == (headline, [])


def fail_three_times(swarm, run_s, running_s):
    """Return the tasks that have failed. The next one has run for `running_s`."""
    swarm.add_crashes("solo", run_s, delay_s=0, ended_in_s=-running_s)
    current, *failed = swarm.tasks_of("solo")
    current["DesiredState"] = "running"
    current["Status"] = {"State": "running", "Timestamp": now(-running_s)}
    return failed


@pytest.mark.parametrize(("run_s", "running_s"), [(31, 5), (86400, 100000), (1, 40)])
def test_three_failed_runs_get_a_note_however_long_they_ran(shell, fake_swarm, run_s, running_s):
    fail_three_times(fake_swarm, run_s, running_s)
    headline, (text,) = status_of(shell)
    assert headline == "HEALTHY"
    assert text.startswith("solo: the last 3 runs of solo.1 have failed, the latest ")
    assert text.endswith(" ago: exit 1; see: swarmtui --docker prod logs solo")


@pytest.mark.parametrize(
    ("run_s", "running_s", "headline"), [(1, 70, "HEALTHY"), (100, 210, "HEALTHY"), (1, 1, "solo CRASHING")]
)
def test_a_slot_that_has_recovered_or_is_crashing_gets_none(shell, fake_swarm, run_s, running_s, headline):
    fail_three_times(fake_swarm, run_s, running_s)
    assert status_of(shell) == (headline, [])


@pytest.mark.parametrize("state", ["complete", "shutdown"])
def test_a_run_that_has_not_failed_ends_the_series(shell, fake_swarm, state):
    fail_three_times(fake_swarm, run_s=100, running_s=5)[1]["Status"]["State"] = state
    assert status_of(shell) == ("HEALTHY", [])


@pytest.mark.parametrize(("role", "has_note"), [("none", True), ("worker", False)])
def test_a_global_service_that_no_node_may_run_gets_a_note(shell, fake_swarm, role, has_note):
    service = fake_swarm.add_service("backup", mode="global")
    service["Spec"]["TaskTemplate"]["Placement"] = {"Constraints": [f"node.role=={role}"]}
    for task in fake_swarm.tasks_of("backup"):
        if has_note or task["NodeID"] != fake_swarm.find("nodes", "n4")["ID"]:
            del fake_swarm.tasks[task["ID"]]
    text = "backup has no tasks: no node meets the constraint node.role==none; see: swarmtui --docker prod node ls"
    assert status_of(shell) == ("HEALTHY", [text] if has_note else [])


def leave_new(swarm, age_s, networks=("back",), ports=()):
    """Let the task of solo wait for its addresses."""
    for number, name in enumerate(("back", "other", "ingress")):
        ipam = {"Config": [{"Subnet": f"10.0.{number}.0/29"}]}
        swarm.networks.append({"Id": name * 2, "Name": name, "Scope": "swarm", "IPAM": ipam, "Ingress": number == 2})
    service = swarm.find("services", "solo")
    service["Spec"]["EndpointSpec"]["Ports"] = ports
    (task,) = swarm.tasks_of("solo")
    for template in (service["Spec"]["TaskTemplate"], task["Spec"]):
        template["Networks"] = [{"Target": name * 2} for name in networks]
    task |= {"CreatedAt": now(-age_s), "NodeID": "", "Status": {"State": "new", "Timestamp": now(-age_s)}}
    return task


@pytest.mark.parametrize(
    ("networks", "ports", "cause"),
    [
        (["back"], [], "the usual cause is a full network: back (10.0.0.0/29); run fewer tasks"),
        (["back"], [{"TargetPort": 80, "PublishedPort": 80}], "back (10.0.0.0/29) or ingress (10.0.2.0/29);"),
        ([], [], "the log of Docker on the leader says why"),
    ],
)
def test_a_task_that_stays_new_gets_the_networks_that_may_be_full(shell, fake_swarm, networks, ports, cause):
    leave_new(fake_swarm, 31, networks, ports)
    _, (text,) = status_of(shell)
    assert text.startswith("solo: Docker has not given 1 new task its addresses; ")
    assert cause in text


def test_a_task_that_is_only_just_new_gets_no_note_and_costs_no_request(shell, fake_swarm):
    leave_new(fake_swarm, 1)
    assert status_of(shell)[1] == []
    assert "/networks" not in [request.path for request in fake_swarm.requests]


def test_a_wait_says_once_why_a_task_stays_new_and_continues(shell, fake_swarm):
    task = leave_new(fake_swarm, 31)

    def free_an_address(_):
        if sum(request.path == "/networks" for request in fake_swarm.requests) >= 3:
            task["NodeID"] = fake_swarm.find("nodes", "n1")["ID"]
            fake_swarm.set_task(task, "running")

    fake_swarm.intercept = free_an_address
    assert shell("--write service scale solo=1").err.count("full network: back") == 1


def test_status_cannot_wait_for_a_swarm(shell, fake_swarm):
    assert "--wait is not available with --docker" in shell("status --wait", expect=2).err
