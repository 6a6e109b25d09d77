"""`drain --detach=false` waits until the node's programs have really ended."""

import pytest
import trio

from tests.system.virtual.projects import compose
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

GRACE_S = 50


async def start_slow_queue(world: World, **others: dict) -> None:
    """Run a queue on n2 that ignores SIGTERM, and fits on no other node."""
    deploy = {"placement": {"constraints": ["node.role == worker"]}}
    queue = {"stop_grace_period": f"{GRACE_S}s", "restart": "always", "deploy": deploy}
    compose(world, top={"x-swarmtui": {"managers": 1, "workers": 1}}, queue=queue, **others)
    await world.must("up -d")
    (task,) = world.running("queue")
    task.ignores_signals = True


def services_on_n2(world: World) -> list[str]:
    return [task.service for task in world.running() if task.node == "n2"]


@simulated
async def test_the_wait_outlasts_the_timeout_while_a_grace_period_runs(world: World):
    await start_slow_queue(world, web={"restart": "always", "deploy": {"replicas": 2}})
    result = await world.run("drain --yes --detach=false --timeout 5s n2")
    assert (result.code, services_on_n2(world)) == (0, [])
    assert "1 replacement of queue fits on no node: no suitable node" in result.error
    assert "of web" not in result.error
    assert result.error.endswith("no tasks are left on n2\n")


@pytest.mark.parametrize("options", ["", "--detach", "--timeout 5m"])
@simulated
async def test_a_plain_drain_returns_at_once(world: World, options: str):
    await start_slow_queue(world)
    result = await world.run(f"drain --yes {options} n2")
    assert (result.code, services_on_n2(world)) == (0, ["queue"])
    assert ("--timeout has no effect" in result.error) is ("--timeout" in options)
    await world.must("drain --yes --detach=false n2")
    assert services_on_n2(world) == []


@simulated
async def test_the_task_of_a_removed_service_is_awaited(world: World):
    await start_slow_queue(world)
    world.start("service rm --yes queue")
    await trio.sleep(1)
    await world.must("drain --yes --detach=false n2")
    assert services_on_n2(world) == []


@pytest.mark.parametrize(
    ("meanwhile", "code", "says"),
    [
        ("kill --yes n2", 1, "n2 went down during the drain; if it is only cut off, it may still run queue.1"),
        ("partition --yes n2", 1, "n2 went down during the drain"),
        ("activate n2", 1, "the drain was cancelled: n2 is set to active"),
    ],
)
@simulated
async def test_the_wait_fails_if_the_node_will_not_be_seen_empty(world: World, meanwhile: str, code: int, says: str):
    await start_slow_queue(world)
    drain = world.start("drain --yes --detach=false n2")
    await trio.sleep(2)
    await world.must(meanwhile)
    result = await drain.wait()
    assert result.code == code
    assert says in result.error


@simulated
async def test_a_node_that_is_already_down_gets_a_warning(world: World):
    await start_slow_queue(world)
    await world.must("kill --yes n2")
    await trio.sleep(10)
    result = await world.run("drain --yes --detach=false n2")
    assert result.code == 0
    assert "n2 is down, so it is not awaited" in result.error
    assert "no tasks are left" not in result.error
