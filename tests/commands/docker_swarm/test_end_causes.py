"""What `status` and a deploy say about why a container has ended."""

import pytest

from swarmtui.commands.docker_swarm.deploy.exits import KnownValues
from swarmtui.commands.docker_swarm.deploy.wait import StackWatch
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import CollectedOutput
from swarmtui.docker_swarm import container_ends, failover
from swarmtui.docker_swarm.client import connect
from tests.commands.docker_swarm.shell import Shell
from tests.docker_swarm.fake_containers import check_runs, end_containers, inspections, limit_memory

pytestmark = pytest.mark.slow

MISSING = "its health check's program is missing"
NOT_STARTED = 'starting container failed: exec: "gunicorn": executable file not found in $PATH'


@pytest.fixture(autouse=True)
def time_for_a_busy_machine(monkeypatch):
    monkeypatch.setattr(container_ends, "QUICK_INSPECT_LIMIT_S", 60)
    monkeypatch.setattr(failover, "OPEN_GRACE_S", 60)


@pytest.fixture
def crashing(shell, fake_swarm):
    fake_swarm.add_crashes("solo", run_s=2, delay_s=5, ended_in_s=-1)


def only_problem(shell):
    (status,) = shell("status --format json").json
    (problem,) = status["problems"]
    return problem


@pytest.mark.parametrize(
    ("state", "cause"),
    [
        ({"OOMKilled": True}, "out of memory"),
        (check_runs((127, "sh: curl: not found")), MISSING),
        (check_runs((-1, 'exec: "curl": executable file not found in $PATH')), MISSING),
        (check_runs((-1, 'exec: "/bin/curl": stat /bin/curl: no such file or directory')), MISSING),
        (check_runs((127, ""), (-1, "cannot exec in a stopped container")), MISSING),
        (check_runs((1, "executable file not found")), "its health check failed with exit code 1"),
        (check_runs((-1, "Health check exceeded timeout (1s)")), "its health check timed out or could not run"),
        ({"Health": {"Status": "unhealthy", "FailingStreak": 0, "Log": [{"ExitCode": 127}]}}, "exit 137"),
        ({"OOMKilled": False}, "exit 137"),
        (None, "exit 137"),
    ],
)
def test_status_gives_the_containers_cause_and_keeps_its_word(shell, fake_swarm, crashing, state, cause):
    end_containers(fake_swarm, "solo", state)
    problem = only_problem(shell)
    assert problem["word"] == "CRASHING"
    assert problem["cause"].endswith(f" s: {cause}")
    assert (problem["next_step"] == "see: swarmtui --docker prod logs solo") is (cause == "exit 137")
    assert set(inspections(fake_swarm).values()) == {1}


@pytest.mark.parametrize("mode", ["Replicated", "ReplicatedJob"])
@pytest.mark.parametrize(("is_migration", "has_failed_check"), [(True, True), (True, False), (False, True)])
def test_status_reports_a_migration_that_docker_has_stopped(shell, fake_swarm, mode, is_migration, has_failed_check):
    service = fake_swarm.find("services", "solo")
    (task,) = fake_swarm.tasks_of("solo")
    for template in (service["Spec"]["TaskTemplate"], task["Spec"]):
        template["RestartPolicy"] = {"Condition": "none"}
    if mode == "ReplicatedJob":
        service["Spec"]["Mode"] = {mode: {"MaxConcurrent": 1, "TotalCompletions": 1}}
        service["JobStatus"] = {"JobIteration": {"Index": 0}}
        task |= {"JobIteration": {"Index": 0}, "Slot": 0}
    if is_migration:
        service["Spec"]["Labels"]["swarmtui.migration"] = "true"
    fake_swarm.set_task(task, "complete")
    task["DesiredState"] = "complete" if mode == "ReplicatedJob" else "shutdown"
    end_containers(fake_swarm, "solo", check_runs((1, "")) if has_failed_check else {})
    (status,) = shell("status --format json").json
    is_reported = is_migration and has_failed_check
    assert ["may be half done" in problem["cause"] for problem in status["problems"]] == [True] * is_reported, status[
        "problems"
    ]


def test_a_checks_output_is_left_to_a_docker_command(shell, fake_swarm, crashing):
    end_containers(fake_swarm, "solo", check_runs((7, "cannot log in with swordfish")))
    said = "".join(shell("status") + shell("status --format json"))
    assert "see: docker --context prod inspect --format '{{json .State.Health}}' " in said
    assert "swordfish" not in said


