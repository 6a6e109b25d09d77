"""The commands that change a Docker swarm: what they ask, and exactly what they write."""

import copy

import pytest

from swarmtui.commands.docker_swarm.removal import delays_removal
from swarmtui.objects.migrations import MIGRATION_LABEL
from tests.commands.docker_swarm.shell import writes
from tests.commands.docker_swarm.stack_files import templates
from tests.docker_swarm.fake_engine import NO_LEADER
from tests.docker_swarm.fake_state import now
from tests.support.waiting import wait_for

CHANGES = (
    "service scale shop_web=2",
    "restart shop_web",
    "service update --label-add tier=1 shop_web",
    "service update --image box:2 shop_web",
    "service rollback solo",
    "service rm solo",
    "stack rm shop",
    "drain n2",
    "node promote n4",
    "node demote n3",
    "node update --label-add disk=ssd n2",
)


@pytest.mark.slow
def test_each_change_asks_for_confirmation_and_declining_writes_nothing(shell, fake_swarm):
    shell("--write service scale -d solo=2")
    fake_swarm.requests.clear()
    shell.on_terminal(lambda: False)
    for line in CHANGES:
        assert "nothing was changed" in shell(f"--write {line}", expect=1).err
        assert shell.questions[-1].startswith("Docker swarm prod: "), line
        assert "needed" in shell.questions[-1], line
    assert len(shell.questions) == len(CHANGES)
    assert not writes(fake_swarm)


def test_a_scale_changes_one_field_at_the_engines_version(shell, fake_swarm):
    fake_swarm.api_version = "1.99"
    service = fake_swarm.find("services", "shop_web")
    for template in templates(fake_swarm):
        template["FromTheFuture"] = {"Empty": {}, "Large": 2**63 - 1}
    expected, tasks = copy.deepcopy(service["Spec"]), set(fake_swarm.tasks)
    shell("--write service scale shop_web=5")
    expected["Mode"]["Replicated"]["Replicas"] = 5
    assert [(request.version, request.body) for request in writes(fake_swarm)] == [("1.99", expected)]
    assert tasks < set(fake_swarm.tasks)


def test_a_no_op_change_keeps_the_spec_for_a_rollback(shell, fake_swarm):
    shell("--write service scale shop_web=4")
    shell("--write activate n1")
    assert not writes(fake_swarm)


@pytest.mark.slow
def test_one_wrong_name_changes_nothing(shell, fake_swarm):
    for line in (
        "service scale solo=2 nothing=1",
        "restart solo nothing",
        "drain n2 nothing",
        "service rm solo nothing",
    ):
        assert "nothing" in shell(f"--write {line}", expect=1).err
    assert not writes(fake_swarm)


@pytest.mark.parametrize(("other", "code", "replicas"), [("Labels", 0, 5), ("Mode", 1, 9)])
def test_a_change_made_while_the_question_is_open_is_kept(shell, fake_swarm, other, code, replicas):
    service = fake_swarm.find("services", "solo")
    theirs = {other: {"Labels": {"by": "them"}, "Mode": {"Replicated": {"Replicas": 9}}}[other]}
    shell.on_terminal(lambda: fake_swarm.update_service(service, service["Spec"] | theirs) or True)
    shell("--write service scale solo=5", expect=code)
    assert service["Spec"] == service["Spec"] | theirs | {"Mode": {"Replicated": {"Replicas": replicas}}}


def test_a_rollback_names_its_changes_without_values(shell, fake_swarm):
    service = fake_swarm.find("services", "shop_web")
    spec = copy.deepcopy(service["Spec"])
    spec["TaskTemplate"]["ContainerSpec"] |= {"Image": "box:2", "Env": ["PASSWORD=swordfish"]}
    fake_swarm.update_service(service, spec)
    shell.on_terminal(lambda: True)
    shell("--write service rollback shop_web")
    assert shell.questions[0].splitlines()[1:3] == ["  Env.PASSWORD: changed", "  Image: box:2 -> box:1"]
    assert service["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"] == ["PASSWORD=hunter2"]


@pytest.mark.slow
def test_nodes_are_drained_labelled_promoted_and_demoted(shell, fake_swarm):
    shell("--write drain n4")
    shell("--write node update --label-add disk=ssd n4")
    shell("--write node promote n4")
    node = fake_swarm.find("nodes", "n4")
    assert node["Spec"] == {"Labels": {"disk": "ssd"}, "Role": "manager", "Availability": "drain"}
    shell("--write node update --label-rm disk --availability active n4")
    shell("--write node demote n4")
    assert node["Spec"] == {"Labels": {}, "Role": "worker", "Availability": "active"}


