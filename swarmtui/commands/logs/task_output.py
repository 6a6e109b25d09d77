"""Shows merged task output for `logs` and `service logs`, with prefixes such as `web.2@n3`.

Output lies with the node that ran the task. Every task's lines are gathered and shown in the order of their times; with
`-f` what comes later is shown as it comes, in order as far as it comes within a moment; tasks that replace others are followed
as they appear.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import AsyncIterator, Callable, Collection, Sequence

import attrs
import trio

from swarmtui.commands.framework.command import Arguments, Context, flag, option
from swarmtui.commands.framework.effects import View
from swarmtui.commands.framework.errors import CommandFailed, TryLater, exit_code_of
from swarmtui.commands.framework.output import Note
from swarmtui.commands.logs.lines import LinePrinter, LogRequest
from swarmtui.commands.logs.merging import Live, Past, Show
from swarmtui.commands.logs.place import Place
from swarmtui.commands.logs.sources import Source, as_sources, sources_of
from swarmtui.commands.options.compose import NO_COLOR
from swarmtui.commands.query.listing_options import NO_RESOLVE
from swarmtui.commands.query.targets import EVERY_KIND, Kind
from swarmtui.commands.query.time_span import SINCE, UNTIL
from swarmtui.commands.query.views import fetch, fetch_view, paused_nodes
from swarmtui.wire.task_calls import OUTPUT_TAIL_MAX, OutputLine, OutputLines, TaskOutput

NEW_TASKS_POLL_S = 0.25
PAST_PATIENCE_S = 2.0  # for what was written before to come from every node; a paused one says nothing
FOLLOWED_PATIENCE_S = 0.5  # the same where it is shown later if it comes later
LATE_S = 0.25  # for a line that was written before --until to arrive
RETRY_S = 0.5  # after the connection to a node has ended

Stream = Callable[[str, TaskOutput], AsyncIterator[OutputLines]]
"""Reads a task's output on the node with this name."""


def parse_tail(text: str) -> int:
    if text == "all":
        return OUTPUT_TAIL_MAX
    if not text.isdecimal():
        raise ValueError(f'invalid number of lines {text!r}: expected "all" or a whole number')
    return min(int(text), OUTPUT_TAIL_MAX)


LOG_OPTIONS = (
    flag("-f --follow", "Follow the output, including that of replacement tasks"),
    SINCE,
    UNTIL,
    option(
        "-n --tail",
        "Number of lines to show from the end of each task's log",
        metavar="N",
        default="all",
        reader=parse_tail,
    ),
    flag("-t --timestamps", "Show timestamps"),
    flag("--raw --no-log-prefix", "Do not prefix lines with the task name", name="raw"),
    NO_COLOR,
    flag("--no-trunc", "Include the full task ID in the prefix"),
    flag("--no-task-ids", "Never include task IDs in the prefix"),
    NO_RESOLVE,
)
LOG_FOREIGN = {
    "--details": "there are no log driver details; use --no-trunc for task IDs, or --format json for all fields",
}


async def show_logs(
    context: Context,
    arguments: Arguments,
    words: Sequence[str],
    kinds: Collection[Kind] = EVERY_KIND,
    *,
    as_docker: bool = False,
) -> None:
    """Shows the output of these targets since the last start of the cluster, once or following it. `as_docker`: all that there is,
    and what was written to standard error on standard error."""
    wanted = LogRequest.of(arguments, context.wall(), as_docker)
    lines = LinePrinter(context, wanted)
    is_all = as_docker or arguments.flag("all") or wanted.span.since is not None
    started_at = 0.0 if is_all else await _started_at(context)

    def find(now: View) -> list[Source]:
        return sources_of(words, now, arguments, kinds, started_at)

    if wanted.follow:
        view = await fetch_view(context, "node", "service", "task")
        await _follow(context, wanted, view, find(view), find, lines)
    elif words:
        await _ask_once(context, wanted, find(await fetch_view(context, "node", "service", "task")), lines.show)
    else:  # no word is to be understood, for which every node would be asked
        tables = await fetch(context, "node", "task")
        await _ask_once(context, wanted, as_sources(tables.tasks, tables.node_names, arguments, started_at), lines.show)
    lines.finish()
    if started_at and wanted.tail and not lines.any:
        context.out.show(Note("no output since the cluster started; for earlier output, use: logs --all"))


