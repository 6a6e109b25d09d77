"""Tracks managers that are unresponsive or cut off from the quorum.

A suspect is tried last, so that one failed manager delays one request rather than every request. A background task
polls it until it recovers.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable

import trio

from swarmtui.client.errors import ClientError, NotReached
from swarmtui.wire.calls import Answer, Call
from swarmtui.wire.node_calls import GetStatus, NodeReport

POLL_INTERVAL_S = 0.5  # the first delay between polls of a suspect
POLL_INTERVAL_MAX_S = 4.0  # the delay doubles up to this
POLL_TIMEOUT_S = 10.0  # for one poll; a paused process answers as soon as it is resumed


def reaches_quorum(report: NodeReport) -> bool:
    """Whether the manager is a leader with a quorum, or a follower that has a leader and can reach a majority."""
    return report.holds_quorum or (bool(report.leader_id) and len(report.heard) > len(report.voters) // 2)


class Suspects:
    """The names of the suspect managers. `ask(name, call, timeout_s)` calls one node and raises ClientError."""

    def __init__(self, nursery: trio.Nursery, ask: Callable[[str, Call, float], Awaitable[Answer]]) -> None:
        self._nursery = nursery
        self._ask = ask
        self._names: set[str] = set()

    def __contains__(self, name: str) -> bool:
        return name in self._names

    def add(self, name: str) -> None:
        """Add a manager that is not a suspect yet, and start polling it."""
        self._names.add(name)
        self._nursery.start_soon(self._poll, name)

    async def _poll(self, name: str) -> None:
        """Poll a suspect until it no longer delays requests, then remove it."""
        pause_s = POLL_INTERVAL_S
        while not await self._has_recovered(name):
            await trio.sleep(pause_s)
            pause_s = min(POLL_INTERVAL_MAX_S, 2 * pause_s)
        self._names.discard(name)

    async def _has_recovered(self, name: str) -> bool:
        try:
            report = await self._ask(name, GetStatus(), POLL_TIMEOUT_S)
        except NotReached as error:
            return error.refused  # a dead node refuses immediately, which delays no request
        except ClientError:
            return True  # the node has left the cluster
        return not isinstance(report, NodeReport) or not report.raft_role or reaches_quorum(report)
