"""Applies the managers' reports of their messages. The live diagram is drawn from the result."""

from collections import deque
from collections.abc import Collection, Mapping
from typing import NamedTuple

from swarmtui.console.model.messages.counts import Counts
from swarmtui.console.model.messages.flights import Flight, Pairing
from swarmtui.console.model.messages.rows import Row, Topics, add_to_rows
from swarmtui.wire.message_calls import MessageKind, MessageReports

ROUTINE_FLIGHTS_MAX = 12  # on each link
FLOOD_MARGIN_S = 0.5  # a flood's first and last messages are in batches that omit nothing
FLOODS_MAX = 20


class Flood(NamedTuple):
    """A time in which some manager had more messages than it reported."""

    start: float
    end: float

    def overlaps(self, start: float, end: float) -> bool:
        return self.start <= end and start <= self.end


class LiveMessages:
    """The messages since the diagram was opened. `routine` has the latest on each link, by (source, target)."""

    def __init__(self, refusal: str = "") -> None:
        self.is_watched = False
        self.refusal = refusal  # why the managers send no reports
        self.rows: list[Row] = []
        self.routine: dict[tuple[str, str], deque[Flight]] = {}
        self.counts = Counts()
        self.floods: deque[Flood] = deque(maxlen=FLOODS_MAX)
        self.changes_until = 0.0  # until then, a frame can differ from the one before it
        self._pairing = Pairing()
        self._topics = Topics()

    def add(
        self, node: str, batch: MessageReports, names: Mapping[str, str], used_key: str, dead: Collection[str]
    ) -> None:
        """Add the reports of the manager `node`. `names` has the nodes' names, by ID."""
        self.is_watched = True
        self.refusal = ""
        for report in batch.reports:
            peer = names.get(report.peer, report.peer)
            if report.is_arrival:
                self._pairing.add_arrival(peer, report.serial)
                self._topics.add_arrival(peer, node, report, used_key)
                self.counts.add_answer(peer, node, report)
            else:
                flight = self._pairing.add_sent(node, peer, report)
                self._add_flight(flight, batch, used_key, is_to_dead_node=report.is_dropped and peer in dead)
        self.counts.add_state(node, batch)
        if batch.omitted:
            self._add_flood(batch.reports[0].time - FLOOD_MARGIN_S, batch.time + FLOOD_MARGIN_S)

    def _add_flight(self, flight: Flight, batch: MessageReports, used_key: str, *, is_to_dead_node: bool) -> None:
        report = flight.report
        topics = self._topics.of_sent(flight.source, flight.target, report, used_key)
        for topic in topics:
            self.counts.add_request(topic, report, batch)
            if not is_to_dead_node:  # these would double the rows of an election
                add_to_rows(self.rows, topic, flight)
        if topics or flight.is_slow:
            self.changes_until = max(self.changes_until, flight.overdue_at)
        if not topics and report.kind in (MessageKind.APPEND, MessageKind.APPEND_REPLY):
            self._add_routine(flight)
        elif report.kind == MessageKind.APPEND_REPLY:  # the next replies may repeat this one, and go unreported
            self.routine.pop((flight.source, flight.target), None)

    def _add_routine(self, flight: Flight) -> None:
        recent = self.routine.setdefault((flight.source, flight.target), deque())
        recent.append(flight)
        if len(recent) > ROUTINE_FLIGHTS_MAX:
            self._pairing.forget(recent.popleft())

    def _add_flood(self, start: float, end: float) -> None:
        if self.floods and self.floods[-1].overlaps(start, end):
            last = self.floods.pop()
            start = min(start, last.start)
            end = max(end, last.end)
        self.floods.append(Flood(start, end))

    def flood_at(self, moment: float) -> Flood | None:
        return next((flood for flood in self.floods if flood.overlaps(moment, moment)), None)

    def may_have_arrived_unreported(self, flight: Flight) -> bool:
        return flight.is_awaited and any(flood.overlaps(flight.sent_at, flight.overdue_at) for flood in self.floods)
