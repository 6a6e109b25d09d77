"""Chosen situations for locks, watches and stale reads, which random faults seldom reach or cannot judge."""

import gc
import itertools
from contextlib import aclosing

import pytest
import trio

from swarmtui.client import Consistency, LockHeld, LockLost, NoCluster, NoLeader, NoQuorum
from swarmtui.client.cluster import connect_to
from swarmtui.client.locks.fence import loss_error
from swarmtui.objects.records import Lease
from tests.system.virtual.world import simulated


async def try_lock(cluster, timeout_s):
    async with cluster.kv.lock("job", timeout_s=timeout_s) as fence:
        return fence.left_s()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fault", "is_held", "error"),
    [
        ("kill leader", False, NoLeader),
        ("pause leader", False, NoLeader),
        ("kill --yes n1 n2", False, NoQuorum),
        ("kill leader", True, LockHeld),
    ],
)
@simulated
async def test_a_timeout_bounds_the_wait_for_a_leader(world, fault, is_held, error):
    async def wait():
        with trio.fail_after(3.5), pytest.raises(error):
            await try_lock(cluster, 1)

    await world.must("up -d --managers 3 --timing docker")
    async with connect_to(world.cluster_directory) as cluster, trio.open_nursery() as nursery:
        if is_held:
            await cluster.kv.put("locks/job", "someone")
            nursery.start_soon(wait)
            await world.until(lambda: world.store.count(Lease), 1, "the waiter")
            await world.must(fault)
        else:
            await world.must(fault)
            await wait()


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["kill leader", "pause leader"])
@simulated
async def test_a_timeout_of_zero_gets_a_free_lock_after_a_long_election(world, fault):
    await world.must("up -d --managers 3 --timing docker")
    async with connect_to(world.cluster_directory) as cluster:
        await world.must(fault)
        assert await try_lock(cluster, 0) > 0


@pytest.mark.slow
@simulated
async def test_a_timeout_of_zero_fails_soon_without_a_quorum(world):
    await world.must("up -d --managers 3")
    async with connect_to(world.cluster_directory) as cluster:
        await world.must("kill --yes n1 n2")
        with trio.fail_after(5), pytest.raises(NoQuorum):
            await try_lock(cluster, 0)


@simulated
async def test_a_timeout_of_zero_gets_a_free_lock_over_a_slow_link(world):
    await world.must("up -d --managers 1 --workers 1")
    async with connect_to(world.cluster_directory) as admin:
        await admin.host.link("n1", "n2", delay_ms=400)
    async with connect_to(world.task_credentials("n2")) as cluster:
        assert await try_lock(cluster, 0) > 0


@simulated
async def test_cancelling_around_connect_releases_the_lock(world):
    await world.must("up -d --managers 1")
    with trio.move_on_after(5):
        async with connect_to(world.cluster_directory) as cluster, cluster.kv.lock("job", ttl_s=60):
            await trio.sleep_forever()
    assert world.store.count(Lease) == 0


@pytest.mark.slow
@simulated
async def test_a_cancelled_write_is_not_sent_again_with_the_rest_of_its_batch(world):
    async def put(key, limit_s):
        with trio.move_on_after(limit_s):
            await cluster.kv.put(key, "value")

    await world.must("up -d --managers 3 --workers 1")
    await world.lead("n1")
    async with connect_to(world.task_credentials("n4")) as cluster, trio.open_nursery() as nursery:
        await cluster.kv.put("connected", "")
        await world.must("cut --yes n1 n4")
        for number in range(3):
            nursery.start_soon(put, f"batch/kept-{number}", 60)
            nursery.start_soon(put, f"batch/cancelled-{number}", 0.1)
    assert [key.id for key in world.store.keys("batch/")] == [f"batch/kept-{number}" for number in range(3)]


@pytest.mark.slow
@simulated
async def test_a_release_does_not_overtake_a_write_of_a_task_that_outlives_the_block(world):
    await world.must("up -d --managers 3 --workers 1")
    await world.lead("n1")
    async with connect_to(world.task_credentials("n4")) as cluster, trio.open_nursery() as nursery:
        async with cluster.kv.lock("job", ttl_s=60):
            await world.must("cut --yes n1 n4")
            nursery.start_soon(cluster.kv.put, "key", "value")
            await trio.sleep(0.01)
            await world.must("heal")
            await world.must("raft transfer n2")
        await world.until(lambda: not world.store.count(Lease), 30, "the release")
    assert world.store.keys("key")


@simulated
async def test_a_watch_that_cannot_start_at_once_has_the_next_write_and_no_gap(world):
    await world.must("up -d --managers 1")
    async with connect_to(world.cluster_directory) as cluster:
        await cluster.kv.put("key", "before")
        await world.must("pause --yes n1 --for 3s")
        changes = cluster.kv.watch("key")
        await cluster.kv.put("key", "after")
        change = await anext(changes)
    assert (change.record.value, change.missed) == (b"after", False)


