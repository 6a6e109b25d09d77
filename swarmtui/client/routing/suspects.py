"""Tracks managers that are unresponsive or cut off from the quorum.

Whoever met one has gone on with another manager; here it is remembered, so that one trouble costs one delay and not one
with every question. A suspect is asked last. Whether it is back is looked for in the background, and nobody waits for that.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable

import trio

from swarmtui.client.errors import ClientError, NotReached
from swarmtui.wire.calls import Answer, Call
from swarmtui.wire.node_calls import GetStatus, NodeReport

LOOK_S = 0.5  # between two looks whether a suspect is back,
LOOK_MAX_S = 4.0  # which come ever more seldom
PATIENCE_S = 10.0  # with one look: a process that was paused answers when it goes on


def is_in_touch(report: NodeReport) -> bool:
    """This manager leads with a quorum, or follows a leader and hears a majority."""
    return report.holds_quorum or (bool(report.leader_id) and len(report.heard) > len(report.voters) // 2)


class Suspects:
    """By name. `ask` asks one node, for so many seconds, and raises ClientError."""

    def __init__(self, nursery: trio.Nursery, ask: Callable[[str, Call, float], Awaitable[Answer]]) -> None:
        self._nursery = nursery
        self._ask = ask
        self._names: set[str] = set()

    def __contains__(self, name: str) -> bool:
        return name in self._names

    def add(self, name: str) -> None:
        """One that is none yet."""
        self._names.add(name)
        self._nursery.start_soon(self._look_for, name)

    async def _look_for(self, name: str) -> None:
        """Until it is back, or gone for good."""
        pause_s = LOOK_S
        while not await self._is_back(name):
            await trio.sleep(pause_s)
            pause_s = min(LOOK_MAX_S, 2 * pause_s)
        self._names.discard(name)

    async def _is_back(self, name: str) -> bool:
        try:
            report = await self._ask(name, GetStatus(), PATIENCE_S)
        except NotReached as error:
            return error.refused  # whoever is dead says so at once: that keeps nobody waiting
        except ClientError:
            return True  # it has left the cluster
        return not isinstance(report, NodeReport) or not report.raft_role or is_in_touch(report)