async def show_stored_logs(context: Context, arguments: Arguments, stream: Stream, started_at: float) -> None:
    """`logs` for a cluster that is not running, where there is nothing to follow."""
    wanted = attrs.evolve(LogRequest.of(arguments, context.wall(), apart=False), follow=False)
    lines, view = LinePrinter(context, wanted), await fetch_view(context, "node", "service", "task")
    since = 0.0 if arguments.flag("all") or wanted.span.since is not None else started_at
    sources = sources_of(arguments.texts("targets"), view, arguments, since=since)
    await _show_once(context, wanted, sources, lines.show, stream, math.inf)
    lines.finish()


async def _started_at(context: Context) -> float:
    """When the cluster was started last, in seconds since the epoch; 0 if nobody can say, or the clock was put back since."""
    try:
        started_at = (await context.cluster.host.report()).started_at
    except Exception as error:
        if exit_code_of(error) is None:
            raise
        return 0.0
    return started_at if started_at <= context.wall() else 0.0


async def _ask_once(context: Context, wanted: LogRequest, sources: Sequence[Source], show: Show) -> None:
    paused = await paused_nodes(context.cluster)
    skipped = {source.prefix: source.node_name for source in sources if source.task.node_id in paused}
    sources = [source for source in sources if source.task.node_id not in paused]
    await _show_once(context, wanted, sources, show, context.cluster.stream, PAST_PATIENCE_S)
    for prefix, node in skipped.items():
        context.out.show(Note(f"{prefix}: {node} is paused, so its output is not shown"))


async def _show_once(
    context: Context, wanted: LogRequest, sources: Sequence[Source], show: Show, stream: Stream, patience_s: float
) -> None:
    past, notes = Past(show, sources), _Notes(context)

    async def read(source: Source) -> None:
        if wanted.last_before_end:
            last: deque[OutputLine] = deque(maxlen=wanted.tail)
            async for said in _answers(context, notes, wanted, source, stream):
                last.extend(said.lines)
            await past.hold(source, last)
        else:
            async for said in _answers(context, notes, wanted, source, stream):
                await past.hold(source, said.lines)
        past.is_here(source)

    async with trio.open_nursery() as nursery:
        for source in sources:
            nursery.start_soon(read, source)
        for source in await past.show_all(patience_s):
            text = f"{source.node_name} is not responding, so its logs are not shown"
            context.out.show(Note(f"{source.prefix}: {text}"))
        await notes.past_is_over()
        nursery.cancel_scope.cancel()


async def _follow(
    context: Context,
    wanted: LogRequest,
    view: View,
    sources: Sequence[Source],
    find: Callable[[View], list[Source]],
    lines: LinePrinter,
) -> None:
    seen = {source.task.id for source in sources}
    past, live, notes = Past(lines.show, sources), Live(lines.show), _Notes(context)
    limit_s = math.inf if wanted.span.until is None else wanted.span.until - context.wall() + LATE_S

    async def follow_one(source: Source) -> None:
        async for said in _answers(context, notes, wanted, source, context.cluster.stream):
            if not past.holds_up(source):
                live.hold(source, said.lines)
                continue
            await past.hold(source, said.lines)
            if said.caught_up:
                past.is_here(source)
                await past.until_shown()
        past.is_here(source)  # it has ended, or cannot be read

    async def look_for_new() -> None:
        while True:
            await trio.sleep(NEW_TASKS_POLL_S)
            for source in await _sources_now(context, view, find):
                if source.task.id not in seen:
                    seen.add(source.task.id)
                    nursery.start_soon(follow_one, source)

    with trio.move_on_after(max(0.0, limit_s)):
        async with trio.open_nursery() as nursery:
            for source in sources:
                nursery.start_soon(follow_one, source)
            await past.show_all(FOLLOWED_PATIENCE_S)
            nursery.start_soon(live.run)
            if not wanted.raw:  # programs that parse raw output need whole lines
                nursery.start_soon(lines.preview)
            await notes.past_is_over()
            nursery.start_soon(look_for_new)
    past.show_held()  # what of it was here when the time was over


