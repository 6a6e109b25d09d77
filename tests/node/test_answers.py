"""A manager's answers to a quorum read: immediate, unconfirmed, and with an attestation."""

from types import SimpleNamespace
from typing import Any, cast

import pytest
import trio

from swarmtui.node.answers import Answers
from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.encoding.transactions import encode_transactions
from swarmtui.objects.faults.slow_motion import Stretch
from swarmtui.objects.manifest import NodeEntry
from swarmtui.objects.operations import Put, Transaction
from swarmtui.objects.states import NodeRole
from swarmtui.raft.attestation import Attestation
from swarmtui.raft.configuration import Configuration, Member
from swarmtui.raft.effects import Role
from swarmtui.stretched_clock import NodeClock
from swarmtui.wire.key_calls import QUORUM_NODES_MAX, Attest, GetKeys, KeyRows
from swarmtui.wire.node_calls import Consistency, GetKey
from swarmtui.wire.rpc import CallRejected
from tests.node.sole_leader import UNWIRED, fresh_member

THREE = Configuration(tuple(Member(id, f"n{id}", f"127.0.0.1:{n}") for n, id in enumerate(("a", "b.1", "c"), 1)))


def answers(manager: object) -> Answers:
    nothing = cast(Any, None)
    entry = NodeEntry(id="a", name="n1", role=NodeRole.MANAGER, address="127.0.0.1:1")
    return Answers(entry, 0.5, 1.0, nothing, nothing, nothing, nothing, nothing, nothing, cast(Any, manager))


@pytest.fixture
async def follower():
    consensus = fresh_member(THREE)
    consensus._wiring = UNWIRED
    return consensus


async def test_a_quorum_read_returns_rows_and_an_attestation_without_contacting_peers(follower):
    follower.store.apply(1, 1, encode_transactions([encode(Transaction((Put("color", b"red"),)))], 1.0))
    asked = answers(SimpleNamespace(consensus=follower))(GetKeys(("color", "shape"), asked=("a", "b")), None)
    rows = await asked
    assert isinstance(rows, KeyRows)
    assert (rows.index, rows.attestation) == (1, Attestation("a", 1, leader="", commit=0, quorum=()))
    assert [row and row.value for row in rows.rows] == [b"red", None]
    assert not follower.core.effect_count


async def test_rows_are_truncated_to_the_size_limit_of_an_answer(follower, monkeypatch):
    puts = [encode(Transaction((Put(key, bytes(10)),))) for key in "abc"]
    follower.store.apply(1, 1, encode_transactions(puts, 1.0))
    ask = answers(SimpleNamespace(consensus=follower))
    for room, given in ((100, "axbc"), (30, "axbc"), (29, "axb"), (20, "axb"), (19, "ax"), (1, "a")):
        monkeypatch.setattr("swarmtui.node.answers.KEYS_BYTES_MAX", room)
        rows = await ask(GetKeys(tuple("axbc"), asked=("a", "b")), None)
        assert [row and row.id for row in rows.rows] == [None if key == "x" else key for key in given]
        assert rows.refused == ""


async def test_an_attestation_maps_node_ids_to_member_ids(follower, monkeypatch):
    monkeypatch.setattr(follower.core, "quorum_among", lambda asked: tuple(asked))
    assert (await answers(SimpleNamespace(consensus=follower))(Attest(("a", "b")), None)).quorum == ("a", "b.1")


async def test_a_quorum_read_is_refused_on_a_worker_or_with_too_many_nodes(follower):
    for call in (Attest(("a",)), GetKeys(("k",), asked=("a",))):
        with pytest.raises(CallRejected, match="worker"):
            await answers(None)(call, None)
    crowd = tuple(map(str, range(QUORUM_NODES_MAX + 1)))
    for call in (Attest(crowd), GetKeys(("k",), asked=crowd)):
        with pytest.raises(CallRejected) as refused:
            await answers(SimpleNamespace(consensus=follower))(call, None)
        assert refused.value.rule == "too-many"


@pytest.mark.parametrize(("role", "reachable"), [(Role.LEADER, ["a"]), (Role.FOLLOWER, ["a", "b.1", "c"])])
def test_a_leader_counts_reachable_voters_by_raft_and_a_follower_by_its_connections(role, reachable):
    status = SimpleNamespace(role=role, heard=("a",), holds_quorum=False, configuration=THREE)
    asked = answers(SimpleNamespace(consensus=SimpleNamespace(status=lambda: status)))
    asked.peers = cast(Any, SimpleNamespace(peers_heard_within=lambda seconds: ["b.1", "c"]))
    assert asked.reachable() == reachable


async def test_with_stopped_timers_a_view_is_answered_as_stale_and_a_linearizable_read_stays_pending(
    follower, autojump_clock, monkeypatch
):
    clock = NodeClock()
    clock.stretch(Stretch(100, 100, is_stopped=True), 0.5)
    for module in ("answers", "replication.reads"):
        monkeypatch.setattr(f"swarmtui.node.{module}.NODE_CLOCK", clock)
    ask = answers(SimpleNamespace(consensus=follower))
    with trio.fail_after(2):
        assert (await ask(GetKey("color", Consistency.VIEW), None)).stale
    with pytest.raises(trio.TooSlowError), trio.fail_after(600):
        await ask(GetKey("color", Consistency.LINEARIZABLE), None)
