"""Saving a backup with and without a quorum."""

from functools import partial
from types import SimpleNamespace

import pytest
import trio

from swarmtui.client import NoHost, NoQuorum, NotReached, Refused
from swarmtui.client.errors import NoLeader
from swarmtui.storage.backup import check_backup, read_state
from swarmtui.wire.node_calls import GetStatus, StatePiece, StreamState
from swarmtui.wire.rpc import CallRejected
from tests.client.fake_swarm import FakeNode

NO_QUORUM_MESSAGE = "cannot save the state without confirmation from a quorum"
STALE_ADVICE = r"save .* with --stale \(in Python, with stale=True\)$"


@pytest.fixture
def state_source(monkeypatch):
    """Make each manager stream a state that holds its name. A test can replace `state_source.state`."""
    plain = FakeNode.answer

    async def state(node: FakeNode, call: StreamState):
        if node.stale and not call.stale:
            raise CallRejected("no-quorum", NO_QUORUM_MESSAGE)
        yield StatePiece(node.applied, node.term, node.entry.name.encode(), sealed=True)
        yield StatePiece(node.applied, node.term, last=True, sealed=True)

    def answer(node: FakeNode, call, who):
        return how.state(node, call) if isinstance(call, StreamState) else plain(node, call, who)

    how = SimpleNamespace(state=state)
    monkeypatch.setattr(FakeNode, "answer", answer)
    return how


async def lose_majority(world) -> None:
    for name in ("n1", "n2", "n5"):
        await world.nodes[name].die()
    for name, index in (("n3", 7), ("n4", 9)):
        node = world.nodes[name]
        node.stale, node.index, node.heard = True, index, ("n3", "n4")


async def test_no_quorum_is_reported_even_if_the_last_manager_tried_is_dead(world, cluster, monkeypatch, tmp_path):
    for name in ("n3", "n4", "n5"):
        await world.nodes[name].die()
    for name in ("n1", "n2"):
        world.nodes[name].heard = ("n1", "n2")

    async def pieces(state, name, stale):
        await state.connections.report(name) or await state.connections.ask(name, GetStatus())
        raise Refused("no-quorum", NO_QUORUM_MESSAGE)
        yield

    monkeypatch.setattr("swarmtui.client.backup._receive_pieces", pieces)
    with pytest.raises(NoQuorum):
        await cluster.save_backup(tmp_path / "b.swarm")


async def test_the_no_quorum_error_suggests_a_stale_backup(world, cluster, state_source, tmp_path):
    await lose_majority(world)
    with pytest.raises(NoQuorum, match=rf"2 of 5 managers reachable, 3 needed.* or {STALE_ADVICE}"):
        await cluster.save_backup(tmp_path / "b.swarm")
    assert not list(tmp_path.glob("*b.swarm*"))


async def test_an_election_raises_no_leader_rather_than_no_quorum(world, cluster, state_source, tmp_path):
    for name in world.nodes:
        world.nodes[name].stale = True
    with pytest.raises(NoLeader, match=rf"try again, or {STALE_ADVICE}"):
        await cluster.save_backup(tmp_path / "b.swarm")


async def test_a_stale_backup_comes_from_the_most_up_to_date_manager(world, cluster, state_source, tmp_path):
    await lose_majority(world)
    saved = await cluster.save_backup(tmp_path / "b.swarm", stale=True)
    assert (saved.head.saved_by, saved.head.index, saved.head.stale) == ("n4", 9, True)
    assert check_backup(tmp_path / "b.swarm") == saved.head
    assert b"".join(read_state(tmp_path / "b.swarm")) == b"n4"


async def test_a_stale_backup_comes_from_the_named_manager(world, cluster, state_source, tmp_path):
    await lose_majority(world)
    saved = await cluster.save_backup(tmp_path / "b.swarm", node="n3", stale=True)
    assert (saved.head.saved_by, saved.head.index) == ("n3", 7)


async def test_a_stale_backup_raises_no_host_if_all_managers_are_down(world, cluster, state_source, tmp_path):
    for name in ("n1", "n2", "n3", "n4", "n5"):
        await world.nodes[name].die()
    with pytest.raises(NoHost, match="swarmtui up"):
        await cluster.save_backup(tmp_path / "b.swarm", stale=True)


@pytest.mark.parametrize("stale", [False, True])
@pytest.mark.parametrize("pieces", [0, 1])
async def test_a_stalled_transfer_names_the_manager_and_leaves_no_file(
    world, cluster, state_source, monkeypatch, tmp_path, pieces, stale, virtual_network
):

    async def state(node: FakeNode, call: StreamState):
        for _ in range(pieces):
            yield StatePiece(node.applied, node.term, b"some of it", sealed=True)
        await trio.sleep_forever()

    state_source.state = state
    monkeypatch.setattr("swarmtui.client.backup.PIECE_TIMEOUT_S", 0.1)
    monkeypatch.setattr("swarmtui.client.backup.StreamState", partial(StreamState, timeout_s=0.1))
    with (
        trio.fail_after(5),
        pytest.raises(NotReached, match=r"^n3 is unreachable: the state transfer stalled for 0\.[12] s"),
    ):
        await cluster.save_backup(tmp_path / "b.swarm", node="n3", stale=stale)
    assert not list(tmp_path.glob("*b.swarm*"))


async def test_a_slow_transfer_that_keeps_progressing_does_not_time_out(
    world, cluster, state_source, monkeypatch, tmp_path, virtual_network
):
    async def state(node: FakeNode, call: StreamState):
        for _ in range(8):
            await trio.sleep(0.1)
            yield StatePiece(node.applied, node.term, b"x", sealed=True)
        yield StatePiece(node.applied, node.term, last=True, sealed=True)

    state_source.state = state
    monkeypatch.setattr("swarmtui.client.backup.PIECE_TIMEOUT_S", 0.5)
    await cluster.save_backup(tmp_path / "b.swarm", stale=True)
    assert b"".join(read_state(tmp_path / "b.swarm")) == b"x" * 8
