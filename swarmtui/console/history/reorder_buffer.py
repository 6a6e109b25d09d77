"""Orders observations by the time they happened.

Each node has its own connection, so a vote can arrive before the candidacy that caused it. That is invisible in the
live view but confusing when stepping through events.
"""

from __future__ import annotations

import heapq
from collections.abc import Iterator
from itertools import count

from swarmtui.console.model.observations import EventSeen, HostSeen, MarkSeen, Observation, OpeningSeen

LATE_MAX_S = 1.0  # an observation that arrives later than this is ordered by its arrival time

TimedObservation = tuple[float, Observation]


class ReorderBuffer:
    """A reorder buffer that holds each observation until no earlier one can still arrive."""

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
            case EventSeen(event) if not event.data.get("derived"):  # Docker events keep their arrival order
                happened = event.time
                if event.kind == "fault":
                    self._fault_at = event.time
            case HostSeen(report) if report is not None and report.faults != self._faults:
                happened, self._faults = self._fault_at, report.faults  # the fault event triggered this report
            case OpeningSeen():
                self._opened_at = now
        # If an observation was in flight when recording began, order it after the initial state so that it is not lost.
        was_on_its_way = happened <= self._opened_at <= now
        if was_on_its_way or not 0 <= now - happened <= LATE_MAX_S:
            happened = now
        heapq.heappush(self._waiting, (happened, next(self._numbers), observation))

    def pop_ready(self, now: float) -> Iterator[TimedObservation]:
        """Remove and yield the observations that are older than LATE_MAX_S, oldest first."""
        while self._waiting and self._waiting[0][0] < now - LATE_MAX_S:
            happened, _, observation = heapq.heappop(self._waiting)
            yield happened, observation
