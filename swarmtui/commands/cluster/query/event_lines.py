"""Filters and formats events."""

from collections.abc import Callable

from swarmtui.commands.cluster.query.filters import Match, apply_filters, parse_filter
from swarmtui.commands.framework.command import Arguments, option
from swarmtui.commands.framework.docker_text import one_line
from swarmtui.commands.framework.errors import WrongUsage
from swarmtui.objects.events import EVENT_KINDS, Event
from swarmtui.parsing.tables import typo_hint
from swarmtui.util.durations import clock_text

FILTERS: dict[str, Match[Event]] = {
    "kind": lambda event, value: event.kind == value,
    "type": lambda event, value: event.kind == value,  # Docker calls an event's kind its type
    "node": lambda event, value: event.node == value,
    "object": lambda event, value: event.object == value or event.object.startswith(f"{value}."),
    "text": lambda event, value: value.lower() in event.text.lower(),
}
EVENT_FILTER = option("-f --filter", "Only KEY=VALUE", metavar="FILTER", repeated=True, reader=parse_filter)


def event_filter(arguments: Arguments) -> Callable[[Event], bool]:
    """Return the predicate for --filter. Raises WrongUsage."""
    filters = arguments.repeated(EVENT_FILTER)
    for key, value in filters:
        if key in ("kind", "type") and value not in EVENT_KINDS:
            raise WrongUsage(f"invalid filter {key}={value}; {typo_hint(value, EVENT_KINDS)}")
    apply_filters((), filters, FILTERS)  # reject unknown keys now, not at the first event
    return lambda event: bool(apply_filters((event,), filters, FILTERS))


def event_line(event: Event, now: float) -> str:
    """Format an event as `12:01:07.412 n1  election  won term 7 …`."""
    moment = clock_text(event.time, now, milliseconds=True)
    return f"{moment} {event.node:<5} {event.kind:<8} {one_line(event.text)}"
