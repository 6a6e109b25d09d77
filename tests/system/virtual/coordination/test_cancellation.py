"""Wherever a request for a lock is cancelled, it leaves no claim behind."""

import itertools

import pytest
import trio

from swarmtui.client.cluster import connect_to
from swarmtui.objects.records import Lease
from tests.system.virtual.world import simulated

TTL_S = 600  # no lease expires during a test
HELD_S = 0.01


class CancelAtStep(trio.abc.Instrument):
    """Cancels a scope after this many steps of any task, which includes every checkpoint of the client's own tasks."""

    def __init__(self, scope: trio.CancelScope, steps: int) -> None:
        self._scope = scope
        self._steps_left = steps

    def after_task_step(self, task: trio.lowlevel.Task) -> None:
        self._steps_left -= 1
        if self._steps_left == 0:
            self._scope.cancel()


@pytest.mark.slow
@pytest.mark.parametrize("is_held", [False, True], ids=["free", "held"])
@simulated
async def test_a_cancellation_at_any_checkpoint_of_taking_waiting_and_releasing_leaves_nothing(world, is_held):
    async def hold(task_status):
        async with cluster.kv.lock("job", ttl_s=TTL_S):
            task_status.started()
            await trio.sleep(HELD_S)

    await world.must("up -d --managers 1")
    async with connect_to(world.cluster_directory) as cluster:
        await cluster.kv.put("connected", "")
        for steps in itertools.count(1):
            async with trio.open_nursery() as nursery:
                if is_held:
                    await nursery.start(hold)
                nursery.start_soon(cluster.kv.put, "other", "write")
                with trio.CancelScope() as scope:
                    instrument = CancelAtStep(scope, steps)
                    trio.lowlevel.add_instrument(instrument)
                    async with cluster.kv.lock("job", ttl_s=TTL_S):
                        await trio.lowlevel.checkpoint()
                trio.lowlevel.remove_instrument(instrument)
            await cluster.kv.put("later", "write")
            assert not world.store.count(Lease), steps
            if not scope.cancel_called:
                break
    assert steps > 20


@pytest.mark.parametrize("is_held", [False, True], ids=["free", "held"])
@simulated
async def test_a_cancelled_claim_that_arrives_after_its_release_has_no_effect(world, monkeypatch, is_held):
    """An earlier write is still under way, so the release does not tell the store that the claim was abandoned."""

    async def propose_late(call, **options):
        parts = b"".join(call.bundle.parts())
        if b"locks/job" in parts:
            delayed_claims.append(call)
            request.cancel()
            await has_left.wait()
        elif b"slow" in parts:
            await trio.sleep(0.5)
        outcomes = await propose(call, is_outdated=lambda: False)
        if call in delayed_claims:
            claim_arrived.set()
        return outcomes

    delayed_claims = []
    has_left = trio.Event()
    claim_arrived = trio.Event()
    await world.must("up -d --managers 1")
    async with connect_to(world.cluster_directory) as cluster, trio.open_nursery() as nursery:
        await cluster.kv.put("locks/job" if is_held else "connected", "someone")
        finder = cluster._state._writes._finder
        propose = finder.propose
        monkeypatch.setattr(finder, "propose", propose_late)
        nursery.start_soon(cluster.kv.put, "slow", "write")
        with trio.CancelScope() as request:
            async with cluster.kv.lock("job", ttl_s=TTL_S):
                pytest.fail("the claim was not delayed")
        has_left.set()
        await claim_arrived.wait()
    assert not world.store.count(Lease)
