"""Streaming the state for a backup needs a quorum, unless a stale state is requested."""

from types import SimpleNamespace

import pytest

from swarmtui.node.answers import stream_state
from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.encoding.transactions import encode_transactions
from swarmtui.objects.operations import Put, Transaction
from swarmtui.objects.records import KeyValue
from swarmtui.store import Store
from swarmtui.wire.rpc import CallRejected


class ReadsWithoutQuorum:
    """Fake Reads of a manager that has lost its quorum."""

    async def confirm(self, timeout_s: float) -> str:
        return "1 of 3 managers answer"


@pytest.fixture
def consensus():
    store = Store()
    store.apply(1, 1, encode_transactions([encode(Transaction((Put("color", b"green", None),)))], 1.0))
    return SimpleNamespace(reads=ReadsWithoutQuorum(), store=store)


async def test_the_state_is_refused_without_a_quorum(consensus):
    pieces = stream_state(consensus, 0.1, lambda frozen: None)
    with pytest.raises(CallRejected, match="1 of 3 managers answer"):
        await anext(pieces)


async def test_a_stale_stream_sends_the_local_state(consensus):
    released = []
    pieces = [piece async for piece in stream_state(consensus, 0.1, released.append, stale=True)]
    assert {(piece.index, piece.term) for piece in pieces} == {(1, 1)}
    assert [piece.last for piece in pieces[-2:]] == [False, True]
    restored = Store()
    restored.restore(piece.data for piece in pieces if not piece.last)
    assert restored.get(KeyValue, "color").value == b"green"
    assert len(released) == 1
