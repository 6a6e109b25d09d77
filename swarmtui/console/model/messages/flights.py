"""Pairs the reports of sent and received messages. A message has arrived only once its receiver has said so.

Each manager has its own stream, so either report can come first.
"""

import attrs

from swarmtui.console.model.exchange import Arrow, Delivery
from swarmtui.wire.message_calls import MessageReport

LATE_S = 0.6  # how long after its delay a message counts as travelling, because its receiver reports in batches
VISIBLE_DELAY_S = 0.05  # a faster message cannot be seen to move
NEARLY_THERE = 0.9  # how far an arrow gets without its receiver's report
UNPAIRED_MAX = 1000


@attrs.define(eq=False)
class Flight:
    """One message, as its `source` has reported it."""

    source: str
    target: str
    report: MessageReport
    has_arrived: bool = False

    @property
    def sent_at(self) -> float:
        return self.report.time

    @property
    def overdue_at(self) -> float:
        return self.report.time + self.report.delay_s + LATE_S

    @property
    def is_slow(self) -> bool:
        return self.report.delay_s >= VISIBLE_DELAY_S

    @property
    def is_awaited(self) -> bool:
        return not (self.has_arrived or self.report.is_dropped)

    def is_travelling(self, now: float) -> bool:
        return self.is_awaited and now < self.overdue_at

    def arrow(self, now: float) -> Arrow:
        if self.report.is_dropped:
            return Arrow(self.source, self.target, Delivery.LOST)
        if self.has_arrived:
            return Arrow(self.source, self.target)
        if not self.is_travelling(now):
            return Arrow(self.source, self.target, Delivery.UNKNOWN)
        share = (now - self.sent_at) / self.report.delay_s if self.is_slow else 1.0
        return Arrow(self.source, self.target, progress=NEARLY_THERE * min(1.0, max(0.0, share)))


class Pairing:
    """The reports that lack their other half, by the message's source and serial number."""

    def __init__(self) -> None:
        self._awaited: dict[tuple[str, int], Flight] = {}
        self._early_arrivals: dict[tuple[str, int], None] = {}

    def add_sent(self, source: str, target: str, report: MessageReport) -> Flight:
        key = source, report.serial
        flight = Flight(source, target, report, has_arrived=key in self._early_arrivals)
        self._early_arrivals.pop(key, None)
        if flight.is_awaited:
            _put_bounded(self._awaited, key, flight)
        return flight

    def add_arrival(self, source: str, serial: int) -> None:
        if flight := self._awaited.pop((source, serial), None):
            flight.has_arrived = True
        elif serial:
            _put_bounded(self._early_arrivals, (source, serial), None)

    def forget(self, flight: Flight) -> None:
        """Stop waiting for a message that is no longer drawn."""
        self._awaited.pop((flight.source, flight.report.serial), None)


def _put_bounded[T](unpaired: dict[tuple[str, int], T], key: tuple[str, int], value: T) -> None:
    unpaired[key] = value
    if len(unpaired) > UNPAIRED_MAX:
        del unpaired[next(iter(unpaired))]
