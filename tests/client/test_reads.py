"""Reads: fresh with a quorum; without one, stale or refused as the caller chose."""

import itertools

import attrs
import pytest
import trio
import trio.testing

from swarmtui.client import NoHost, NoQuorum, NotReached, Refused, Unknown, lookups
from swarmtui.client.errors import NoLeader
from swarmtui.client.replicated_state import ReplicatedState
from swarmtui.wire.key_calls import GetKeys
from swarmtui.wire.node_calls import Consistency, GetKey, GetStatus, LogRange, NodeReport, TakeSnapshot, WatchRecords
from swarmtui.wire.task_calls import TaskOutput
from tests.client.fake_swarm import connected


async def test_a_key_is_read_as_it_was_written(cluster):
    version = await cluster.kv.put("color", "green")
    found = await cluster.kv.get("color")
    assert (found.value, found.version) == (b"green", version)
    assert await cluster.kv.get("shape") is None


async def read_a_hundred(cluster):
    """Read a hundred keys concurrently, of which only k7 exists."""
    found = {}

    async def read(number: int) -> None:
        found[number] = await cluster.kv.get(f"k{number}")

    async with trio.open_nursery() as nursery:
        for number in range(100):
            nursery.start_soon(read, number)
    assert found.pop(7).value == b"seven"
    assert set(found.values()) == {None}


async def test_concurrent_reads_are_batched(world, cluster):
    await cluster.kv.put("k7", "seven")
    await read_a_hundred(cluster)
    assert world.nodes["n1"].calls["GetKeys"] == 1
    assert not any(node.calls["GetKey"] for node in world.nodes.values())


@pytest.mark.parametrize("room", [1, 7, 99])
async def test_keys_that_do_not_fit_in_one_answer_are_requested_again_as_a_batch(world, cluster, room):
    await cluster.kv.put("k7", "seven")
    world.nodes["n1"].rows_max = room
    await read_a_hundred(cluster)
    assert not any(node.calls["GetKey"] for node in world.nodes.values())


async def test_a_read_tries_the_named_manager_first_and_then_any_other(world, cluster):
    await cluster.kv.put("color", "green")
    assert (await cluster.kv.get("color", manager="n3")).value == b"green"
    assert world.nodes["n3"].calls["GetKeys"] == 1
    world.nodes["n3"].stale = True
    assert (await cluster.kv.get("color", manager="n3")).value == b"green"
    with pytest.raises(Refused):
        await cluster.kv.get("color", manager="n9")


async def test_a_read_falls_back_from_an_unresponsive_manager(world, cluster, virtual_network):
    """Only the first read waits for it."""
    await cluster.kv.put("color", "green")
    world.nodes["n3"].fall_silent()
    with trio.fail_after(5):
        for _ in range(3):
            assert (await cluster.kv.get("color", manager="n3")).value == b"green"
    assert world.nodes["n3"].calls["GetKeys"] == 1


async def test_a_read_is_retried_immediately_when_its_connection_closes(world, cluster, virtual_network):
    await cluster.kv.put("color", "green")
    await cluster.kv.get("color", manager="n3")
    world.nodes["n3"].ignores = (GetKeys,)
    found = []

    async def read() -> None:
        found.append(await cluster.kv.get("color", manager="n3"))

    with trio.fail_after(lookups.TIMEOUT_S / 2):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(read)
            await trio.testing.wait_all_tasks_blocked()
            while world.nodes["n3"].calls["GetKeys"] < 2:
                await trio.sleep(0.001)
            await world.nodes["n3"].die()
    assert found[0].value == b"green"


async def test_a_cancelled_read_does_not_affect_the_rest_of_its_batch(world, cluster, virtual_network):
    await cluster.kv.put("color", "green")
    found = []

    async def read_and_give_up() -> None:
        with trio.move_on_after(0):
            found.append(await cluster.kv.get("color"))

    async def read() -> None:
        found.append(await cluster.kv.get("color"))

    async with trio.open_nursery() as nursery:
        nursery.start_soon(read_and_give_up)
        nursery.start_soon(read)
    assert [record.value for record in found] == [b"green"]


async def test_a_key_that_cannot_be_encoded_is_refused(cluster, virtual_network):
    await cluster.kv.put("color", "green")
    assert await cluster.kv.get("\x00") is None
    with trio.fail_after(5), pytest.raises(Refused):
        await cluster.kv.get("\ud800")