@pytest.mark.parametrize(
    ("contexts", "exit_code", "next_step"),
    [
        ("n2", 137, "a context for n1 in --docker would tell why it ended; for its output, use: swarmtui --docker n2"),
        ("n2", 1, "see: swarmtui --docker n2 logs solo"),
        ("n2,n1", 137, "free some memory on its node"),
    ],
)
def test_the_node_that_would_tell_is_named(
    fake_swarm, crashing, fake_nodes, monkeypatch, contexts, exit_code, next_step
):
    end_containers(fake_nodes[0], "solo", {"OOMKilled": True}, exit_code)
    assert only_problem(Shell(contexts, monkeypatch))["next_step"].startswith(next_step)


def test_a_node_that_goes_silent_leaves_the_exit_code(fake_swarm, crashing, fake_nodes, monkeypatch):
    monkeypatch.setattr(container_ends, "QUICK_INSPECT_LIMIT_S", 0.5)
    n1 = fake_nodes[0]
    end_containers(n1, "solo", None)
    n1.intercept = lambda request: n1.hang() if request.path.startswith("/containers/") else None
    assert only_problem(Shell("n2,n1", monkeypatch))["cause"].endswith("exit 137")


@pytest.mark.parametrize(("limit_bytes", "exit_code", "asks"), [(2**24, 137, True), (2**24, 1, False), (0, 137, False)])
def test_only_a_kill_under_a_memory_limit_costs_a_request_for_events(
    shell, fake_swarm, crashing, limit_bytes, exit_code, asks
):
    limit_memory(fake_swarm, "solo", limit_bytes)
    end_containers(fake_swarm, "solo", {"OOMKilled": False}, exit_code)
    assert only_problem(shell)["cause"].endswith(f"exit {exit_code}")
    assert any("oom" in request.query.get("filters", "") for request in fake_swarm.requests) is asks


def test_a_failed_check_is_told_if_the_events_cannot_be_read(shell, fake_swarm, crashing):
    limit_memory(fake_swarm, "solo", 2**24)
    end_containers(fake_swarm, "solo", check_runs((127, "")))
    inspect = fake_swarm.intercept

    def answer(request):
        if "oom" not in request.query.get("filters", ""):
            return inspect(request)
        return 403, {"message": "forbidden"}

    fake_swarm.intercept = answer
    assert only_problem(shell)["cause"].endswith(MISSING)
    assert len(inspections(fake_swarm)) == 3


def test_a_service_that_has_recovered_costs_no_request(shell, fake_swarm):
    fake_swarm.add_crashes("solo", run_s=2, delay_s=5, ended_in_s=-3600)
    end_containers(fake_swarm, "solo", {"OOMKilled": True})
    (waiting,) = (task for task in fake_swarm.tasks_of("solo") if task["DesiredState"] == "ready")
    waiting["DesiredState"] = "running"
    waiting["Status"]["State"] = "running"
    assert "HEALTHY" in shell("status").out
    assert not inspections(fake_swarm)


@pytest.mark.parametrize(("run_s", "exit_code"), [(90, 137), (2, 0)])
def test_a_note_gives_the_cause_if_the_exits_are_no_crash_loop(shell, fake_swarm, run_s, exit_code):
    fake_swarm.add_crashes("solo", run_s, delay_s=5, ended_in_s=-1)
    end_containers(fake_swarm, "solo", check_runs((127, "")), exit_code)
    (status,) = shell("status --format json").json
    (note,) = status["notes"]
    assert status["headline"] == "solo 0/1"
    assert f"{MISSING}; add that program" in note["text"]


def test_a_program_that_is_not_in_the_image_is_not_starting(shell, fake_swarm, crashing):
    end_containers(fake_swarm, "solo", {}, 127, NOT_STARTED)
    problem = only_problem(shell)
    assert problem["word"] == "NOT STARTING"
    assert problem["next_step"] == "see: swarmtui --docker prod service ps --no-trunc solo"
    assert not inspections(fake_swarm)


@pytest.mark.parametrize(
    ("state", "error", "word", "cause"),
    [({"OOMKilled": True}, "", "CRASHING", "(137): out of memory"), ({}, NOT_STARTED, "NOT STARTING", "$PATH")],
)
async def test_a_deploy_gives_the_cause_and_asks_once(fake_swarm, state, error, word, cause):
    fake_swarm.add_service("shop_web", stack="shop")
    fake_swarm.add_crashes("shop_web", run_s=2, delay_s=5, ended_in_s=-1)
    end_containers(fake_swarm, "shop_web", state, error=error)
    out = CollectedOutput()
    async with connect("prod") as swarm:
        with pytest.raises(CommandFailed):
            await StackWatch(swarm, "shop", out, KnownValues(), quiet=True).wait(["shop_web"], 60)
    (problem,) = out.items[-1].more_fields["Problems"]
    assert problem["word"] == word
    assert problem["cause"].endswith(cause)
    assert set(inspections(fake_swarm).values()) <= {1}
