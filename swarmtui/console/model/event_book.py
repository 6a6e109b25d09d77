"""Keeps a bounded list of recent events."""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterable, Reversible
from itertools import islice
from typing import TypeVar

from swarmtui.console.model.row_filter import row_filter
from swarmtui.console.model.services import brief
from swarmtui.objects.events import Event
from swarmtui.util.screen_text import one_line

EVENTS_MAX = 5000
FOLDED_MAX = 500  # events that are looked through for repetitions

T = TypeVar("T")


class EventBook:
    """The last EVENTS_MAX events of all nodes, in the order they came."""

    def __init__(self) -> None:
        self.events: deque[Event] = deque(maxlen=EVENTS_MAX)
        self.count = 0

    def add(self, event: Event) -> None:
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


def folded(events: Reversible[Event], limit: int) -> tuple[list[Event], dict[int, int]]:
    """The last `limit` events without recent repetitions, oldest first, and how often each occurred, by its `id`."""
    kept: list[Event] = []
    counts: Counter[int] = Counter()
    newest: dict[tuple[str, str], Event] = {}
    for event in islice(reversed(events), FOLDED_MAX):
        if event.kind == "fault":
            newest.clear()  # what happens again after another fault is news
        # The reasons for a pre-vote differ in their milliseconds, so typed fields say what is the same.
        what = f"{event.data['what']} {event.data.get('to')} {event.term}" if "what" in event.data else event.text
        first = newest.setdefault((event.node, what if event.kind == "election" else event.text), event)
        if first is event:
            if len(kept) == limit:
                break
            kept.append(event)
        counts[id(first)] += 1
    return kept[::-1], counts
