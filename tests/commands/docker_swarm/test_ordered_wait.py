"""What a stage waits for if a health check is in the image, or if a job's node is down."""

import pytest
import trio

from swarmtui.commands.docker_swarm.deploy import starts, wait
from swarmtui.commands.docker_swarm.deploy.exits import KnownValues
from swarmtui.commands.docker_swarm.deploy.gate import Gate
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import CollectedOutput, Note
from swarmtui.docker_swarm.client import connect
from swarmtui.health import swarm_deploy
from swarmtui.objects.migrations import MIGRATION_LABEL
from swarmtui.objects.specs import Dependency
from swarmtui.objects.states import DependencyCondition
from tests.commands.docker_swarm.stack_files import templates
from tests.docker_swarm.fake_containers import check_runs, end_containers

pytestmark = pytest.mark.slow

DISABLED = {"Test": ["NONE"]}
MODES = ["replicated", "replicated-job"]
DISABLE_ADVICE = "give it healthcheck: {disable: true}; then deploy again to update shop_web"


@pytest.fixture(autouse=True)
def quick_decisions(monkeypatch):
    monkeypatch.setattr(wait, "POLL_S", 0.01)
    monkeypatch.setattr(swarm_deploy, "STEADY_MAX_S", 0)
    monkeypatch.setattr(swarm_deploy, "STUCK_S", 0)
    monkeypatch.setattr(starts, "QUICK_INSPECT_LIMIT_S", 60)


def add_migration(engine, mode="replicated", node="n1", check=None):
    """Add shop_migrate, and return its task. Only n1 has a context."""
    engine.add_service("shop_migrate", stack="shop", mode=mode)["Spec"]["Labels"][MIGRATION_LABEL] = "true"
    for template in templates(engine):
        template["RestartPolicy"] = {"Condition": "none"}
        if check:
            template["ContainerSpec"]["Healthcheck"] = check
    (task,) = engine.tasks_of("shop_migrate")
    task["NodeID"] = engine.find("nodes", node)["ID"]
    return task


def end(engine, task, state, exit_code=0, error=""):
    engine.log(task, "adding a column")
    engine.set_task(task, "failed")
    end_containers(engine, "shop_migrate", state, exit_code, error)


def problem_of_migration(problems):
    (problem,) = (problem for problem in problems if problem["kind"] == "service")
    return problem


async def wait_for_migration(*, has_ended_earlier=False):
    """Return the migration's problem, or None if the next stage may be sent, and the notes."""
    out = CollectedOutput()
    gate = Gate((Dependency("shop_migrate", DependencyCondition.COMPLETED),), ("shop_web",))
    problem = None
    async with connect("prod") as swarm:
        watch = wait.StackWatch(swarm, "shop", out, KnownValues(), quiet=True)
        if has_ended_earlier:
            await watch.record_earlier_tasks()
        try:
            await watch.wait(["shop_migrate"], 60, ["shop_migrate"], (), gate)
        except CommandFailed:
            problem = problem_of_migration(out.items[-1].more_fields["Problems"])
    return problem, [item.text for item in out.items if isinstance(item, Note)]


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("exit_code", [0, 137])
@pytest.mark.parametrize("has_ended_earlier", [False, True])
async def test_a_migration_that_docker_has_stopped_holds_the_stage_back(fake_swarm, mode, exit_code, has_ended_earlier):
    end(fake_swarm, add_migration(fake_swarm, mode), check_runs((1, "")), exit_code)
    problem, notes = await wait_for_migration(has_ended_earlier=has_ended_earlier)
    assert problem["next_step"].endswith(DISABLE_ADVICE)
    assert "  | adding a column" in notes
    assert ("lists the task as Complete" in problem["cause"]) is (exit_code == 0)


