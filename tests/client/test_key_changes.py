"""Watching keys: every change arrives in order across manager failures, and gaps are marked."""

import pytest
import trio
import trio.testing

from swarmtui.client import Cluster, NoCluster
from swarmtui.client.key_changes import ChangeReader, KeyChange
from swarmtui.objects.records import KeyValue
from swarmtui.wire.node_calls import RecordsChanged, WatchRecords
from tests.client.fake_swarm import FakeSwarm, until
from tests.support.deleting import delete_while_in_use

Changes = list[KeyChange]


@pytest.fixture(autouse=True)
def short_timeouts(monkeypatch):
    monkeypatch.setattr("swarmtui.client.routing.connections.QUIET_S", 0.05)
    monkeypatch.setattr("swarmtui.client.routing.hedged_requests.QUIET_S", 0.05)


@pytest.fixture
async def received(world: FakeSwarm, cluster: Cluster, nursery: trio.Nursery) -> Changes:
    """The changes that a watcher of q/ receives from now on."""
    changes: Changes = []

    async def watch() -> None:
        async for change in cluster.kv.watch("q/"):
            changes.append(change)

    await cluster.kv.put("q/before", "there")
    nursery.start_soon(watch)
    await until(lambda: watched(world))
    await cluster.kv.put("q/first", "")
    await until(lambda: changes)
    return changes


def watched(world: FakeSwarm) -> list[str]:
    return [name for name, node in world.nodes.items() if node.calls["WatchRecords"]]


async def write(cluster: Cluster, *numbers: int) -> list[tuple[str, int]]:
    return [(f"q/{number}", await cluster.kv.put(f"q/{number}", "x")) for number in numbers]


def seen(received: Changes) -> list[tuple[str, int]]:
    return [(change.key, change.version) for change in received]


async def test_a_watch_leaves_a_paused_or_partitioned_manager_without_losing_changes(
    world, cluster, received, virtual_network
):
    expected = seen(received)
    expected += await write(cluster, 1, 2)
    await until(lambda: len(received) == len(expected))
    (source,) = watched(world)
    world.nodes[source].fall_silent()
    world.elect("n2", but=source)
    expected += await write(cluster, 3, 4)
    version = await cluster.kv.put("other", "x")
    await cluster.kv.delete("q/3")
    expected.append(("q/3", version + 1))
    await until(lambda: len(received) == len(expected))

    (source,) = set(watched(world)) - {source}
    world.nodes[source].ignores = (WatchRecords,)
    world.nodes[source].heard = (source,)
    world.elect("n3", but=source)
    expected += await write(cluster, 3, 5)
    await until(lambda: len(received) == len(expected))
    assert seen(received) == expected
    assert not any(change.missed for change in received)


async def test_changes_missing_from_the_history_are_reconstructed_and_marked_missed(world, cluster, received):
    (source,) = watched(world)
    await write(cluster, 2, 1)
    await until(lambda: len(received) == 3)
    received.clear()
    world.nodes[source].ignores = (WatchRecords,)  # the watch must not move on before the history is gone
    (z, a) = await write(cluster, 9, 0)
    await cluster.kv.delete("q/1")
    await cluster.kv.delete("q/before")
    last = world.store.index
    world.store._key_history.restart(last)
    await world.nodes[source].die()
    world.elect("n2", but=source)
    await until(lambda: len(received) == 4)
    assert seen(received[:2]) == [z, a]
    assert sorted(seen(received[2:])) == [("q/1", last), ("q/before", last)]
    assert all(change.missed for change in received)


async def test_a_watch_can_start_after_a_given_version(world, cluster, virtual_network):
    first, *others = await write(cluster, 1, 2, 3)
    changes = cluster.kv.watch("q/", after=first[1])
    with trio.fail_after(10):
        assert seen([await anext(changes), await anext(changes)]) == others


@pytest.mark.parametrize("after", [None, False, 0.0, ""])
async def test_a_watch_after_an_empty_value_starts_now(world, cluster, after, virtual_network):
    """A program may pass `saved and int(saved)`."""
    await write(cluster, 1)
    changes = cluster.kv.watch("q/", after=after)
    with trio.fail_after(10):
        assert await write(cluster, 2) == seen([await anext(changes)])


@pytest.mark.slow
async def test_a_watch_after_a_version_of_another_cluster_begins_with_a_gap(world, cluster, virtual_network):
    ((_, last),) = await write(cluster, 1)
    changes = cluster.kv.watch("q/", after=last + 1000)
    with trio.fail_after(10):
        assert await anext(changes) == KeyChange("", None, last, missed=True)
        assert await write(cluster, 2) == seen([await anext(changes)])


