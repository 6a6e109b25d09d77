"""What commands report about a service whose replicas differ: some have failed or are stopping, and the others run."""

import pytest
import trio

from tests.system.virtual.projects import compose, warnings_of
from tests.system.virtual.tasks import TaskProcess
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow
FAILED = "worker: 1 of 2 tasks failed and will not be restarted"


async def _kill_second_worker(world: World) -> None:
    """Kill worker.2, and wait until the leader has recorded that it stays down."""
    await world.must("kill worker.2")
    with trio.fail_after(5):
        while len(await world.rows("ps worker")) > 1:
            await trio.lowlevel.checkpoint()


@pytest.mark.parametrize("line", ["ps", "ps worker", "ps n1"])
@simulated
async def test_ps_reports_a_failed_replica_until_it_is_started(world: World, line: str) -> None:
    compose(world, worker={"scale": 2})
    await world.must("up -d")
    await _kill_second_worker(world)
    assert FAILED in await warnings_of(world, line)
    await world.must("start worker")
    assert await warnings_of(world, line) == ""


@simulated
async def test_ps_of_a_running_replica_does_not_report_another(world: World) -> None:
    compose(world, worker={"scale": 2})
    await world.must("up -d")
    await world.must("restart worker.1")
    await _kill_second_worker(world)
    assert await warnings_of(world, "ps worker.1") == ""


async def _ignore_signals(task: TaskProcess) -> int:
    task.ignores_signals = True
    await trio.sleep_forever()
    return 0


@simulated
async def test_up_shows_a_service_as_running_while_its_extra_replicas_stop(world: World) -> None:
    world.programs["sleep"] = _ignore_signals
    compose(world, worker={"scale": 3})
    await world.must("up -d")
    compose(world, worker={"scale": 1})
    result = await world.run("up -d")
    progress = [line for line in (result.error + result.out).splitlines() if line.startswith("worker: ")]
    assert (result.code, progress[-1]) == (0, "worker: running")