def test_the_question_before_a_drain_says_which_services_stay_down(shell, fake_swarm):
    fake_swarm.find("nodes", "n1")["Description"]["Engine"]["Labels"] = {"disk": "ssd"}
    for name, constraint in {"pinned": "engine.labels.disk==ssd", "near": "node.ip==192.0.2.0/24"}.items():
        fake_swarm.add_service(name)["Spec"]["TaskTemplate"]["Placement"] = {"Constraints": [constraint]}
    shell.on_terminal(lambda: False)
    shell("--write drain n1", expect=1)
    assert "\n  pinned will stay down: no other node satisfies" in shell.questions[-1]
    assert "\n  near, solo will be down until a task has started on another node" in shell.questions[-1]
    fake_swarm.kill_node("n4")
    shell("--write drain n1 n2 n3", expect=1)
    assert "its tasks cannot be replaced; near, pinned, shop_web, solo will stay down" in shell.questions[-1]
    assert "until" not in shell.questions[-1]


@pytest.mark.parametrize(
    ("limit", "reason"),
    [
        ({"Placement": {"MaxReplicas": 1}}, "2 nodes are at the max replicas limit"),
        ({"Resources": {"Reservations": {"NanoCPUs": 15 * 10**8}}}, "2 nodes have insufficient CPU or memory"),
    ],
)
def test_the_question_before_a_drain_names_tasks_that_fit_nowhere_else(shell, fake_swarm, limit, reason):
    service = fake_swarm.add_service("wide", 3)
    for template in (service["Spec"]["TaskTemplate"], *(task["Spec"] for task in fake_swarm.tasks_of("wide"))):
        template |= limit
    shell.on_terminal(lambda: False)
    shell("--write drain n1", expect=1)
    assert "wide" not in shell.questions[-1]  # n4 has room for one task
    shell("--write drain n1 n2", expect=1)
    assert f"no other node can take 1 task of wide: {reason}" in shell.questions[-1]


@pytest.mark.parametrize(
    ("line", "constraint", "stops"),
    [
        ("node update --label-rm db n1", "node.labels.db==1", True),
        ("node update --role manager --label-add a=b n1", "node.role==manager", False),
        ("node demote n1", "node.role==manager", True),
        ("drain n1", "node.role==manager", False),
    ],
)
def test_the_question_names_a_service_whose_constraints_the_node_no_longer_meets(
    shell, fake_swarm, line, constraint, stops
):
    fake_swarm.find("nodes", "n1")["Spec"]["Labels"] = {"db": "1"}
    fake_swarm.find("services", "solo")["Spec"]["TaskTemplate"]["Placement"] = {"Constraints": [constraint]}
    shell.on_terminal(lambda: False)
    shell(f"--write {line}", expect=1)
    assert ("this stops the tasks of solo on n1" in shell.questions[0]) is stops


@pytest.mark.parametrize("state", ["paused", "rollback_completed"])
@pytest.mark.parametrize("command", ["service update --quiet --force", "restart"])
def test_a_failed_update_names_the_error_of_its_task(shell, fake_swarm, state, command):
    service, update = fake_swarm.find("services", "solo"), fake_swarm.update_service

    def update_and_fail(*arguments):
        began = now()
        update(*arguments)
        fake_swarm.set_task(task := fake_swarm.tasks_of("solo")[-1], "failed", "task: non-zero exit (173)")
        if state != "paused":
            update(service, service["PreviousSpec"], True)
        message = f"update paused due to failure or early termination of task {task['ID']}"
        service["UpdateStatus"] = {"State": state, "StartedAt": began, "Message": message}

    fake_swarm.update_service = update_and_fail
    assert "173" in shell(f"--write {command} solo", expect=1).err.partition(";")[0]


@pytest.mark.parametrize("end", ["complete", "failed"])
def test_a_paused_update_says_if_the_migration_has_completed(shell, fake_swarm, end):
    service, update = fake_swarm.find("services", "solo"), fake_swarm.update_service
    service["Spec"]["TaskTemplate"]["RestartPolicy"] = {"Condition": "none"}

    def update_and_end(*arguments):
        update(*arguments)
        task = fake_swarm.tasks_of("solo")[-1]
        fake_swarm.set_task(task, end, "task: non-zero exit (1)" if end == "failed" else "")
        task["DesiredState"] = "shutdown"
        message = f"update paused due to failure or early termination of task {task['ID']}"
        service["UpdateStatus"] |= {"State": "paused", "Message": message}

    fake_swarm.update_service = update_and_end
    error = shell("--write service update --quiet --force solo", expect=1).err
    assert ("exited with code 0" in error) is (end == "complete")
    assert "try again with" in error

    service["Spec"]["Labels"][MIGRATION_LABEL] = "true"
    service["Spec"]["TaskTemplate"]["ContainerSpec"]["Healthcheck"] = {"Test": ["NONE"]}
    said = shell("--write service update --force solo", expect=0 if end == "complete" else 1).err
    assert ("solo has completed" in said) is (end == "complete")


