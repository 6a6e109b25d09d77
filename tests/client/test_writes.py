"""Writes: their outcomes, batching, and failover to another manager."""

import contextlib
import gc
import math
import socket

import pytest
import trio
import trio.testing

from swarmtui.client import Conflict, NoHost, NoLeader, NoQuorum, Refused, Unknown, connect
from swarmtui.client.requests import writes
from swarmtui.client.requests.leader_finder import LeaderFinder
from swarmtui.client.requests.writes import BATCH_MAX
from swarmtui.objects.operations import Put, Transaction
from swarmtui.objects.records import KeyValue
from swarmtui.wire.frames import FRAME_BYTES_MAX
from swarmtui.wire.node_calls import Fate, GetStatus, Outcome, Propose
from swarmtui.wire.queues import Queue
from tests.client.fake_swarm import connected


async def test_a_write_goes_to_the_leader(world, cluster):
    assert await cluster.kv.put("color", "green") == world.store.index
    assert world.batches == [("n1", 1)]


async def test_concurrent_writes_are_batched_but_succeed_or_fail_independently(world, cluster):
    await cluster.kv.put("warm", "")
    world.batches.clear()
    versions: list[int] = []
    refused: list[str] = []

    async def create(number: int) -> None:
        try:
            versions.append(await cluster.kv.cas(f"key {number % 500}", 0, "x"))
        except Conflict as error:
            refused.append(str(error))

    async with trio.open_nursery() as nursery:
        for number in range(1000):
            nursery.start_soon(create, number)
    assert (len(set(versions)), len(refused)) == (500, 500)
    assert len(world.batches) <= 1 + math.ceil(999 / BATCH_MAX)  # the first write is sent alone
    assert sum(size for _, size in world.batches) == 1000


async def test_a_completed_write_leaves_no_reference_cycle(cluster):
    await cluster.kv.put("a", b"1")  # now the leader is known
    gc.collect()
    gc.disable()
    try:
        await cluster.kv.put("a", b"2")
        assert [each for each in gc.get_objects() if type(each) is writes._Write] == []
    finally:
        gc.enable()


async def test_a_write_that_is_already_cancelled_is_not_sent(world, cluster):
    with trio.CancelScope() as scope:
        scope.cancel()
        await cluster.kv.put("never", "x")
    await trio.testing.wait_all_tasks_blocked(0.05)
    assert world.batches == []


async def test_a_dead_leader_is_skipped(world, cluster):
    await cluster.kv.put("a", "1")
    await world.nodes["n1"].die()
    world.nodes["n1"].role = "follower"
    world.nodes["n3"].role = "leader"
    await cluster.kv.put("a", "2")
    assert world.batches == [("n1", 1), ("n3", 1)]


async def test_a_write_is_resent_to_any_manager_as_soon_as_the_leader_dies(world, cluster):
    """The survivor waits for the next leader, so polling the managers would only add delay."""
    await cluster.reports()
    await cluster.kv.put("a", "1")
    world.nodes["n1"].ignores = (Propose,)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(cluster.kv.put, "a", "2")
        while world.nodes["n1"].calls["Propose"] != 2:
            await trio.testing.wait_all_tasks_blocked(0.01)
        asked = {name: node.calls["GetStatus"] for name, node in world.nodes.items()}
        await world.nodes["n1"].die()
    assert asked == {name: node.calls["GetStatus"] for name, node in world.nodes.items()}
    assert world.batches[-1] == ("n2", 1)
    assert world.nodes["n2"].lost == world.nodes["n1"].entry.id


async def test_concurrent_writers_share_one_search_for_the_leader(world, cluster):
    async with trio.open_nursery() as nursery:
        for number in range(100):
            nursery.start_soon(cluster.propose, Transaction((Put(f"k{number}", b""),)))
    assert all(node.calls["GetStatus"] <= 1 for node in world.nodes.values())


@pytest.mark.slow
async def test_an_unanswered_write_is_unknown_after_its_timeout(world, cluster):
    await cluster.kv.put("a", "1")
    world.nodes["n1"].ignores = (Propose,)
    (outcome,) = await cluster.propose(Transaction((Put("a", b"2"),)), timeout_s=-1.9)
    assert (outcome.fate, outcome.rule) == (Fate.UNKNOWN, "lost")
    assert "check whether it was applied before retrying" in outcome.reason
    with pytest.raises(Unknown, match="check whether it was applied before retrying") as caught:
        await cluster.transact(Transaction((Put("a", b"2"),)), timeout_s=-1.9)
    assert caught.value.exit_code == 3