@pytest.mark.parametrize("with_put", [False, True])
async def test_a_deletion_that_cannot_be_named_is_reported_as_a_gap(world, cluster, with_put: bool, virtual_network):
    await write(cluster, 1, 2)
    listed = await cluster.kv.list("q/")
    await cluster.kv.delete("q/1")
    puts = await write(cluster, 3) if with_put else []
    world.store._key_history.restart(world.store.index)
    changes = cluster.kv.watch("q/", after=listed.version)
    with trio.fail_after(10):
        assert seen([await anext(changes) for _ in puts]) == puts
        assert await anext(changes) == KeyChange("", None, world.store.index, missed=True)
        assert await write(cluster, 4) == seen([await anext(changes)])


async def test_all_streams_raise_no_cluster_when_the_cluster_is_deleted(world, cluster, virtual_network):
    async def follow(changes) -> None:
        with pytest.raises(NoCluster, match="the cluster test was deleted"):
            async for _ in changes:
                pass

    with trio.fail_after(10):
        async with trio.open_nursery() as nursery:
            for changes in (cluster.kv.watch(), cluster.watch_records("node"), cluster.events()):
                nursery.start_soon(follow, changes)
            await until(lambda: watched(world))
            delete_while_in_use(world.directory)  # first, or a stream could find the cluster merely stopped
            for node in world.nodes.values():
                await node.die()


async def test_a_listing_has_the_version_to_watch_from_even_if_it_is_empty(world: FakeSwarm, cluster: Cluster):
    await cluster.kv.put("other", "")
    keys = await cluster.kv.list("q/")
    assert (keys, keys.version) == ([], world.store.index)
    assert keys.version > 0


def all_keys(index: int, **versions: int) -> RecordsChanged:
    return RecordsChanged(index, True, tuple(KeyValue(key, at, 0.0, 0.0, b"") for key, at in versions.items()))


@pytest.mark.parametrize(
    ("after", "earlier", "reset", "reported"),
    [
        pytest.param(0, [], all_keys(9, a=1), [], id="the start of a watch from now"),
        pytest.param(9, [], all_keys(9, a=1), [], id="no entry since"),
        pytest.param(9, [], all_keys(7, a=1), [], id="a manager that is behind"),
        pytest.param(5, [], all_keys(9, a=1), [("", 9)], id="unknown keys, no difference"),
        pytest.param(5, [], all_keys(9, a=1, b=7), [("b", 7), ("", 9)], id="unknown keys, a write"),
        pytest.param(0, [all_keys(5, a=1)], all_keys(9, a=1), [("", 9)], id="known keys, no difference"),
        pytest.param(0, [all_keys(5, a=1)], all_keys(9, b=7), [("b", 7), ("a", 9)], id="known keys"),
        pytest.param(0, [all_keys(5, a=1)], all_keys(9, a=1, b=7), [("b", 7)], id="a key is unchanged"),
        pytest.param(0, [all_keys(5, a=4, b=5)], all_keys(9, a=1), [("b", 9), ("", 9)], id="an older value is back"),
        pytest.param(0, [all_keys(5, b=5)], all_keys(9, a=1), [("b", 9), ("", 9)], id="a deleted key is back"),
        pytest.param(3, [all_keys(5, a=1)], all_keys(9), [("a", 9)], id="keys known from an earlier gap"),
        pytest.param(
            3, [RecordsChanged(5, False, all_keys(5, b=5).records)], all_keys(9), [("b", 9), ("", 9)], id="some known"
        ),
    ],
)
def test_a_gap_ends_with_a_marker_unless_all_its_changes_can_be_named(after, earlier, reset, reported):
    reader = ChangeReader("", after)
    for part in earlier:
        reader.receive(part)
    changes = reader.receive(reset)
    assert seen(changes) == reported
    assert all(change.missed for change in changes)


def test_each_change_of_a_gap_but_its_last_has_more():
    reader = ChangeReader("", 0)
    reader.receive(all_keys(5, a=1, b=2, c=3))
    changes = reader.receive(all_keys(9, a=7, b=8))
    assert [(change.key, change.more) for change in changes] == [("a", True), ("b", True), ("c", False)]


def test_more_takes_no_part_in_comparing_or_printing():
    change = KeyChange("a", None, 3, more=True)
    assert {change} == {KeyChange("a", None, 3)}
    assert repr(change) == "KeyChange(key='a', record=None, version=3, missed=False)"
