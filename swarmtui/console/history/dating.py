"""Orders observations by the time they happened.

Each node is heard over a connection of its own, so a vote may arrive before the candidacy that asked for it. Live nobody can
tell; step by step everybody would.
"""

from __future__ import annotations

import heapq
from collections.abc import Iterator
from itertools import count

from swarmtui.console.model.observations import EventSeen, HostSeen, MarkSeen, Observation, OpeningSeen

LATE_MAX_S = 1.0  # what arrives later than this counts from its arrival

Dated = tuple[float, Observation]


class Dating:
    """Holds observations back until no earlier one is to be expected."""

    def __init__(self) -> None:
        self._waiting: list[tuple[float, int, Observation]] = []
        self._numbers = count()
        self._fault_at = 0.0
        self._opened_at = 0.0
        self._faults: object = ()

    def add(self, observation: Observation, now: float) -> None:
        happened = now
        match observation:
            case MarkSeen(_, mark):
                happened = mark.time
            case EventSeen(event) if not event.data.get("derived"):  # those must follow the records that they describe
                happened = event.time
                if event.kind == "fault":
                    self._fault_at = event.time
            case HostSeen(report) if report is not None and report.faults != self._faults:
                happened, self._faults = self._fault_at, report.faults  # it was asked for because of that event
            case OpeningSeen():
                self._opened_at = now
        was_on_its_way = happened <= self._opened_at <= now  # the opening of a recording must not overwrite it
        if was_on_its_way or not 0 <= now - happened <= LATE_MAX_S:
            happened = now
        heapq.heappush(self._waiting, (happened, next(self._numbers), observation))

    def take(self, now: float) -> Iterator[Dated]:
        """Those that have waited long enough."""
        while self._waiting and self._waiting[0][0] < now - LATE_MAX_S:
            happened, _, observation = heapq.heappop(self._waiting)
            yield happened, observation
