"""The application lock: mutual exclusion, fairness, fencing tokens and lost leases."""

import copy
import math
from unittest.mock import AsyncMock

import pytest
import trio
import trio.testing

from swarmtui.client import Cluster, LockHeld, LockLost, PlainKeyWarning, Refused, TryAgain, Unknown
from swarmtui.client.locks.claim import LockClaim
from swarmtui.client.locks.lease import GRACE_S as DEFAULT_GRACE_S
from swarmtui.client.locks.lease import RENEWALS_PER_TTL, default_ttl_s, renewal_interval_s
from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.operations import LEASE_TTL_MAX_S, VALUE_BYTES_MAX, Remove, Transaction, Update
from swarmtui.objects.records import KeyValue, Lease
from tests.client.fake_swarm import connected, until

# Several tests let a plain key stand in for another holder.
pytestmark = pytest.mark.filterwarnings("ignore::swarmtui.client.PlainKeyWarning")

TTL_S = 1.0
GRACE_S = 0.2


def keys(world) -> list[str]:
    return [record.id for record in world.store.keys("locks/")]


def end_lease(world) -> None:
    """Remove the holder's lease, as the leader does when it expires."""
    (lease,) = {record.lease for record in world.store.keys("locks/deploy") if record.id == "locks/deploy"}
    world.apply(encode(Transaction((Remove(Lease.TABLE, lease),))))


async def test_the_lock_is_a_key_that_vanishes_with_its_lease(world, cluster):
    async with cluster.kv.lock("deploy", holder="me") as fence:
        held = world.store.get(KeyValue, "locks/deploy")
        assert (held.value, held.version) == (b"me", fence.version)
        assert world.store.get(Lease, held.lease).holder == "me"
    assert keys(world) == []
    assert world.store.count(Lease) == 0


async def test_a_long_holder_is_stored_whole_and_abbreviated_in_errors(world, cluster):
    holder = "é" * 5000

    async def wait() -> None:
        async with cluster.kv.lock("deploy", holder=holder):
            assert world.store.get(KeyValue, "locks/deploy").value.decode() == holder

    async with trio.open_nursery() as nursery, cluster.kv.lock("deploy", holder=holder):
        nursery.start_soon(wait)
        await until(lambda: len(keys(world)) == 2)
        assert [key.value.decode() for key in world.store.keys("locks/")] == [holder, holder]
        with pytest.raises(LockHeld, match=r"is held by é{199}…$"):
            async with cluster.kv.lock("deploy", timeout_s=0):
                pytest.fail("two holders")


async def test_a_holder_can_be_as_large_as_a_value(cluster):
    async with cluster.kv.lock("deploy", holder="x" * VALUE_BYTES_MAX):
        with pytest.raises(Refused, match="a holder can be at most 1048576 bytes, not 1048577"):
            async with cluster.kv.lock("other", holder="x" * (VALUE_BYTES_MAX + 1)):
                pytest.fail("held")


async def test_a_deep_copy_of_a_fence_follows_its_lock(cluster):
    async with cluster.kv.lock("deploy") as fence:
        copied = copy.deepcopy(fence)
        assert copied == fence
        assert copied.left_s() > 0
    assert copied.left_s() <= 0


async def test_a_timeout_raises_lock_held_naming_the_holder(world, cluster, virtual_network):
    async with cluster.kv.lock("deploy", holder="me"):
        with pytest.raises(LockHeld, match="lock deploy is held by me") as caught:
            async with cluster.kv.lock("deploy", timeout_s=0):
                pytest.fail("two holders")
        assert caught.value.exit_code == 1
        with pytest.raises(LockHeld):
            async with cluster.kv.lock("deploy", timeout_s=0.05):
                pytest.fail("two holders")
        assert keys(world) == ["locks/deploy"]
    assert world.store.count(Lease) == 0


async def test_waiters_acquire_the_lock_in_order_with_increasing_versions(world, cluster):
    order: list[int] = []
    versions: list[int] = []

    async def contend(number: int) -> None:
        async with cluster.kv.lock("deploy") as fence:
            assert [key for key in keys(world) if "/" not in key.removeprefix("locks/")] == ["locks/deploy"]
            order.append(number)
            versions.append(fence.version)
            await trio.testing.wait_all_tasks_blocked(0.01)

    async with trio.open_nursery() as nursery, cluster.kv.lock("deploy"):
        for number in range(4):
            nursery.start_soon(contend, number)
            await until(lambda: len(keys(world)) == number + 2)  # noqa: B023 - awaited here
    assert order == [0, 1, 2, 3]
    assert versions == sorted(set(versions))
    assert keys(world) == []


