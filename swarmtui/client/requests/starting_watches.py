"""Keeps a client's writes and linearizable reads from overtaking the watches that it has created before them.

`watch()` cannot wait for the cluster, so its stream starts a moment later. They wait for that. If it takes too long,
the watch instead starts after the highest log index that the client has seen. No later write can have that index, and
every later linearizable read includes it.
"""

from collections.abc import Callable

import trio
from msgspec import Struct, field

from swarmtui.client.routing.connections import NodeConnections
from swarmtui.client.routing.leader_search import survey_managers
from swarmtui.client.routing.links import CONNECT_WAIT_S

START_WAIT_S = 1.0  # from the call of `watch()`; short, because the renewals of locks wait too


class WatchStart(Struct, eq=False):
    """A watch that has no starting point yet. `start_after` gives it one."""

    start_after: Callable[[int], None]
    deadline: float
    done: trio.Event = field(default_factory=trio.Event)


class StartingWatches:
    """The watches of one client that its writes and linearizable reads wait for."""

    def __init__(self, connections: NodeConnections) -> None:
        self.pending: list[WatchStart] = []
        self._connections = connections

    def add(self, start_after: Callable[[int], None]) -> WatchStart:
        start = WatchStart(start_after, trio.current_time() + START_WAIT_S)
        self.pending.append(start)
        return start

    def finish(self, start: WatchStart) -> None:
        """Stop waiting for a watch, because it has a starting point or has ended."""
        if not start.done.is_set():
            self.pending.remove(start)
            start.done.set()

    async def settle(self, timeout_s: float) -> None:
        """Return once each pending watch has a starting point. Raises NoQuorum or NoHost."""
        if not self._connections.index_seen:
            await self._fetch_first_index(timeout_s)
        for start in list(self.pending):
            with trio.move_on_at(start.deadline):
                await start.done.wait()
            if not start.done.is_set():
                start.start_after(self._connections.index_seen)
                self.finish(start)

    async def _fetch_first_index(self, timeout_s: float) -> None:
        """Wait for a first connection as long as the write would, and ask the managers where their logs end."""
        connections = self._connections
        with trio.move_on_after(timeout_s):
            await connections.reach_any(timeout_s)
            await survey_managers(connections, CONNECT_WAIT_S)
        if not connections.index_seen:
            raise connections.unreachable_error(len(connections.manifest.managers))
