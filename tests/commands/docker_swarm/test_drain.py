"""`drain` on a Docker swarm, which leaves jobs running, and its wait for an empty node."""

import pytest

from tests.commands.docker_swarm.shell import writes

WAIT = "--write drain --detach=false"


@pytest.fixture
def slow_task(shell, fake_swarm):
    """A task on the drained n4 that should stop, but still runs."""
    shell("--write drain n4")
    (task,) = (task for task in fake_swarm.tasks.values() if task["NodeID"] == fake_swarm.find("nodes", "n4")["ID"])
    fake_swarm.set_task(task, "running")
    return task


def at_second_poll(swarm, action):
    """Call `action` once the wait has seen the node's tasks."""
    polls = []

    def intercept(request):
        if request.path == "/tasks" and "node" in request.query.get("filters", ""):
            polls.append(request)
            if len(polls) == 2:
                action()

    swarm.intercept = intercept


@pytest.mark.parametrize("mode", ["replicated-job", "global-job"])
def test_a_job_is_said_to_keep_running_and_fails_the_wait(shell, fake_swarm, mode):
    fake_swarm.add_service("backup", mode=mode)
    for task in fake_swarm.tasks_of("backup"):
        task["NodeID"] = fake_swarm.find("nodes", "n4")["ID"]
    said = shell(f"{WAIT} --timeout 0.1s n4", expect=3).err
    assert "the job backup keeps running on n4 until it ends" in said
    assert "keeps running on n4, because Docker does not stop a job" in said.splitlines()[-1]
    assert said.endswith("wait again with: swarmtui --docker prod --write drain --detach=false n4\n")
    assert "down" not in said


def test_a_plain_drain_does_not_wait(shell, slow_task):
    assert shell("--write drain n4") == ("n4\n", "")


@pytest.mark.parametrize("is_service_removed", [False, True])
def test_the_wait_lasts_until_the_task_has_stopped(shell, fake_swarm, slow_task, is_service_removed):
    if is_service_removed:
        del fake_swarm.services[slow_task["ServiceID"]]
    at_second_poll(fake_swarm, lambda: fake_swarm.set_task(slow_task, "shutdown"))
    assert shell(f"{WAIT} --timeout 0.1s n4").err.endswith("no tasks are left on n4\n")
    assert slow_task["Status"]["State"] == "shutdown"


def test_a_task_that_outlasts_its_grace_period_fails_the_wait(shell, slow_task):
    slow_task["Spec"]["ContainerSpec"]["StopGracePeriod"] = 0
    assert "shop_web.4 is still stopping on n4" in shell(f"{WAIT} --timeout 0.1s n4", expect=3).err


def test_a_node_that_goes_down_fails_the_wait_but_not_the_next_one(shell, fake_swarm, slow_task):
    at_second_poll(fake_swarm, lambda: fake_swarm.kill_node("n4"))
    assert "n4 went down during the drain" in shell(f"{WAIT} n4", expect=1).err
    assert "n4 is down, so it is not awaited" in shell(f"{WAIT} n4").err
    assert len(writes(fake_swarm)) == 1


def test_a_replacement_that_fits_nowhere_is_named(shell, fake_swarm):
    shell("--write drain n4")
    replacement = fake_swarm.tasks_of("shop_web")[-1]
    del replacement["NodeID"]
    fake_swarm.set_task(replacement, "pending", "no suitable node (insufficient resources on 3 nodes)")
    assert "1 replacement of shop_web fits on no node: no suitable node (insufficient" in shell(f"{WAIT} n4").err


def test_a_global_jobs_task_that_was_never_assigned_is_not_on_the_node(shell, fake_swarm):
    """It has the node's ID from the start, and stays pending while the node is drained."""
    fake_swarm.add_service("backup", mode="global-job")
    fake_swarm.set_task(fake_swarm.tasks_of("backup")[-1], "pending", "1 node not available for new tasks")
    said = shell(f"{WAIT} --timeout 0.1s n4").err
    assert "keeps running" not in said
    assert said.endswith("no tasks are left on n4\n")


@pytest.mark.parametrize(("architecture", "is_stranded"), [("arm64", True), ("amd64", False), ("", False)])
def test_a_service_whose_image_suits_no_other_node_is_said_to_stay_down(shell, fake_swarm, architecture, is_stranded):
    fake_swarm.find("nodes", "n1")["Description"]["Platform"]["Architecture"] = "aarch64"
    platforms = [{"OS": "windows", "Architecture": "amd64"}, {"OS": "linux", "Architecture": architecture}]
    fake_swarm.find("services", "solo")["Spec"]["TaskTemplate"]["Placement"] = {"Platforms": platforms}
    said = shell("--write drain n1").err
    assert ("solo will stay down" in said) is is_stranded
    assert ("until a task has started on another node" in said) is not is_stranded