@pytest.mark.slow
def test_an_ambiguous_host_name_is_rejected_with_both_nodes(shell, fake_swarm):
    old = fake_swarm.find("nodes", "n4")["ID"][:6]
    fake_swarm.kill_node("n4")
    new = fake_swarm.add_node("n4")["ID"][:6]
    for line in (
        "--write drain n4",
        "--write node update --label-add a=b n4",
        "node ps n4",
        "node inspect n4",
        "logs n4",
    ):
        output = shell(line, expect=1).err
        assert all(name in output for name in (f"n4-{old} (down)", f"n4-{new} (ready)")), line
    assert not writes(fake_swarm)
    shell(f"--write drain n4-{new}")


def test_a_named_node_shows_its_host_name_and_is_found_by_either_name(shell, fake_swarm):
    fake_swarm.find("nodes", "n4")["Spec"]["Name"] = "nick"
    assert shell("node ls --format {{.Hostname}}").out.split() == ["n1", "n2", "n3", "n4"]
    pretty = shell("node inspect --pretty nick n4").out
    assert [line.split()[1] for line in pretty.splitlines() if line.startswith("Hostname:")] == ["n4", "n4"]


def test_a_manager_that_fails_while_the_question_is_open_stops_a_demotion(shell, fake_swarm):
    shell.on_terminal(lambda: fake_swarm.kill_node("n2") or True)
    assert "cannot demote n3" in shell("--write node demote n3", expect=1).err
    assert "managers 3 -> 2" in shell.questions[0]
    assert not writes(fake_swarm)


@pytest.mark.parametrize(("line", "code"), [("node demote n1", 0), ("service scale solo=2", 3)])
def test_an_accepted_change_does_not_fail_when_its_manager_becomes_a_worker(shell, fake_swarm, monkeypatch, line, code):
    monkeypatch.setattr("swarmtui.commands.docker_swarm.waiting.POLL_S", 0)
    outage = iter([(500, {"message": NO_LEADER})])

    def answer(request):
        if request.method == "GET" and writes(fake_swarm):
            return next(outage, (503, {"message": "This node is not a swarm manager."}))
        return None

    fake_swarm.intercept = answer
    assert "still waiting" in shell(f"--write {line}", expect=code).err


def test_a_leader_lost_during_the_write_gives_exit_code_3(shell, fake_swarm):
    fake_swarm.intercept = lambda request: fake_swarm.lose_leader() if request.method == "POST" else None
    assert "may or may not" in shell("--write service scale solo=2", expect=3).err
    assert len(writes(fake_swarm)) == 1


@pytest.mark.slow
@pytest.mark.parametrize(("fault", "code"), [("disconnect", 3), ("lose_leader", 3), ("refuse", 1)])
def test_a_change_that_the_docker_command_sends_is_uncertain_unless_it_is_refused(shell, fake_swarm, fault, code):
    def answer(request):
        if request.method != "POST":
            return None
        if fault == "refuse":
            return 400, {"message": "invalid spec"}
        return getattr(fake_swarm, fault)()

    fake_swarm.intercept = answer
    result = shell("--write service update --env-add MODE=new solo", expect=code)
    assert ("may or may not" in result.err) is (code == 3)
    assert len(writes(fake_swarm)) == 1


@pytest.mark.parametrize(
    ("task", "is_awaited"),
    [
        ({"Status": {"State": "running"}}, True),
        ({"Status": {"State": "shutdown"}}, True),
        ({"Status": {"State": "running"}, "NodeID": "down"}, False),
        ({"Status": {"State": "running"}, "JobIteration": {}}, True),
        ({"Status": {"State": "complete"}, "JobIteration": {}}, False),
        ({"Status": {"State": "failed"}, "JobIteration": {"Index": 1}}, False),
    ],
)
def test_the_removal_of_a_stack_waits_only_for_tasks_that_will_go(task, is_awaited):
    assert delays_removal(task, {"down"}) is is_awaited