async def _sources_now(context: Context, before: View, find: Callable[[View], list[Source]]) -> list[Source]:
    """The tasks meant now. What cannot be asked now is asked again; what was named and is gone leaves nothing to follow.
    Raises NoHost or NoCluster when nothing runs any more."""
    try:
        tables = await fetch(context, "node", "service", "task")
        return find(attrs.evolve(before, nodes=tables.nodes, services=tables.services, tasks=tables.tasks))
    except CommandFailed:
        return []
    except Exception as error:
        if exit_code_of(error) is None or isinstance(error, _never_again()):
            raise
        return []


def _never_again() -> tuple[type[Exception], ...]:
    """What the client raises when the cluster was taken down or deleted."""
    from swarmtui.client.errors import NoCluster, NoHost  # of what is loaded by then

    return NoCluster, NoHost


@attrs.define
class _Notes:
    """Why there is no output: once for all the tasks that fail alike in one place, one after the other. Of the past that is not worth a
    word where others of the same service have said something."""

    _context: Context
    _said: set[str] = attrs.field(factory=set)
    _heard: set[str] = attrs.field(factory=set)  # ids of tasks and services that wrote something
    _held: list[tuple[Source, str]] | None = attrs.field(factory=list)  # None: what is told now is new

    def hear(self, source: Source) -> None:
        self._heard.update((source.task.id, source.task.service_id))

    async def say(self, source: Source, missing: str) -> None:
        if self._held is None or source.task.id in self._heard:
            await self._say([(source, missing)])
        else:
            self._held.append((source, missing))

    async def past_is_over(self) -> None:
        held, self._held = self._held or (), None
        await self._say([(source, missing) for source, missing in held if source.task.service_id not in self._heard])

    async def _say(self, silent: Sequence[tuple[Source, str]]) -> None:
        errors = await self._errors({source.task.service_id for source, _ in silent if not source.task.status.error})
        for source, missing in silent:
            cause = source.task.status.error or errors.get(source.task.id)
            text = f"{source.prefix}: {cause}; {missing}" if cause else f"{source.prefix}: {missing}"
            if text not in self._said:
                self._said.add(text)
                self._context.out.show(Note(text))

    async def _errors(self, services: set[str]) -> dict[str, str]:
        """By task, in one question: they may have failed since they were found."""
        if not services:
            return {}
        try:
            tables = await fetch(self._context, "task", service_id=min(services) if len(services) == 1 else "")
        except Exception as error:
            if exit_code_of(error) is None:
                raise
            return {}
        return {task.id: task.status.error for task in tables.tasks}


async def _answers(
    context: Context, notes: _Notes, wanted: LogRequest, source: Source, stream: Stream
) -> AsyncIterator[OutputLines]:
    """What one task wrote, with the lines that are wanted; what is missing becomes one note. Where a connection ends while a
    task is followed, the next goes on behind the last line that came."""
    place = Place(source.since if wanted.span.since is None else wanted.span.since)
    tail = OUTPUT_TAIL_MAX if wanted.last_before_end else wanted.tail
    trouble = ""
    while True:
        call = TaskOutput(source.task.id, follow=wanted.follow, tail=tail, since=place.time)
        try:
            async for answer in stream(source.node_name, call):
                trouble = ""
                lines = place.pass_over(answer.lines)
                if lines:
                    notes.hear(source)
                if answer.missing:
                    await notes.say(source, answer.missing)
                yield attrs.evolve(answer, lines=tuple(line for line in lines if line.time in wanted.span))
            return
        except Exception as error:
            code = exit_code_of(error)
            if code is None:
                raise
            if not trouble:
                trouble = f"cannot read output: {error}"
                context.out.show(Note(f"{source.prefix}: {trouble}"))
            if not wanted.follow or code != TryLater.exit_code:
                return
        if place.told:
            tail = OUTPUT_TAIL_MAX
            place.begin_again()
        await trio.sleep(RETRY_S)
