"""No task starts before `up` has applied the file, even one that the previous run had already told to run."""

from __future__ import annotations

import pytest
import trio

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