async def test_concurrent_contenders_hold_the_lock_one_at_a_time(world, cluster, virtual_network):
    holding: list[int] = []
    versions: set[int] = set()

    async def contend(number: int) -> None:
        async with cluster.kv.lock("deploy") as fence:
            holding.append(number)
            assert holding == [number]
            versions.add(fence.version)
            await trio.testing.wait_all_tasks_blocked()
            holding.remove(number)

    with trio.fail_after(20):
        async with trio.open_nursery() as nursery:
            for number in range(12):
                nursery.start_soon(contend, number)
    assert len(versions) == 12
    assert world.store.count(Lease) == 0


async def test_a_lease_is_renewed_while_the_body_runs(world, cluster, virtual_network):
    async with cluster.kv.lock("deploy", ttl_s=TTL_S, grace_s=GRACE_S) as fence:
        (lease,) = world.store.all(Lease)
        await until(lambda: world.store.get(Lease, lease.id).version > lease.version)
        assert world.store.get(KeyValue, "locks/deploy").version == fence.version


async def test_a_lease_is_short_and_outlasts_two_elections(world, cluster):
    async with cluster.kv.lock("deploy"):
        (lease,) = world.store.all(Lease)
        assert lease.ttl_s == 6.0
    assert default_ttl_s(1e6) <= LEASE_TTL_MAX_S
    for election_timeout_s in (0.1, 0.5, 3.0, 10.0):
        ttl_s = default_ttl_s(election_timeout_s)
        left_s = ttl_s - ttl_s / RENEWALS_PER_TTL - DEFAULT_GRACE_S
        assert left_s >= 2 * 2 * election_timeout_s - 1e-6


async def test_a_revoked_lease_cancels_the_body_and_raises_lock_lost(world, cluster, virtual_network):
    cancelled = trio.Event()

    async def hold() -> None:
        async with cluster.kv.lock("deploy", ttl_s=TTL_S, grace_s=GRACE_S):
            end_lease(world)
            try:
                await trio.sleep(10)
            except trio.Cancelled:
                cancelled.set()
                raise

    with pytest.raises(LockLost, match="lock deploy was lost: its lease was revoked"):
        await hold()
    assert cancelled.is_set()


@pytest.mark.slow
async def test_a_partitioned_holder_is_cancelled_before_its_lease_expires(world, virtual_network):
    await world.start()
    ttl_s, grace_s = 3.0, 1.0

    async def hold(cluster: Cluster) -> None:
        async with cluster.kv.lock("deploy", ttl_s=ttl_s, grace_s=grace_s):
            began = trio.current_time()
            for node in world.nodes.values():
                node.fall_silent()
            try:
                await trio.sleep(10)
            finally:
                assert trio.current_time() - began < ttl_s

    async with connected(world) as cluster:
        with pytest.raises(LockLost, match=r"could not be renewed for 2 s"):
            await hold(cluster)
    assert keys(world) == ["locks/deploy"], "the release did not arrive: the leader ends the lease"


async def test_a_waiter_acquires_the_lock_when_the_holders_lease_ends(world, cluster, virtual_network):
    taken = trio.Event()

    async def hold() -> None:
        with pytest.raises(LockLost):
            await hold_for_ever()

    async def hold_for_ever() -> None:
        async with cluster.kv.lock("deploy", ttl_s=TTL_S, grace_s=GRACE_S):
            await trio.sleep_forever()

    async def wait() -> None:
        async with cluster.kv.lock("deploy"):
            taken.set()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(hold)
        await until(lambda: len(keys(world)) == 1)
        nursery.start_soon(wait)
        await until(lambda: len(keys(world)) == 2)
        end_lease(world)
        with trio.fail_after(10):
            await taken.wait()


