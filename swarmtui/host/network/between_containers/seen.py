"""Counts the TCP connections that were seen between containers."""

from __future__ import annotations

import math

import trio
from msgspec import Struct

from swarmtui.host.network.between_containers.peers import Sender
from swarmtui.objects.traffic import TaskPlace, TrafficRule

CONNECTIONS_MAX = 100_000  # counting stops here


class Count(Struct, frozen=True):
    connections: int = 0
    idle: int = 0  # those among them that had nothing to send


class _Seen(Struct, frozen=True):
    one: TaskPlace
    other: TaskPlace
    at: float  # on trio's clock
    active_at: float  # when it was last seen to have something to send


class SeenConnections:
    def __init__(self) -> None:
        self._seen: dict[frozenset[tuple[str, int]], _Seen] = {}  # by both addresses, so that each counts once

    def add(self, sender: Sender, local: tuple[str, int], remote: tuple[str, int], is_active: bool = True) -> None:
        if sender.place is not None and remote[0] in sender.peers and len(self._seen) < CONNECTIONS_MAX:
            key, now = frozenset((local, remote)), trio.current_time()
            active_at = now if is_active else self._seen[key].active_at if key in self._seen else -math.inf
            self._seen[key] = _Seen(sender.place, sender.peers[remote[0]], now, active_at)

    def count(self, rule: TrafficRule, since: float) -> Count:
        """Count the connections across the rule that were seen after `since`."""
        connections = [seen for seen in self._seen.values() if seen.at > since and rule.separates(seen.one, seen.other)]
        return Count(len(connections), sum(seen.active_at <= since for seen in connections))

    def clear(self) -> None:
        self._seen.clear()
