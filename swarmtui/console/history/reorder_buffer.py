"""Orders observations by the time they happened.

Each node has its own connection, so a vote can arrive before the candidacy that caused it. That is invisible in the
live view but confusing when stepping through events.
"""

import heapq
from collections.abc import Hashable, Iterator
from itertools import count

from swarmtui.console.model.observations import (
    EventSeen,
    HostSeen,
    MarkSeen,
    NodeLinked,
    NodeLost,
    Observation,
    OpeningSeen,
)
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import FaultAction, HostFault, is_derived
from swarmtui.wire.host_calls import HostReport

LATE_MAX_S = 1.0  # an observation that arrives later than this is ordered by its arrival time

TimedObservation = tuple[float, Observation]


class ReorderBuffer:
    """A reorder buffer that holds each observation until no earlier one can still arrive."""

    def __init__(self) -> None:
        self._waiting: list[tuple[float, int, Observation]] = []
        self._arrival_numbers = count()
        self._opened_at = 0.0  # when the recording's initial state ended
        self._faults: dict[int, float] | None = None  # the start of each fault in the host's last report, by ID
        self._fault_events: dict[int, Event] = {}  # the latest event of each fault, while it is recent
        # A stream's next observation must not be placed before this time.
        self._earliest_time_by_stream: dict[Hashable, float] = {}

    def add(self, observation: Observation, now: float) -> None:
        happened = now
        match observation:
            case MarkSeen(_, mark):
                happened = mark.time
            case EventSeen(event) if not is_derived(event):  # Docker events keep their arrival order
                happened = event.time
                if fault := HostFault.from_event(event):
                    self._fault_events[fault.id] = event
            case HostSeen(report) if report is not None:
                happened = self._time_of_report(report, now)
            case OpeningSeen():
                self._opened_at = now
        # If an observation was in flight when recording began, order it after the initial state so that it is not lost.
        was_in_flight = happened <= self._opened_at <= now
        if was_in_flight or not 0 <= now - happened <= LATE_MAX_S:
            happened = now
        # Never move an observation before an older one of its stream, which would then undo it.
        stream = _stream_of(observation)
        happened = max(happened, min(now, self._earliest_time_by_stream.get(stream, 0.0)))
        if happened == now or not isinstance(observation, EventSeen):
            self._earliest_time_by_stream[stream] = happened
        heapq.heappush(self._waiting, (happened, next(self._arrival_numbers), observation))

    def _time_of_report(self, report: HostReport, now: float) -> float:
        """Return the time of the last change of faults that this report is the first to show, or else `now`."""
        before = self._faults
        self._faults = {fault.id: fault.since for fault in report.faults}
        if before is None:  # the first report is part of the initial state, and shows no change
            return now
        times = []
        for fault_id in before.keys() ^ self._faults.keys():
            event = self._fault_events.get(fault_id)
            fault = HostFault.from_event(event) if event else None
            action = fault.action if fault else None
            if fault_id in self._faults:
                times.append(event.time if event and action == FaultAction.BEGIN else self._faults[fault_id])
            else:
                times.append(event.time if event and action == FaultAction.END else now)
        self._fault_events = {id: event for id, event in self._fault_events.items() if now - event.time <= LATE_MAX_S}
        return max(times, default=now)

    def pop_ready(self, now: float) -> Iterator[TimedObservation]:
        """Remove and yield the observations that are older than LATE_MAX_S, oldest first."""
        while self._waiting and self._waiting[0][0] < now - LATE_MAX_S:
            happened, _, observation = heapq.heappop(self._waiting)
            yield happened, observation


def _stream_of(observation: Observation) -> Hashable:
    """Return a key that is shared by the observations that arrive in the order in which they happened."""
    match observation:
        case MarkSeen(node) | NodeLinked(node) | NodeLost(node):
            return MarkSeen, node
        case EventSeen(event):
            is_from_host = event.kind == EventKind.HOST or HostFault.from_event(event) is not None
            return EventSeen, "" if is_from_host else event.node
    return type(observation).__name__
