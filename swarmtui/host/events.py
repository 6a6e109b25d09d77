"""Keeps the host's events in a bounded ring buffer. They have the same format as node events."""

from collections import deque
from collections.abc import AsyncIterator, Callable
from time import time as wall_time

from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import EventData
from swarmtui.util.notifier import Notifier

EVENTS_MAX = 5000
HOST_NAME = "host"


class EventRing:
    """A buffer of recent events. `emit` never blocks. A reader that falls behind gets an event of kind "gap"."""

    def __init__(
        self, *, wall: Callable[[], float] = wall_time, on_event: Callable[[Event], None] | None = None
    ) -> None:
        self._wall = wall
        self._on_event = on_event
        self._events: deque[Event] = deque(maxlen=EVENTS_MAX)
        self._last_seq = 0
        self._appended = Notifier()

    def emit(
        self, kind: EventKind, text: str, *, by: str = HOST_NAME, about: str = "", data: EventData | None = None
    ) -> Event:
        """Record an event and wake the readers. `by` is the event's source: HOST_NAME or YOU."""
        self._last_seq += 1
        event = Event(
            self._wall(), by, self._last_seq, str(kind), text, object=about, data=data.as_dict() if data else {}
        )
        self._events.append(event)
        if self._on_event is not None:
            self._on_event(event)
        self._appended.notify()
        return event

    def after(self, seq: int) -> list[Event]:
        """Return the buffered events with a sequence number above `seq`."""
        return [event for event in self._events if event.seq > seq]

    async def read(self, after_seq: int = 0, *, follow: bool = True) -> AsyncIterator[Event]:
        """Yield the events numbered above `after_seq`. With `follow`, keep waiting for new ones.

        Pass 0 for only new events, or -1 for all buffered events. A number above the latest one comes from an earlier
        host process, and is treated like -1.
        """
        reports_gaps = 0 <= after_seq <= self._last_seq
        seen_seq = 0
        if reports_gaps:
            seen_seq = after_seq or self._last_seq
        while True:
            appended = self._appended.upcoming
            first_seq = self._events[0].seq if self._events else self._last_seq + 1
            if reports_gaps and first_seq > seen_seq + 1:
                lost_count = first_seq - seen_seq - 1
                text = "missed 1 host event" if lost_count == 1 else f"missed {lost_count} host events"
                yield Event(self._wall(), HOST_NAME, first_seq - 1, EventKind.GAP.value, text)
            reports_gaps = True
            for event in self.after(seen_seq):
                seen_seq = event.seq
                yield event
            seen_seq = max(seen_seq, first_seq - 1)
            if seen_seq >= self._last_seq:
                if not follow:
                    return
                await appended.wait()
