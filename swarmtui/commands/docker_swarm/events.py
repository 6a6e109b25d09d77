"""`events` on a Docker swarm. New events are found by polling. Past events come from Docker and omit tasks."""

import math
from collections.abc import Callable

import attrs
import trio

from swarmtui.commands.cluster.query.event_lines import EVENT_FILTER, event_filter, event_line
from swarmtui.commands.cluster.query.filters import has_filter
from swarmtui.commands.cluster.query.time_span import requested_span
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import WrongUsage
from swarmtui.commands.framework.output import Document, Note
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.poller import PollResult, PollState, SwarmPoller
from swarmtui.objects.events import EVENT_KINDS, Event
from swarmtui.objects.quantities import SECOND_NS


async def show(context: Context, arguments: Arguments) -> None:
    is_wanted = event_filter(arguments)
    now = context.wall()
    if has_filter(arguments.repeated(EVENT_FILTER), "node"):
        raise WrongUsage("the events of a Docker swarm do not come from single nodes; filter by text=NODE instead")
    span = requested_span(arguments, now)
    end = math.inf if span.until is None else span.until
    if arguments.get_flag("no_follow"):
        end = min(now, end)

    def show_event(event: Event) -> None:
        if is_wanted(event) and event.time in span:
            context.out.show(
                Document({**attrs.asdict(event), "term": None, "index": None}, event_line(event, context.wall()))
            )

    if span.since is not None or end < math.inf:
        context.out.show(Note("Docker keeps only recent events, and none of tasks"))
        for number, event in enumerate(await context.swarm.past_events(span.since or 1.0, min(now, end)), 1):
            if event.get("Type") in EVENT_KINDS:
                show_event(_convert_event(JsonFields(event), context.swarm.context, number))
    if end > now:
        with trio.move_on_after(end - now):
            await _follow_events(context, show_event)


async def _follow_events(context: Context, show_event: Callable[[Event], None]) -> None:
    connection: tuple[PollState, str] | None = None

    def report(update: PollResult) -> None:
        nonlocal connection
        if (update.state, update.context) != connection:
            connection = update.state, update.context
            context.out.show(Note(update.reason or f"polling {context.swarm.context}; brief states may be missed"))
        for event in update.events:
            show_event(event)

    await SwarmPoller(context.swarm).run(report)


def _convert_event(event: JsonFields, source: str, number: int) -> Event:
    """Convert a Docker event to ours, with a text such as `service web updated: replicas 2 -> 5`."""
    kind = event.text("Type")
    actor = event["Actor"]
    attributes = actor["Attributes"]
    keys = sorted(key.removesuffix(".new") for key in attributes.json if key.endswith(".new"))
    changes = ", ".join(
        f"{key} {attributes.text(f'{key}.old') or 'none'} -> {attributes.text(f'{key}.new')}" for key in keys
    )
    name = attributes.text("name") or actor.text("ID")
    text = f"{kind} {name} {event.text('Action')}d"
    if changes:
        text += f": {changes}"
    return Event(
        event.get("timeNano", 0) / SECOND_NS, source, number, kind, text, object=actor.text("ID"), data=attributes.json
    )
