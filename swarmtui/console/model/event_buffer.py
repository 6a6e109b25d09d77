"""Keeps a bounded list of recent events."""

from collections import Counter, deque
from collections.abc import Iterable, Reversible
from itertools import islice
from operator import attrgetter

from swarmtui.console.model.row_filter import row_filter
from swarmtui.explain.event_fields import brief_text
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import EventName, RaftNote, event_name, is_derived, recorded_state, reported_state
from swarmtui.util.screen_text import one_line

EVENTS_MAX = 5000
MERGED_EVENTS_MAX = 500  # the number of recent events that are searched for repetitions

REORDERED_EVENTS_MAX = 200  # a late event is moved ahead of at most this many others


class EventBuffer:
    """The last EVENTS_MAX events of all nodes, in approximate time order."""

    def __init__(self) -> None:
        self.events: deque[Event] = deque(maxlen=EVENTS_MAX)
        self.count = 0  # the number of events ever added, including those that were dropped

    def add(self, event: Event) -> None:
        self.count += 1
        events = self.events
        # Each node has its own connection, so an event can arrive slightly late. Insert it at its position in time.
        if events and event.time < events[-1].time:
            position = len(events)
            while position and events[position - 1].time > event.time and len(events) - position < REORDERED_EVENTS_MAX:
                position -= 1
            if len(events) == events.maxlen:
                events.popleft()
                position = max(0, position - 1)
            events.insert(position, event)
        else:
            events.append(event)


def event_text(event: Event) -> str:
    """Return an event's text without the leading node and kind, which have their own columns."""
    if is_derived(event):  # a Docker swarm event: do not shorten its error text
        return one_line(event.text.removeprefix(f"{event.kind} "))
    return one_line(brief_text(event).removeprefix(f"{event.node} ").removeprefix(f"{event.kind} "))


def event_columns(event: Event) -> tuple[str, ...]:
    return event.node, event.kind, event_text(event)


def filter_events(events: Iterable[Event], words: str, limit: int) -> list[Event]:
    """Return the last `limit` events that match the filter, oldest first."""
    return row_filter(words).select(events, event_columns)[-limit:]


def merge_repeats(events: Reversible[Event], limit: int) -> tuple[list[Event], dict[int, int]]:
    """Return the last `limit` distinct events, oldest first, and the repeat count of each by its `id()`.

    Only a task's latest state change is kept, and granted pre-votes are dropped.
    """
    by_subject: dict[tuple[object, ...], Event] = {}
    counts: Counter[int] = Counter()
    fault_count = 0  # events are never merged across a fault
    for event in islice(reversed(events), MERGED_EVENTS_MAX):
        if event.kind == EventKind.FAULT:
            fault_count += 1
        if event_name(event) == EventName.PRE_VOTE_GRANTED:
            continue
        subject = fault_count, *_merge_key(event)
        if subject not in by_subject and len(by_subject) == limit:
            break
        newest = by_subject.setdefault(subject, event)
        if not _is_task_step(event):
            counts[id(newest)] += 1
        elif (state := reported_state(event)) and recorded_state(newest) == state:
            by_subject[subject] = event  # show the agent's own event, not the leader's record of the same state
    return sorted(by_subject.values(), key=attrgetter("time"), reverse=True)[::-1], counts


def _is_task_step(event: Event) -> bool:
    """Whether the event reports a task's new state, as seen by its agent or as recorded by the leader."""
    return event.kind == EventKind.TASK and bool(reported_state(event) or recorded_state(event))


def _merge_key(event: Event) -> tuple[object, ...]:
    """Return a value that is equal for the events that count as repeats of each other."""
    if _is_task_step(event):
        return (event.object,)
    if event.kind == EventKind.ELECTION and (note := RaftNote.from_event(event)):
        # Ignore the text, which contains varying durations.
        operands = [str(value) for key, value in (note.operands or {}).items() if not key.endswith("_ms")]
        return event.node, event.term, note.what, note.to, note.by, note.rule, *operands
    return event.node, event.text
