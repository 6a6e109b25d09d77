"""`events`: streams the events of all nodes, one per line."""

import attrs

from swarmtui.commands.cluster.query.event_lines import EVENT_FILTER, event_filter, event_line
from swarmtui.commands.cluster.query.time_span import SINCE, UNTIL, requested_span
from swarmtui.commands.framework.command import Arguments, Command, flag
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Document
from swarmtui.objects.events import EVENT_KINDS
lazy from swarmtui.commands.docker_swarm import events


async def run_events(context: Context, arguments: Arguments) -> None:
    is_wanted = event_filter(arguments)
    follow = not arguments.get_flag("no_follow")
    span = requested_span(arguments, context.wall())
    has_end = span.until is not None or not follow  # as in Docker, a bounded query starts at the oldest event
    oldest = 0.0 if span.since is None and has_end else span.since
    async for event in context.cluster.events(since=oldest, until=span.until, follow=follow):
        if is_wanted(event):
            context.out.show(Document(attrs.asdict(event), event_line(event, context.wall())))


async def run_docker_events(context: Context, arguments: Arguments) -> None:
    await events.show(context, arguments)


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("events",),
        summary="Stream events from the cluster",
        detail=f"Filters: kind ({', '.join(EVENT_KINDS)}), node, object, text. A task's start or exit is reported "
        "twice: immediately by its node, and by the leader (recorded as …) once it is committed. If either "
        "node fails, the other's event remains.",
        parameters=(SINCE, UNTIL, flag("--no-follow", "Show past events and exit"), EVENT_FILTER),
        run=run_events,
        on_docker=run_docker_events,
        examples=("events --filter kind=election", "events --since 5m --no-follow", "events --since 5m --until 2m"),
    ),
)
