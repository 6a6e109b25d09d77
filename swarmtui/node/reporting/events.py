"""A node's ring buffer of events.

Events are numbered consecutively per node, so a reader that falls behind can tell how many it missed.
"""

import time
from collections import deque
from collections.abc import Callable, Collection
from itertools import islice

import attrs

from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import EventData

RING_EVENTS = 2_000
READER_EVENTS_MAX = 1_000


@attrs.frozen
class _LazyEvent:
    """An event whose text is not formatted yet, because most events are never read."""

    time: float
    seq: int
    kind: EventKind
    text: object
    term: int
    index: int
    object: str
    data: EventData | None

    def event(self, node: str) -> Event:
        data = self.data.as_dict() if self.data else {}
        return Event(
            self.time, node, self.seq, str(self.kind), str(self.text), self.term, self.index, self.object, data
        )


class Events:
    """The most recent events of one node."""

    def __init__(self, node: str) -> None:
        self._node = node
        self._ring: deque[_LazyEvent] = deque(maxlen=RING_EVENTS)
        self._listeners: set[Callable[[], None]] = set()
        self._seq = 0

    @property
    def seq(self) -> int:
        """The sequence number of the newest event, or 0 before the first."""
        return self._seq

    def emit(
        self,
        kind: EventKind,
        text: object,
        *,
        term: int = 0,
        index: int = 0,
        object: str = "",  # noqa: A002 - the field's public name
        data: EventData | None = None,
    ) -> None:
        """Record an event. Never blocks or fails, because the Raft driver calls it.

        `text` and `data` are converted only when the event is read, so they must not be changed afterwards.
        """
        self._seq += 1
        self._ring.append(_LazyEvent(time.time(), self._seq, kind, text, term, index, object, data))
        for callback in self._listeners:
            callback()

    def after(self, seq: int, limit: int = READER_EVENTS_MAX) -> list[Event]:
        """Return up to `limit` buffered events that follow `seq`, oldest first."""
        if seq >= self._seq or not self._ring:
            return []
        skip = max(0, seq + 1 - self._ring[0].seq)
        return [self._ring[position].event(self._node) for position in range(skip, min(len(self._ring), skip + limit))]

    def first_seq_of_kinds(self, kinds: Collection[EventKind], after: int) -> int:
        """Return the sequence number of the first event of these kinds that follows `after`, or 0."""
        newer = islice(reversed(self._ring), self._seq - after)
        return min((event.seq for event in newer if event.kind in kinds), default=0)

    def listen(self, callback: Callable[[], None]) -> None:
        self._listeners.add(callback)

    def unlisten(self, callback: Callable[[], None]) -> None:
        self._listeners.discard(callback)
