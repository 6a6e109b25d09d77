"""Clients that count in real time keep working at every pace, although each Raft message is delayed."""

import pytest
import trio

from swarmtui.client.cluster import connect_to
from swarmtui.demo import ticker
from swarmtui.objects.faults.slow_motion import PACE_STEPS
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

SLOW_PACES = (*PACE_STEPS[1:], "stop")
HELD_S = 30


@pytest.mark.release
@pytest.mark.parametrize("timing", ["", "--timing classroom"])
@simulated
async def test_a_lock_is_taken_and_kept_at_every_pace(world: World, timing):
    await world.must(f"up -d --managers 3 --workers 0 {timing}")
    async with connect_to(world.cluster_directory) as cluster, cluster.kv.lock("throughout") as first:
        for pace in SLOW_PACES:
            await world.must(f"pace {pace}")
            async with cluster.kv.lock("job") as fence:
                await trio.sleep(HELD_S)
                assert fence.left_s() > 0, pace
            assert first.left_s() > 0, pace


@simulated
async def test_the_writer_of_the_demo_counts_at_every_pace(world: World, monkeypatch):
    def count() -> int:
        return sum(int(key.value) for key in world.store.keys(ticker.KEY))

    await world.must("up -d --managers 3 --workers 0")
    monkeypatch.setattr("swarmtui.connect", lambda: connect_to(world.cluster_directory), raising=False)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(ticker.main)
        for pace in PACE_STEPS:
            await world.must(f"pace {pace}")
            goal = count() + 2
            await world.until(lambda goal=goal: count() >= goal, 5 + 2 * pace, f"two writes at pace {pace}")
        nursery.cancel_scope.cancel()
