"""Streams the whole store at one index, in chunks, for a backup.

The index is linearizable, so the backup has every write that was acknowledged before the call. The store is frozen,
which is cheap, and then encoded chunk by chunk in a thread. The node keeps working, and a slow reader delays only its
own stream. The frozen state keeps overwritten records alive, so it is released in a background thread at the end.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable

from swarmtui.node.replication.consensus import Consensus
from swarmtui.store import Frozen
from swarmtui.util.threads import run_in_thread
from swarmtui.wire.node_calls import StatePiece
from swarmtui.wire.rpc import CallRejected
from swarmtui.wire.rules import NO_QUORUM


async def stream_state(
    consensus: Consensus, timeout_s: float, release: Callable[[Frozen], None], *, stale: bool = False
) -> AsyncIterator[StatePiece]:
    """Yield the state in pieces. Raises CallRejected if no quorum confirms it, unless `stale` is set."""
    why = "" if stale else await consensus.reads.confirm(timeout_s)
    if why:
        raise CallRejected(NO_QUORUM, f"cannot save the state without confirmation from a quorum: {why}")
    frozen = consensus.store.freeze()
    chunks = frozen.chunks()
    try:
        while (data := await run_in_thread(next, chunks, b"")) != b"":
            yield StatePiece(frozen.index, frozen.term, data)
        yield StatePiece(frozen.index, frozen.term, last=True)
    finally:
        release(frozen)