@pytest.mark.release
@pytest.mark.slow
def test_a_real_service_keeps_its_settings_and_tasks(real_shell, one_node_swarm):
    swarm = one_node_swarm
    settings = ("--cap-add=NET_ADMIN", "--ulimit=nofile=999", "--host=db:192.0.2.1", "--log-driver=local")
    swarm.create_service("web", "--env=MODE=old", "--update-monitor=100ms", *settings)
    real_shell("--write service scale web=1")
    before, tasks = swarm.inspect("service", "web")["Spec"], swarm.running_tasks("web")

    real_shell("--write service scale web=2")
    scaled = swarm.inspect("service", "web")["Spec"]
    assert scaled == before | {"Mode": {"Replicated": {"Replicas": 2}}}
    assert set() < tasks < swarm.running_tasks("web")

    real_shell("--write service update --env-add MODE=new web")
    assert swarm.inspect("service", "web")["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"] == ["MODE=new"]
    assert not tasks & swarm.running_tasks("web")
    real_shell("--write service rollback web")
    assert swarm.inspect("service", "web")["Spec"] == scaled
    assert "cannot demote n1" in real_shell("--write node demote n1", expect=1).err


@pytest.mark.slow
def test_the_rollback_of_a_real_global_service_without_tasks_returns(real_shell, one_node_swarm):
    swarm = one_node_swarm
    swarm.create_service("agent", "--mode=global", "--rollback-monitor=100ms")
    wait_for(lambda: swarm.running_tasks("agent"), "its task")
    swarm.docker("service", "update", "--detach", "--no-resolve-image", "--constraint-add=node.labels.zoen==a", "agent")
    wait_for(lambda: not swarm.running_tasks("agent"), "its task to stop")

    real_shell("--write service rollback agent")
    assert len(swarm.running_tasks("agent")) == 1
    assert swarm.inspect("service", "agent")["UpdateStatus"]["State"] == "rollback_started"


@pytest.mark.parametrize("is_script", [True, False])
@pytest.mark.parametrize(
    ("line", "warning"),
    [
        ("drain n1", "solo will stay down"),
        ("service scale -d --accept-risk solo=0", "this stops every running task of solo"),
        pytest.param("restart --accept-risk solo", "this resumes the paused update of solo", marks=pytest.mark.slow),
        ("service update -d --force solo", "this resumes the paused update of solo"),
        ("service rm solo", "this stops the tasks of solo, and cannot be undone"),
        ("stack rm shop", "this stops the tasks of stack shop, and cannot be undone"),
        ("node demote n3", "one more failure stops writes"),
        ("node demote n1", "the context prod will stop working"),
    ],
)
def test_a_warning_is_printed_if_no_question_is_asked(shell, fake_swarm, line, warning, is_script):
    service = fake_swarm.find("services", "solo")
    service["Spec"]["TaskTemplate"]["Placement"] = {"Constraints": ["node.hostname==n1"]}
    service["UpdateStatus"] = {"State": "paused"}
    if not is_script:
        shell.on_terminal(lambda: False)
        line += " --yes"
    result = shell(f"--write {line}")
    assert result.err.count(warning) == 1
    assert warning not in result.out


@pytest.mark.slow
def test_a_harmless_change_prints_no_warning(shell):
    for line in ("service scale -d solo=2", "service update -d --force solo", "drain n4"):
        assert shell(f"--write {line}").err == "", line


@pytest.mark.parametrize("line", ["scale -d {service}=0", "restart {service}", "service rm {service}", "drain {node}"])
def test_a_short_word_selects_nothing_by_its_id(shell, fake_swarm, line):
    service_id = fake_swarm.find("services", "solo")["ID"]
    node_id = fake_swarm.find("nodes", "n4")["ID"]
    assert "no such" in shell("--write " + line.format(service=service_id[:3], node=node_id[:3]), expect=1).err
    assert not writes(fake_swarm)
    if not line.startswith("restart"):  # that would wait
        shell("--write " + line.format(service=service_id[:4], node=node_id[:4]))


@pytest.mark.parametrize(("condition", "code"), [("none", 1), ("on-failure", 0)])
def test_a_service_that_is_never_restarted_may_be_a_migration_and_is_not_rolled_back(
    shell, fake_swarm, condition, code
):
    service = fake_swarm.find("services", "solo")
    service["Spec"]["TaskTemplate"]["RestartPolicy"] = {"Condition": condition}
    shell("--write service update -d --force solo")
    assert ("if it is a migration" in shell("--write service rollback -d solo", expect=code).err) is bool(code)
    shell("--write service rollback -d --accept-risk solo")
