"""Counts the TCP connections that were seen between containers."""

from __future__ import annotations

import attrs
import trio

from swarmtui.host.network.between_containers.peers import Sender
from swarmtui.objects.traffic import Place, TrafficRule

CONNECTIONS_MAX = 100_000  # counting stops here


@attrs.frozen
class _Seen:
    one: Place
    other: Place
    at: float  # on trio's clock


class SeenConnections:
    def __init__(self) -> None:
        self._seen: dict[frozenset[tuple[str, int]], _Seen] = {}  # by both addresses, so that each counts once

    def add(self, sender: Sender, local: tuple[str, int], remote: tuple[str, int]) -> None:
        if sender.place is not None and remote[0] in sender.peers and len(self._seen) < CONNECTIONS_MAX:
            self._seen[frozenset((local, remote))] = _Seen(sender.place, sender.peers[remote[0]], trio.current_time())

    def count(self, rule: TrafficRule, since: float) -> int:
        """Return how many connections across the rule were seen after `since`."""
        return sum(seen.at >= since and rule.separates(seen.one, seen.other) for seen in self._seen.values())

    def clear(self) -> None:
        self._seen.clear()