async def test_keys_are_listed_by_prefix(cluster):
    for key in ("b/1", "a/2", "a/1"):
        await cluster.kv.put(key, key)
    assert [record.id for record in await cluster.kv.list("a/")] == ["a/1", "a/2"]
    await cluster.kv.delete("a/1")
    assert [record.id for record in await cluster.kv.list()] == ["a/2", "b/1"]
    with pytest.raises(Refused, match=r"^no such key: a/1$"):
        await cluster.kv.delete("a/1")


async def test_without_a_quorum_a_key_is_refused_and_a_view_is_marked_stale(world):
    await world.start(leader="")
    for node in world.nodes.values():
        node.stale, node.heard = True, ("n1", "n2")
    world.nodes["n4"].index = 77
    async with connected(world) as cluster:
        with pytest.raises(NoQuorum, match="2 of 5"):
            await cluster.kv.get("color")
        assert await cluster.kv.get("color", consistency=Consistency.STALE) is None
        records = await cluster.records("node")
        assert (records.stale, records.index, len(records.records)) == (True, 77, 6)


async def test_a_read_during_an_election_raises_no_leader(world):
    await world.start(leader="")
    for node in world.nodes.values():
        node.stale = True
    async with connected(world) as cluster:
        with pytest.raises(NoLeader, match="no leader yet") as caught:
            await cluster.kv.get("color")
        assert caught.value.exit_code == 4


async def test_no_leader_advises_a_read_that_works_in_python(world):
    await world.start(leader="")
    for node in world.nodes.values():
        node.stale = True
    async with connected(world) as cluster:
        for read in (cluster.kv.get, cluster.kv.list, cluster.kv.names):
            with pytest.raises(NoLeader, match=r"with --stale \(in Python, with Consistency.STALE\)$"):
                await read("color")
            assert not await read("color", consistency=Consistency.STALE)
        with pytest.raises(NoLeader, match=r"without --consistent \(in Python, with Consistency.VIEW\)$"):
            await cluster.records("node", consistency=Consistency.LINEARIZABLE)
        assert (await cluster.records("node", consistency=Consistency.VIEW)).records


async def test_a_read_outlasts_an_election_that_takes_longer_than_a_manager_waits(world, monkeypatch):
    await world.start(leader="")
    for node in world.nodes.values():
        node.stale = True
    status = ReplicatedState.status

    async def elect_after_the_refusals(state):
        world.nodes["n2"].stale = False
        return await status(state)

    monkeypatch.setattr(ReplicatedState, "status", elect_after_the_refusals)
    async with connected(world) as cluster:
        assert await cluster.kv.get("color") is None


async def test_locks_and_configs_wait_out_an_election(cluster, monkeypatch):
    await cluster.configs.create("site", b"old")
    read, refusals = ReplicatedState.read, itertools.cycle([True, False])

    async def read_on_second_attempt(state, call):
        if call.consistency is Consistency.LINEARIZABLE and next(refusals):
            raise NoLeader("no leader yet")
        return await read(state, call)

    monkeypatch.setattr(ReplicatedState, "read", read_on_second_attempt)
    async with cluster.kv.lock("deploy"):
        await cluster.configs.remove("site")
    assert not await cluster.configs.list()


@pytest.mark.parametrize(("running", "error"), [(5, NoLeader), (2, NoQuorum)])
async def test_only_linearizable_reads_raise_without_a_leader(world, running, error):
    """These match the list in docs/guides/python.md."""
    await world.start(leader="")
    for node in world.nodes.values():
        node.stale, node.heard = True, tuple(f"n{number}" for number in range(1, running + 1))
    async with connected(world) as cluster:
        for read in (
            lambda: cluster.kv.get("color"),
            lambda: cluster.kv.list("c"),
            lambda: cluster.records("node", consistency=Consistency.LINEARIZABLE),
        ):
            with pytest.raises(error):
                await read()
        assert (await cluster.records("node")).stale
        assert len(await cluster.nodes.list()) == 6
        assert not await cluster.services.list()
        assert not await cluster.tasks.list()


async def test_one_fresh_answer_wins_over_stale_ones(world):
    await world.start(leader="n5")
    for name in ("n1", "n2", "n3", "n4"):
        world.nodes[name].stale = True
    async with connected(world) as cluster:
        assert not (await cluster.records("node")).stale


async def test_a_single_node_is_asked_by_name_or_id(world, cluster):
    for name in ("n2", world.nodes["n2"].entry.id):
        report = await cluster.ask(name, GetStatus())
        assert isinstance(report, NodeReport)
        assert report.name == "n2"