@pytest.mark.parametrize("commits", ["at once", "before the retry", "as the wait times out"])
async def test_a_waiter_whose_write_commits_unnoticed_holds_the_lock(
    world, cluster, nursery, monkeypatch, commits, virtual_network
):
    transact, move_on_at = cluster._state.transact, trio.move_on_at
    attempts: list[Transaction] = []
    timeout = trio.CancelScope()

    async def lose_first_answer(transaction: Transaction):
        first = transaction.operations[0]
        if not (isinstance(first, Remove) and first.table == KeyValue.TABLE):  # only taking the lock removes a key
            return await transact(transaction)
        attempts.append(transaction)
        if commits == "before the retry" and len(attempts) == 2:
            world.apply(encode(attempts[0]))
            return await transact(transaction)
        if commits != "before the retry":
            world.apply(encode(transaction))
        if commits == "as the wait times out":
            timeout.cancel()
            await trio.sleep_forever()
        raise Unknown("outcome unknown")

    async def release_once_queued() -> None:
        await until(lambda: len(keys(world)) == 2)
        world.apply(encode(Transaction((Remove(KeyValue.TABLE, "locks/deploy"),))))

    await cluster.kv.put("locks/deploy", "another holder")
    monkeypatch.setattr(cluster._state, "transact", lose_first_answer)
    far = trio.current_time() + 9000
    monkeypatch.setattr(trio, "move_on_at", lambda at, **how: timeout if far < at < math.inf else move_on_at(at, **how))
    nursery.start_soon(release_once_queued)
    with trio.fail_after(10):
        async with cluster.kv.lock("deploy", ttl_s=60, timeout_s=10_000) as fence:
            assert (keys(world), fence.version) == (["locks/deploy"], world.store.get(KeyValue, "locks/deploy").version)
    assert keys(world) == []


@pytest.mark.parametrize("removed", [KeyValue, Lease])
async def test_a_waiter_that_loses_its_place_queues_again(
    world, cluster, nursery, monkeypatch, removed, virtual_network
):
    async def remove_the_waiter_and_then_the_holder() -> None:
        await until(lambda: len(keys(world)) == 2)
        _, waiter = world.store.keys("locks/")
        world.apply(encode(Transaction((Remove(removed.TABLE, waiter.lease if removed is Lease else waiter.id),))))
        await until(lambda: len(keys(world)) == 2)
        await cluster.kv.delete("locks/deploy")

    monkeypatch.setattr("swarmtui.client.locks.acquiring.POLL_INTERVAL_S", 0.05)
    await cluster.kv.put("locks/deploy", "another holder")
    nursery.start_soon(remove_the_waiter_and_then_the_holder)
    with trio.fail_after(10):
        async with cluster.kv.lock("deploy", ttl_s=60, holder="me"):
            assert [key.value for key in world.store.keys("locks/")] == [b"me"]
    assert world.store.count(Lease) == 0


def refuse_renewals(cluster: Cluster, monkeypatch) -> list[float]:
    """Refuse renewals until the patch is undone, and return the times of the refusals."""
    transact, times = cluster._state.transact, []

    async def refuse(transaction: Transaction):
        if isinstance(transaction.operations[0], Update):
            times.append(trio.current_time())
            raise Refused("disk", "the disk is full")
        return await transact(transaction)

    monkeypatch.setattr(cluster._state, "transact", refuse)
    return times


@pytest.mark.parametrize("recovers", [True, False])
@pytest.mark.slow
async def test_a_waiter_outlasts_an_outage_and_starts_only_with_a_fresh_lease(
    world, cluster, nursery, monkeypatch, recovers: bool, virtual_network
):
    async def release_after_the_outage() -> None:
        await until(lambda: refused and refused[-1] - refused[0] > TTL_S - GRACE_S)
        world.apply(encode(Transaction((Remove(KeyValue.TABLE, "locks/deploy"),))))
        if recovers:
            monkeypatch.undo()

    await cluster.kv.put("locks/deploy", "another holder")
    refused = refuse_renewals(cluster, monkeypatch)
    nursery.start_soon(release_after_the_outage)
    async with cluster.kv.lock("deploy", ttl_s=TTL_S, grace_s=GRACE_S) as fence:
        assert fence.left_s() > GRACE_S


@pytest.mark.slow
async def test_a_holder_is_told_why_its_lease_was_not_renewed(cluster, monkeypatch, virtual_network):
    refuse_renewals(cluster, monkeypatch)
    with pytest.raises(LockLost, match=r"could not be renewed for 0\.8 s: the disk is full"):
        async with cluster.kv.lock("deploy", ttl_s=TTL_S, grace_s=GRACE_S):
            await trio.sleep_forever()


async def test_an_unanswered_first_write_is_repeated_until_the_timeout(world, cluster, monkeypatch):
    async def fail_once(transaction: Transaction):
        monkeypatch.undo()
        raise Unknown("outcome unknown")

    monkeypatch.setattr(cluster._state, "transact", fail_once)
    with pytest.raises(TryAgain, match="lock deploy was not acquired"):
        async with cluster.kv.lock("deploy", timeout_s=0):
            pytest.fail("held")
    monkeypatch.setattr(cluster._state, "transact", fail_once)
    async with cluster.kv.lock("deploy"):
        assert keys(world) == ["locks/deploy"]


