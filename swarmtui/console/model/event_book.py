"""Keeps a bounded list of recent events and measures the event rate."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable
from typing import TypeVar

from swarmtui.console.model.row_filter import row_filter
from swarmtui.console.model.services import brief
from swarmtui.objects.events import Event
from swarmtui.util.screen_text import one_line

EVENTS_MAX = 5000
RATE_SECONDS = 5.0

T = TypeVar("T")


class EventBook:
    """The last EVENTS_MAX events of all nodes, in the order they came."""

    def __init__(self) -> None:
        self.events: deque[Event] = deque(maxlen=EVENTS_MAX)
        self.count = 0
        self._arrivals: deque[tuple[int, int]] = deque(maxlen=int(RATE_SECONDS) + 1)  # (second, how many)

    def add(self, event: Event, now: float) -> None:
        self.count += 1
        events = self.events
        # Nodes are heard over different connections: an event that is a little late is put where it belongs.
        if events and event.time < events[-1].time:
            position = len(events)
            while position and events[position - 1].time > event.time and len(events) - position < 200:
                position -= 1
            if len(events) == events.maxlen:
                events.popleft()
                position = max(0, position - 1)
            events.insert(position, event)
        else:
            events.append(event)
        if now - event.time > RATE_SECONDS:
            return  # history, told as we came: nothing that happens now
        second = int(now)
        if self._arrivals and self._arrivals[-1][0] == second:
            self._arrivals[-1] = (second, self._arrivals[-1][1] + 1)
        else:
            self._arrivals.append((second, 1))

    def rate(self, now: float) -> float:
        """Events a second, over the last few whole seconds."""
        newest = int(now)
        return sum(count for second, count in self._arrivals if newest - RATE_SECONDS <= second < newest) / RATE_SECONDS


def seen_text(event: Event) -> str:
    """What the screen says of it beside node and kind, which stand in columns of their own."""
    if event.data.get("derived"):  # from a Docker swarm, whose errors are quoted unchanged
        return one_line(event.text.removeprefix(f"{event.kind} "))
    text = event.text.removeprefix(f"{event.node} ").removeprefix(f"{event.kind} ")
    return one_line(brief(text))


def event_columns(event: Event) -> tuple[str, ...]:
    return event.node, event.kind, seen_text(event)


def matching(events: Iterable[Event], words: str, limit: int) -> list[Event]:
    """The last `limit` events that match the filter, oldest first."""
    return row_filter(words).select(events, event_columns)[-limit:]