async def test_each_failure_of_a_single_call_raises_its_own_error(world, cluster, virtual_network):
    with pytest.raises(Refused, match="no such node: n9") as refused:
        await cluster.ask("n9", GetStatus())
    assert refused.value.exit_code == 1
    with pytest.raises(Refused, match="was not made for LogRange"):
        await cluster.ask("n2", LogRange(1, 2))
    await cluster.ask("n2", GetStatus())
    world.nodes["n2"].fall_silent()
    with pytest.raises(NotReached, match="n2 is unreachable: the request timed out after"):
        await cluster.ask("n2", GetStatus(), 0.05)
    with pytest.raises(Unknown, match="sent to n2, but") as unknown:
        await cluster.ask("n2", TakeSnapshot(), 0.05)  # it may still be carried out
    assert unknown.value.exit_code == 3
    await world.nodes["n3"].die()
    with pytest.raises(NotReached, match="n3 is unreachable: it is not running; see swarmtui status") as gone:
        await cluster.ask("n3", GetStatus())
    assert gone.value.refused
    assert gone.value.exit_code == 4


async def test_a_negative_timeout_raises_not_reached(cluster):
    await cluster.ask("n1", GetStatus())
    with pytest.raises(NotReached, match="n1 is unreachable: the request timed out after 0 s"):
        await cluster.ask("n1", GetStatus(), -0.1)


async def test_a_refused_or_lost_stream_raises(world, cluster):
    with pytest.raises(Refused, match="there is no task t on n2"):
        await anext(cluster.stream("n2", TaskOutput("t")))
    changes = cluster.stream("n2", WatchRecords(("node",)))
    assert (await anext(changes)).reset
    await world.nodes["n2"].die()
    with pytest.raises(NotReached, match="n2 is unreachable"):
        await anext(changes)


async def test_a_stream_raises_when_its_node_stops_responding(world, cluster, monkeypatch, virtual_network):
    monkeypatch.setattr("swarmtui.client.routing.connections.QUIET_S", 0.05)
    monkeypatch.setattr("swarmtui.client.routing.connections.REPORT_TIMEOUT_S", 0.2)
    world.nodes["n2"].output["t"] = []
    await cluster.ask("n2", GetStatus())
    world.nodes["n2"].fall_silent()
    with trio.fail_after(10), pytest.raises(NotReached, match="n2 is unreachable: it stopped responding"):
        await anext(cluster.stream("n2", TaskOutput("t")))


async def test_a_lost_connection_is_dialled_again(world, cluster):
    await cluster.ask("n2", GetStatus())
    await world.nodes["n2"].die()
    with pytest.raises(NotReached):
        await cluster.ask("n2", GetStatus())
    await world.nodes["n2"].start()
    assert isinstance(await cluster.ask("n2", GetStatus()), NodeReport)


async def test_many_tasks_share_one_connection(world, cluster):
    import trio

    async with trio.open_nursery() as nursery:
        for _ in range(50):
            nursery.start_soon(cluster.ask, "n2", GetStatus())
    assert len(world.nodes["n2"].connections) == 1


async def test_reads_raise_no_host_if_the_cluster_is_not_running(world):
    async with connected(world) as cluster:
        with pytest.raises(NoHost, match="swarmtui up"):
            await cluster.records("node")
        with pytest.raises(NoHost):
            await cluster.read(GetKey("a"))


async def test_a_read_that_times_out_still_counts_the_managers_that_run(world, monkeypatch, virtual_network):
    monkeypatch.setattr("swarmtui.client.routing.connections.CALL_TIMEOUT_S", 0.05)
    await world.start(leader="")
    for node in world.nodes.values():
        node.heard, node.ignores = ("n1", "n2"), (GetKey,)
    async with connected(world) as cluster:
        with pytest.raises(NoQuorum, match="no quorum: 2 of 5"):
            await cluster.read(GetKey("a"))


async def test_a_read_in_slow_motion_does_not_wait_for_a_quorum_that_is_lost(world, monkeypatch, virtual_network):
    monkeypatch.setattr("swarmtui.client.replicated_state.QUORUM_CHECK_S", 0.01)
    await world.start(leader="")
    for node in world.nodes.values():
        node.heard, node.ignores = ("n1", "n2"), (GetKey,)
        monkeypatch.setattr(node, "report", lambda report=node.report: attrs.evolve(report(), pace=100.0))
    async with connected(world) as cluster:
        await cluster.report("n1", 10)  # tells the client the pace
        with trio.fail_after(20), pytest.raises(NoQuorum, match="no quorum: 2 of 5"):
            await cluster.read(GetKey("a"))
