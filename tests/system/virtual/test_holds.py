"""No task starts before `up` has applied the file, even one that the previous run had already told to run."""

from unittest.mock import patch

import pytest
import trio

from swarmtui.commands.local.up import bring_up
from swarmtui.datadir.markers.left_out import are_holds_pending, set_holds_pending
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState
from tests.system.virtual.projects import compose
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

KINDS = {
    "server": {"restart": "always"},
    "script": {"restart": "no"},
    "job": {"command": "sleep 1", "deploy": {"mode": "replicated-job"}},
    "global": {"deploy": {"mode": "global"}},
}


def project(world: World, version: str, **keys) -> None:
    compose(world, db={}, web={"environment": {"V": version}, "depends_on": ["db"], **keys})


def started(world: World) -> list[str]:
    return [f"{task.service}{task.environment.get('V', '')}" for task in world.tasks]


async def cut_power_when_a_task_may_start(world: World, line: str) -> None:
    """Cut the power once the store has a task of web that is told to run, before its node starts it."""
    host = world.hosts[world.cluster_directory]

    def is_released(task: Task) -> bool:
        return task.desired_state is TaskState.RUNNING and task.status.state < TaskState.STARTING

    command = world.start(line)
    while not any(task.service_name == "web" and is_released(task) for task in world.store.tasks()):
        await trio.sleep(0.0002)
    host.process.kill()
    command.process.kill()
    world.tasks.clear()


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("version", ["1", "2"])
@simulated
async def test_a_task_that_was_released_at_a_power_cut_waits_for_the_file_and_its_dependency(world, version, kind):
    project(world, "1", **KINDS[kind])
    await world.must("up -d db")
    await cut_power_when_a_task_may_start(world, "up -d")

    project(world, version, **KINDS[kind])
    await world.must("up -d")
    assert started(world) == ["db", f"web{version}"]


@pytest.mark.parametrize("order", ["stop-first", "start-first"])
@simulated
async def test_an_update_that_a_power_cut_interrupts_starts_no_task_of_its_version(world, order):
    keys = {"restart": "always", "deploy": {"replicas": 2, "update_config": {"order": order}}}
    project(world, "1", **keys)
    await world.must("up -d")
    project(world, "2", **keys)
    await cut_power_when_a_task_may_start(world, "up -d")

    project(world, "3", **keys)
    await world.must("up -d")
    assert started(world) == ["db", "web3", "web3"]


@simulated
async def test_a_task_that_was_pending_at_down_waits_for_the_file_and_its_dependency(world):
    def project_on_two_nodes(version: str) -> None:
        on = {node: {"deploy": {"placement": {"constraints": [f"node.hostname=={node}"]}}} for node in ("n1", "n2")}
        web = {"environment": {"V": version}, "depends_on": ["db"], "restart": "always"}
        compose(world, db=on["n1"], web=web | on["n2"])

    project_on_two_nodes("1")
    await world.must("up -d --managers 1 --workers 1")
    await world.must("kill n2")
    await world.until(lambda: any(not task.node_id for task in world.store.tasks()), 10, "a pending task")
    await world.must("down")
    world.tasks.clear()

    project_on_two_nodes("2")
    await world.must("up -d")
    assert started(world) == ["db", "web2"]


@pytest.mark.parametrize("is_interrupted", [False, True])
@simulated
async def test_an_up_that_asks_for_holds_after_another_has_started_the_host_delays_no_node(world, is_interrupted):
    found_cluster_stopped = trio.Event()
    may_ask = trio.Event()
    has_asked = trio.Event()
    prepare_cluster = bring_up.prepare_cluster

    async def prepare_late(*arguments):
        found_cluster_stopped.set()
        await may_ask.wait()
        deployment = await prepare_cluster(*arguments)
        has_asked.set()
        return deployment

    compose(world, web={"restart": "always"})
    await world.must("up -d")
    await world.must("down")
    with patch.object(bring_up, "prepare_cluster", prepare_late):
        slow_up = world.start("up -d")
        await found_cluster_stopped.wait()
    await world.must("up -d")
    await world.must("kill n1")

    may_ask.set()
    await has_asked.wait()
    if is_interrupted:
        slow_up.process.kill()
        world.start("start n1")
    await world.until(lambda: world.running("web"), 5, "n1 to register and run its tasks")
    if not is_interrupted:
        assert (await slow_up.wait()).code == 0


@simulated
async def test_a_host_that_is_shutting_down_leaves_a_request_for_holds_to_the_next_one(world):
    project(world, "1", restart="always")
    await world.must("up -d")
    for task in world.running():
        task.ignores_signals = True  # so that the shutdown takes the whole grace period
    host = world.hosts[world.cluster_directory]
    down = world.start("down")
    await world.until(lambda: any("shutting down" in line for line in world.trace()), 5, "the shutdown to begin")
    assert host.process.is_alive
    set_holds_pending(world.cluster_directory, True)
    await down.wait()
    assert are_holds_pending(world.cluster_directory)