@pytest.mark.slow
async def test_a_release_wakes_only_the_next_waiter(world, cluster, monkeypatch):
    async def contend() -> None:
        async with cluster.kv.lock("deploy", ttl_s=60):
            await trio.testing.wait_all_tasks_blocked()

    count, reads = 16, AsyncMock(side_effect=cluster._state.records)
    monkeypatch.setattr("swarmtui.client.locks.acquiring.POLL_INTERVAL_S", 1000)
    monkeypatch.setattr(cluster._state, "records", reads)
    async with trio.open_nursery() as nursery, cluster.kv.lock("deploy", ttl_s=60):
        for _ in range(count):
            nursery.start_soon(contend)
        await until(lambda: len(keys(world)) == count + 1)
    assert reads.call_count <= 1 + 4 * count  # at the start, once queued, once first in the queue, and for its turn


async def test_lock_held_names_a_holder_whose_name_is_invalid_utf_8(cluster):
    await cluster.transact(LockClaim("deploy", Lease(id="other", holder="other", ttl_s=60), b"\xff").take_free_lock())
    with pytest.raises(LockHeld, match="is held by \N{REPLACEMENT CHARACTER}"):
        async with cluster.kv.lock("deploy", timeout_s=0):
            pytest.fail("two holders")


async def test_an_exception_in_the_body_releases_the_lock_and_propagates(world, cluster):
    with pytest.raises(ZeroDivisionError):
        async with cluster.kv.lock("deploy"):
            raise ZeroDivisionError
    assert keys(world) == []


@pytest.mark.parametrize("name", ["", "a/b", "a b", "x" * 129])
async def test_an_invalid_lock_name_is_refused(cluster, name: str):
    with pytest.raises(Refused, match="invalid lock name"):
        async with cluster.kv.lock(name):
            pytest.fail("held")


@pytest.mark.parametrize("awaits", [True, False])
async def test_a_body_that_blocks_longer_than_its_lease_has_lost_the_lock(
    world, cluster, awaits: bool, virtual_network
):
    went_on = False

    async def hold() -> None:
        nonlocal went_on
        async with cluster.kv.lock("deploy", ttl_s=0.3, grace_s=0.05) as fence:
            assert 0 < fence.left_s() <= 0.3
            virtual_network.jump(0.35)  # like `time.sleep`, this lets no other task run
            assert fence.left_s() < 0
            if awaits:
                await trio.lowlevel.checkpoint()
                went_on = True

    with pytest.raises(LockLost, match="its body blocked the event loop"):
        await hold()
    assert not went_on


async def test_a_body_that_blocks_for_a_moment_holds_the_lock_to_the_end(world, cluster, virtual_network):
    async with cluster.kv.lock("deploy", ttl_s=TTL_S, grace_s=GRACE_S) as fence:
        virtual_network.jump(0.3)  # longer than from one renewal to the next
        await until(lambda: fence.left_s() > TTL_S - 0.2)


async def test_the_key_of_a_held_lock_cannot_be_changed(world, cluster):
    kv, key = cluster.kv, "locks/deploy"
    async with kv.lock("deploy", holder="me") as fence:
        for change in (
            lambda: kv.delete(key),
            lambda: kv.delete(key, expected=fence.version),
            lambda: kv.put(key, "mine"),
            lambda: kv.cas(key, fence.version, "mine"),
        ):
            with pytest.raises(Refused, match=r"belongs to a lock; it is deleted when its owner \(me\) ends"):
                await change()
        assert world.store.get(KeyValue, key).version == fence.version
    await kv.cas(key, await kv.put(key, "an ordinary key"), "again")
    await kv.delete(key)
    with pytest.raises(Refused, match="no such key"):
        await kv.delete(key)


def test_a_long_lease_is_renewed_often_enough_to_notice_that_it_is_gone() -> None:
    assert [renewal_interval_s(ttl_s) for ttl_s in (5.0, 10.0, 300.0)] == [1.0, 2.0, 2.0]


async def test_a_waiter_names_the_plain_key_that_blocks_its_lock(world, cluster):
    await cluster.kv.put("locks/deploy", "hunter2")
    blocked = "lock deploy is blocked by the plain key locks/deploy, .*: swarmtui kv delete locks/deploy$"
    with pytest.raises(LockHeld, match=blocked):
        async with cluster.kv.lock("deploy", timeout_s=0):
            pytest.fail("held")

    async def follow_advice() -> None:
        await until(lambda: len(warned) > 0)
        await cluster.kv.delete("locks/deploy")

    async with trio.open_nursery() as nursery:
        nursery.start_soon(follow_advice)
        with pytest.warns(PlainKeyWarning, match=blocked) as warned:
            async with cluster.kv.lock("deploy"):
                assert world.store.get(KeyValue, "locks/deploy").lease
    assert len(warned) == 1