@pytest.mark.filterwarnings("ignore:Async generator:ResourceWarning")
@simulated
async def test_a_watch_that_is_dropped_during_a_read_stops_its_stream(world):
    await world.must("up -d --managers 1")
    async with connect_to(world.cluster_directory) as cluster:
        await cluster.kv.get("connected")
        idle_tasks = cluster.nursery.child_tasks
        with trio.move_on_after(1):
            await anext(cluster.kv.watch("never"))
        gc.collect()
        await world.until(lambda: cluster.nursery.child_tasks == idle_tasks, 1, "the watch's task to end")


@pytest.mark.slow
@simulated
async def test_a_watch_ends_if_a_new_cluster_has_replaced_its_own(world):
    await world.must("up -d --managers 1")
    async with connect_to(world.cluster_directory) as cluster:
        changes = cluster.kv.watch("never")
        await world.must("down --volumes --yes")
        await world.must("up -d --managers 1")
        with trio.fail_after(30), pytest.raises(NoCluster):
            await anext(changes)


@pytest.mark.slow
@simulated
async def test_a_watch_resumes_after_a_snapshot_and_a_restart(world):
    world.write("cluster.toml", "[cluster]\nmanagers = 1\n[raft]\nsnapshot_every = 10\n")
    await world.must("up -d")
    async with connect_to(world.cluster_directory) as cluster:
        handled = await cluster.kv.put("jobs/a", "new")
        await cluster.kv.delete("jobs/a")
        versions = [await cluster.kv.put("jobs/b", str(number)) for number in range(30)]
        await world.must("down")
        await world.must("up -d")
        changes = cluster.kv.watch("jobs/", after=handled)
        deletion = await anext(changes)
        assert (deletion.key, deletion.record, deletion.missed) == ("jobs/a", None, False)
        assert [(await anext(changes)).version for _ in versions] == versions


@pytest.mark.slow
@pytest.mark.parametrize("method", ["get", "list"])
@simulated
async def test_every_change_is_in_a_watch_or_in_a_later_read(world, method):
    async def count():
        for number in itertools.count(1):
            await writer.kv.put("n", str(number))

    await world.must("up -d --managers 1")
    async with connect_to(world.cluster_directory) as writer, connect_to(world.cluster_directory) as reader:
        await writer.kv.put("n", "0")
        async with trio.open_nursery() as nursery:
            nursery.start_soon(count)
            for _ in range(20):
                async with aclosing(reader.kv.watch("n")) as changes:
                    (found,) = [await reader.kv.get("n")] if method == "get" else await reader.kv.list("n")
                    assert int((await anext(changes)).record.value) <= int(found.value) + 1
            nursery.cancel_scope.cancel()


@pytest.mark.slow
@pytest.mark.parametrize("next_step", ["leave", "call"])
@pytest.mark.parametrize(
    "groups",
    [[["n1"], ["n2"], ["n3", "n4"]], [["n1", "n2", "n3"], ["n4"]]],
    ids=["the lease is renewed late", "the lease expires"],
)
@simulated
async def test_a_lock_that_is_lost_in_a_partition_says_so_after_the_healing(world, groups, next_step):
    async def hold():
        async with cluster.kv.lock("job") as fence:
            await admin.host.partition(groups, for_s=8)
            with trio.CancelScope(shield=True):  # like plain code, which cannot be cancelled
                await trio.sleep(15)
            if next_step == "call":
                raise loss_error(fence)
            await trio.lowlevel.checkpoint()

    await world.must("up -d --managers 3 --workers 1")
    async with connect_to(world.cluster_directory) as admin, connect_to(world.task_credentials("n4")) as cluster:
        with pytest.raises(LockLost, match="was lost: its lease could not be renewed for 4 s"):
            await hold()


@pytest.mark.slow
@simulated
async def test_a_stale_read_gets_the_copy_of_its_manager_while_that_responds(world):
    async def read(manager, consistency=Consistency.STALE):
        return (await cluster.kv.get("color", consistency=consistency, manager=manager)).value

    await world.must("up -d --managers 3 --workers 1")
    await world.lead("n1")
    async with connect_to(world.cluster_directory) as cluster:
        version = await cluster.kv.put("color", "old")
        await world.until(lambda: world.nodes["n3"].store.index >= version, 5, "the copy on n3")
        await world.must("partition n3")
        await cluster.kv.put("color", "new")
        assert await read("n3", Consistency.VIEW) == b"new"
        assert await read("n3") == b"old"
        assert [await read(name) for name in ("", "n1", "n4")] == [b"new"] * 3
        assert await read("n9") == b"new"  # as for a manager that has been removed
        for fault in ("pause n3", "kill n3"):
            await world.must(fault)
            with trio.fail_after(3):
                assert await read("n3") == b"new"
