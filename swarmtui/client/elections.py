"""Retries a linearizable read during an election, for operations that cannot use a stale result instead."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import TypeVar

import trio

from swarmtui.client.errors import NoLeader, NoQuorum
from swarmtui.wire.node_calls import Consistency

ELECTION_TIMEOUT_S = 20.0  # about as long as Docker waits for a leader
QUORUM_TIMEOUT_S = 2.0  # a busy manager can look unreachable for a moment
RETRY_S = 0.1

T = TypeVar("T")


async def read_consistent(read: Callable[..., Awaitable[T]], *names: str, **filters: str) -> T:
    """Call `read` linearizably, waiting out an election. Raises NoQuorum or NoLeader after a timeout."""
    began = trio.current_time()
    while True:
        try:
            return await read(*names, consistency=Consistency.LINEARIZABLE, **filters)
        except NoQuorum:
            if trio.current_time() > began + QUORUM_TIMEOUT_S:
                raise
        except NoLeader:  # replace its message, which advises a stale read that these callers do not offer
            if trio.current_time() > began + ELECTION_TIMEOUT_S:
                raise NoLeader("the swarm does not have a leader; see: swarmtui status") from None
        await trio.sleep(RETRY_S)