def no_leader(world, monkeypatch):
    world.nodes["n1"].write_outcome = Outcome(Fate.REFUSED, None, "no-leader", "no leader is known", 3, 3, 5)


def demoted(world, monkeypatch):
    world.nodes["n1"].refuses = (Propose,)


def full(world, monkeypatch):
    monkeypatch.setattr(Queue, "has_room", lambda queue, size: False)
    monkeypatch.setattr("swarmtui.client.requests.leader_finder.ANSWER_GRACE_S", 0.0)


@pytest.mark.parametrize("what", [no_leader, demoted, full])
async def test_a_write_that_no_leader_accepted_in_time_raises_no_leader(world, cluster, monkeypatch, what):
    await cluster.kv.put("a", "1")
    what(world, monkeypatch)
    with pytest.raises(NoLeader):
        await cluster.transact(Transaction((Put("a", b"2"),)), timeout_s=-1.0)  # expired before the answer arrives
    assert world.store.get(KeyValue, "a").value == b"1"


async def test_a_silent_leader_is_checked_before_it_is_sent_a_write(world, cluster, monkeypatch, virtual_network):
    await cluster.kv.put("a", "1")
    monkeypatch.setattr("swarmtui.client.requests.leader_finder.LEADER_SILENCE_MAX_S", 0.0)
    world.nodes["n1"].fall_silent()
    world.nodes["n2"].role, world.nodes["n2"].term = "leader", 4
    await cluster.kv.put("a", "2")
    assert world.nodes["n1"].calls["Propose"] == 1  # only the first write
    assert world.batches == [("n1", 1), ("n2", 1)]
    assert cluster.leader == "n2"


async def test_a_write_refused_by_a_partitioned_leader_goes_to_the_majority(world, cluster):
    """n1 is deposed but does not know it yet; n3 leads the majority."""
    await cluster.kv.put("a", "1")
    old = world.nodes["n1"]
    old.role, old.heard = "leader", ("n1", "n2")
    old.write_outcome = Outcome(Fate.REFUSED, None, "no-quorum", "no quorum: 2 of 5", 2, 3, 5)
    world.nodes["n3"].role, world.nodes["n3"].term = "leader", 4
    await cluster.kv.put("a", "2")
    assert [name for name, _ in world.batches] == ["n1", "n1", "n3"]


async def test_a_no_leader_refusal_is_retried_on_the_next_leader_in_the_same_attempt(world, cluster, virtual_network):
    first, next_leader = world.nodes["n1"], world.nodes["n3"]

    def loses(call: Propose) -> tuple[Outcome, ...]:
        first.role, next_leader.role, next_leader.term = "follower", "leader", 4
        return (Outcome(Fate.REFUSED, None, "no-leader", "no leader is known", 3, 3, 5),) * call.count

    first._propose = loses
    outcomes = await LeaderFinder(cluster._state.search).propose(
        Propose.of(Transaction((Put("a", b"1"),)), timeout_s=1.0)
    )
    assert [one.fate for one in outcomes] == [Fate.DONE]
    assert [name for name, _ in world.batches] == ["n3"]


async def test_without_a_quorum_a_write_is_refused_with_the_count(world):
    await world.start(leader="")
    for name in ("n3", "n4", "n5"):
        await world.nodes[name].die()
    for name in ("n1", "n2"):
        world.nodes[name].heard = ("n1", "n2")
    async with connected(world) as cluster:
        with pytest.raises(NoQuorum, match=r"2 of 5 managers reachable, 3 needed") as caught:
            await cluster.kv.put("a", "1")
    assert (caught.value.reachable, caught.value.needed, caught.value.voters) == (2, 3, 5)
    assert caught.value.exit_code == 4


async def test_unreachable_managers_raise_no_host_or_no_quorum(world):
    async with connected(world) as cluster:
        with pytest.raises(NoHost, match="swarmtui up"):
            await cluster.kv.put("a", "1")
        await world.start_host()
        with pytest.raises(NoQuorum, match="0 of 5"):
            await cluster.kv.put("a", "1")


