"""Counts the TCP connections that were seen between containers."""

import math

import trio
from msgspec import Struct

from swarmtui.host.network.between_containers.peers import Sender
from swarmtui.objects.faults.traffic import TaskPlace, TrafficRule

CONNECTIONS_MAX = 100_000  # counting stops here


class Count(Struct, frozen=True):
    connections: int = 0
    idle: int = 0  # those among them that had nothing to send


class _SeenConnection(Struct, frozen=True):
    sender: TaskPlace
    peer: TaskPlace
    at: float  # on trio's clock
    active_at: float  # when it was last seen to have something to send


class SeenConnections:
    """The connections that containers were seen to have to tasks, and when each was last seen."""

    def __init__(self) -> None:
        # The key holds both addresses, so that a connection counts once even if it is seen from both ends.
        self._seen: dict[frozenset[tuple[str, int]], _SeenConnection] = {}

    def add(self, sender: Sender, local: tuple[str, int], remote: tuple[str, int], is_active: bool = True) -> None:
        """Record one of the sender's connections. `is_active` says whether it has something to send."""
        if sender.place is not None and remote[0] in sender.peers and len(self._seen) < CONNECTIONS_MAX:
            key = frozenset((local, remote))
            now = trio.current_time()
            if is_active:
                active_at = now
            elif key in self._seen:
                active_at = self._seen[key].active_at
            else:
                active_at = -math.inf
            self._seen[key] = _SeenConnection(sender.place, sender.peers[remote[0]], now, active_at)

    def count(self, rule: TrafficRule, since: float) -> Count:
        """Count the connections across the rule that were seen after `since`."""
        recent = (seen for seen in self._seen.values() if seen.at > since)
        connections = [seen for seen in recent if rule.separates(seen.sender, seen.peer)]
        return Count(len(connections), sum(seen.active_at <= since for seen in connections))

    def clear(self) -> None:
        self._seen.clear()