@pytest.mark.parametrize(("error", "is_advised"), [("dockerexec: unhealthy container", True), ("", False)])
async def test_dockers_own_error_is_proof_without_a_context(fake_swarm, error, is_advised):
    end(fake_swarm, add_migration(fake_swarm, node="n2"), None, 143, error)
    problem, _ = await wait_for_migration()
    assert problem["word"] == "FAILED"
    assert problem["next_step"].endswith(DISABLE_ADVICE) is is_advised


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("state", [check_runs(), {}, None], ids=["quicker-than-its-check", "no-check", "removed"])
async def test_a_migration_that_has_ended_by_itself_opens_the_stage(fake_swarm, mode, state):
    end(fake_swarm, add_migration(fake_swarm, mode), state)
    assert await wait_for_migration() == (None, [])


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize(("check", "note_count"), [(None, 1), ({"Test": ["CMD", "true"]}, 1), (DISABLED, 0)])
async def test_without_a_context_one_line_names_the_node(fake_swarm, mode, check, note_count):
    end(fake_swarm, add_migration(fake_swarm, mode, "n2", check), check_runs((1, "")))
    problem, notes = await wait_for_migration()
    assert problem is None
    assert len(notes) == note_count
    assert all("a context that reaches n2" in note for note in notes)


@pytest.mark.parametrize("mode", ["replicated-job", "global-job"])
async def test_a_job_on_a_node_that_is_down_is_named_once_and_awaited(fake_swarm, mode):
    fake_swarm.add_service("shop_migrate", 3, stack="shop", mode=mode)
    for template in templates(fake_swarm):
        template["RestartPolicy"] = {"Condition": "none"}
        template["ContainerSpec"]["Healthcheck"] = DISABLED
    lost, *others = fake_swarm.tasks_of("shop_migrate")
    for task in others:
        fake_swarm.set_task(task, "complete")
    node = fake_swarm.nodes[lost["NodeID"]]
    node["Status"]["State"] = "down"

    def return_after_some_polls(_):
        if sum(request.path == "/nodes" for request in fake_swarm.requests) == 6:
            node["Status"]["State"] = "ready"
            fake_swarm.set_task(lost, "complete")

    fake_swarm.intercept = return_after_some_polls
    problem, (note,) = await wait_for_migration()
    assert (problem, lost["Status"]["State"]) == (None, "complete")
    assert note.startswith(f"shop_migrate: its run is on {node['Description']['Hostname']}, which is down")
    assert note.endswith("service update --force --detach shop_migrate")


@pytest.mark.parametrize("has_exited", [False, True])
def test_a_second_run_is_advised_with_caution_if_the_first_may_go_on(fake_swarm, shell, has_exited):
    task = add_migration(fake_swarm, node="n2", check=DISABLED)
    if has_exited:
        end(fake_swarm, task, "failed", exit_code=1)
    task["DesiredState"] = "shutdown"
    fake_swarm.nodes[task["NodeID"]]["Status"]["State"] = "down"
    problem, _ = trio.run(wait_for_migration)
    (status,) = shell("status --format json").json
    for advice in (problem["next_step"], problem_of_migration(status["problems"])["next_step"]):
        assert ("its node may only be cut off" in advice) != has_exited, advice


@pytest.mark.parametrize(
    ("node", "check", "is_running", "is_overdue", "has_started"),
    [
        ("n1", None, True, False, True),
        ("n1", None, False, True, False),
        ("n1", {"Test": ["CMD", "true"]}, False, False, False),
        ("n2", None, True, False, False),
        ("n2", None, True, True, True),
        ("n2", {"Test": ["CMD", "true"]}, True, False, True),
        ("n2", DISABLED, False, True, False),
    ],
)
async def test_the_node_or_else_the_time_says_whether_a_task_has_started(
    fake_swarm, monkeypatch, node, check, is_running, is_overdue, has_started
):
    monkeypatch.setattr(starts, "START_S", 0 if is_overdue else 3600)
    fake_swarm.set_task(add_migration(fake_swarm, node=node, check=check), "starting")
    end_containers(fake_swarm, "shop_migrate", {"Running": is_running})
    async with connect("prod") as swarm:
        snapshot = await swarm.snapshot()
        assert bool(await starts.find_started_tasks(swarm, snapshot.tasks)) is has_started


async def test_a_wait_that_holds_a_service_back_names_the_way_around(fake_swarm, monkeypatch):
    monkeypatch.setattr(wait, "HOLD_NOTE_AFTER_S", 0)
    task = add_migration(fake_swarm, check=DISABLED)

    def complete_after_some_polls(_):
        if sum(request.path == "/nodes" for request in fake_swarm.requests) == 4:
            fake_swarm.set_task(task, "complete")
            task["DesiredState"] = "shutdown"

    fake_swarm.intercept = complete_after_some_polls
    note = "the next stage waits for shop_migrate to complete; --no-ordered would send shop_web without waiting"
    assert await wait_for_migration() == (None, [note])