async def test_the_quorum_is_unknown_if_all_managers_are_silent(world):
    async with contextlib.AsyncExitStack() as sockets:
        for node in world.nodes.values():
            host, _, port = node.entry.address.rpartition(":")
            sockets.enter_context(socket.create_server((host, int(port))))
        await world.start_host()
        async with connect(world.directory) as cluster:
            with pytest.raises(NoQuorum, match="quorum unknown: 0 of 5 managers responded in time"):
                await cluster.propose(Transaction((Put("a", b"1"),)), timeout_s=0.5)


async def test_a_conflict_names_both_versions(cluster):
    first = await cluster.kv.put("a", "1")
    second = await cluster.kv.put("a", "2")
    with pytest.raises(Conflict) as caught:
        await cluster.kv.cas("a", first, "3")
    assert (caught.value.expected, caught.value.found, caught.value.exit_code) == (first, second, 1)


async def test_a_conflict_does_not_claim_that_the_key_was_written_again(cluster):
    version = await cluster.kv.put("colour", "red")
    wrong = version + 1
    with pytest.raises(Conflict) as caught:
        await cluster.kv.cas("colour", wrong, "blue")
    assert str(caught.value) == f"update out of sequence: key colour is at version {version}, expected {wrong}"


async def test_an_observer_cannot_write(world, virtual_network):
    await world.start()
    async with connected(world, "observer") as cluster:
        assert (await cluster.status()).leader == "n1"
        with pytest.raises(Refused, match="role observer may not make the call Propose"):
            await cluster.kv.put("a", "1")


async def test_a_transaction_that_cannot_be_encoded_is_refused_by_the_client(world, cluster):
    with pytest.raises(Refused) as caught:
        await cluster.transact(Transaction((Put("a", b"", expected=2**70),)))
    assert caught.value.rule == "invalid"
    assert world.batches == []


async def test_an_internal_error_of_the_node_leaves_the_outcome_unknown(world, cluster):
    world.nodes["n1"]._propose = lambda call: 1 / 0
    with pytest.raises(Unknown, match="ZeroDivisionError"):
        await cluster.kv.put("a", "1")


async def test_an_oversized_answer_leaves_the_outcome_unknown(world, cluster):
    """The write may have been applied; only the answer failed."""
    refused = Outcome(Fate.REFUSED, None, "conflict", "." * FRAME_BYTES_MAX)
    world.nodes["n1"].write_outcome = refused
    with pytest.raises(Unknown, match="bytes, at most"):
        await cluster.kv.put("a", "1")


async def test_the_leader_is_remembered_between_writes(world, cluster):
    for _ in range(5):
        await cluster.kv.put("a", "1")
    assert world.nodes["n1"].calls["GetStatus"] <= 1


async def test_during_an_election_a_write_goes_to_any_manager_that_reaches_a_quorum(world, virtual_network):
    """That manager can forward the write, so the client need not wait for the silent ones."""
    await world.start(leader="")
    for name in ("n1", "n2"):
        world.nodes[name].fall_silent()
    world.nodes["n6"].role = "leader"  # so that the fake managers accept the write
    async with connected(world) as cluster:
        with trio.fail_after(10):
            await cluster.reports(for_writing=True, timeout_s=60)
        await cluster.kv.put("a", "1")
    assert world.batches[0][0] in ("n3", "n4", "n5")


async def test_every_write_fails_at_once_after_the_client_is_closed(world, virtual_network):
    await world.start()
    async with connect(world.directory) as cluster:
        pass
    for _ in range(2):
        with trio.fail_after(5), pytest.raises(RuntimeError, match="closed"):
            await cluster.kv.put("a", "1")
        with trio.fail_after(5), pytest.raises(RuntimeError, match="closed"):
            await cluster.ask("n1", GetStatus())


async def test_the_conflict_of_a_deletion_gives_the_versions_of_its_key(cluster):
    old = await cluster.kv.put("color", "green")
    new = await cluster.kv.put("color", "blue")
    with pytest.raises(Conflict, match=f"^key color is at version {new}, expected {old}$") as caught:
        await cluster.kv.delete("color", expected=old)
    assert (caught.value.expected, caught.value.found) == (old, new)
    await cluster.kv.delete("color", expected=new)
