"""Shows merged task output for `logs` and `service logs`, with prefixes such as `web.2@n3`.

Output is stored on the node that ran the task. The lines of all tasks are fetched and printed in time order. With `-f`,
new lines follow in approximate order, and replacement tasks are picked up as they appear.
"""

import math
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Collection, Sequence
from contextlib import aclosing, suppress

import attrs
import trio

from swarmtui.client.errors import NoCluster, NoHost, Refused
from swarmtui.commands.cluster.logs.lines import TAIL, LinePrinter, LogRequest
from swarmtui.commands.cluster.logs.merging import LiveMerger, PastMerger, Show
from swarmtui.commands.cluster.logs.place import ReadPosition
from swarmtui.commands.cluster.logs.sources import LogSource, left_out_task_ids, resolve_sources, sources_for_tasks
from swarmtui.commands.cluster.query.listing_options import NO_RESOLVE
from swarmtui.commands.cluster.query.targets import EVERY_KIND, TargetKind
from swarmtui.commands.cluster.query.time_span import SINCE, UNTIL
from swarmtui.commands.cluster.query.views import fetch, fetch_view, paused_nodes
from swarmtui.commands.framework.command import Arguments, flag
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.effects import TargetView
from swarmtui.commands.framework.errors import Reworded, SomeFailed, TryLater
from swarmtui.commands.framework.options.compose import NO_COLOR
from swarmtui.commands.framework.output import Note
from swarmtui.objects.states import TaskState
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.task_calls import LOST_TO_ROTATION, OUTPUT_TAIL_MAX, OutputLine, OutputLines, TaskOutput
lazy from swarmtui.client.cluster import Cluster

NEW_TASKS_POLL_S = 0.25
FIRST_RESPONSE_TIMEOUT_S = 2.0  # for each node's first response; a paused node never sends one
FOLLOW_FIRST_RESPONSE_TIMEOUT_S = 0.5  # shorter with -f, where late lines are still printed
UNTIL_GRACE_S = 0.25  # how long to wait for lines that were written just before --until
RETRY_S = 0.5  # delay before reconnecting to a node

Stream = Callable[[str, TaskOutput], AsyncGenerator[OutputLines]]
"""Streams a task's output from the named node."""


LOG_OPTIONS = (
    flag("-f --follow", "Follow the output, including that of replacement tasks"),
    SINCE,
    UNTIL,
    TAIL,
    flag("-t --timestamps", "Show timestamps"),
    flag("--raw --no-log-prefix", "Do not prefix lines with the task name", name="raw"),
    NO_COLOR,
    flag("--no-trunc", "Include the full task ID in the prefix"),
    flag("--no-task-ids", "Never include task IDs in the prefix"),
    NO_RESOLVE,
)
LOG_FOREIGN = {
    "--details": "there are no log driver details; use --no-trunc for task IDs, or --format json for all fields"
}


async def show_logs(
    context: Context,
    arguments: Arguments,
    words: Sequence[str],
    kinds: Collection[TargetKind] = EVERY_KIND,
    *,
    as_docker: bool = False,
) -> None:
    """Print the output of these targets since the cluster last started, and with -f follow it.

    With `as_docker`, print all stored output, and write the tasks' standard error to standard error. Raises
    SomeFailed at the end if a node's output could not be read.
    """
    request = LogRequest.of(arguments, context.wall(), as_docker)
    printer = LinePrinter(context, request)
    shows_all = as_docker or arguments.if_declared("all") or request.span.since is not None
    started_at = 0.0
    if not shows_all:
        started_at = await _cluster_start_time(context)

    def find(view: TargetView) -> list[LogSource]:
        return _past_sources(words, view, arguments, kinds, started_at)

    notes = _MissingOutputNotes(context)
    if request.follow:
        view = await fetch_view(context, "node", "service", "task")
        ended_ids = {task.id for task in view.tasks if task.status.state.is_terminal}
        unfollowed_ids = ended_ids | left_out_task_ids(words, view, arguments)

        def find_remaining(latest_view: TargetView) -> list[LogSource]:
            sources: list[LogSource] = []
            target_lists = [[word] for word in words] or [[]]  # no targets means all tasks
            for targets in target_lists:
                with suppress(ExpectedError):  # this target is gone, and the others are still followed
                    sources += resolve_sources(targets, latest_view, arguments, kinds, 0.0)
            # New tasks are not recognised by their time, because the clock may have been set back.
            return [source for source in sources if source.task.id not in unfollowed_ids]

        sources = find(view)
        await _follow_logs(context, request, view, sources, find_remaining, printer, notes)
    elif words or arguments.if_declared("latest"):
        sources = find(await fetch_view(context, "node", "service", "task"))
        await _show_from_nodes(context.cluster, request, sources, printer.show, notes)
    else:  # the status is needed only to resolve targets, and fetching it polls every node
        tables = await fetch(context, "node", "task")
        sources = sources_for_tasks(tables.tasks, tables.node_names, arguments, started_at)
        await _show_from_nodes(context.cluster, request, sources, printer.show, notes)
    printer.finish(sources)
    notes.raise_if_unread()
    may_hide_earlier_output = bool(started_at and request.tail) and request.span.until is None
    if may_hide_earlier_output and not (printer.has_printed or notes.has_noted_running_task):
        problem = "no output from the newest tasks" if arguments.if_declared("latest") else "no output"
        context.out.show(Note(f"{problem} since the cluster started; for earlier output, use: logs --all"))


async def show_stored_logs(context: Context, arguments: Arguments, stream: Stream, started_at: float) -> None:
    """Run `logs` on a stopped cluster, ignoring -f. `started_at` is the time at which the cluster last started."""
    request = attrs.evolve(LogRequest.of(arguments, context.wall(), split_streams=False), follow=False)
    printer = LinePrinter(context, request)
    view = await fetch_view(context, "node", "service", "task")
    since = 0.0 if arguments.get_flag("all") or request.span.since is not None else started_at
    sources = _past_sources(arguments.get_texts("targets"), view, arguments, EVERY_KIND, since)
    await _show_past_output(request, sources, printer.show, _MissingOutputNotes(context), stream, math.inf)
    printer.finish(sources)


def _past_sources(
    words: Sequence[str], view: TargetView, arguments: Arguments, kinds: Collection[TargetKind], since: float
) -> list[LogSource]:
    left_out_ids = left_out_task_ids(words, view, arguments)
    sources = resolve_sources(words, view, arguments, kinds, since)
    return [source for source in sources if source.task.id not in left_out_ids]


async def _cluster_start_time(context: Context) -> float:
    """Return the time at which the cluster last started, or 0 if it is unknown or lies in the future."""
    try:
        started_at = (await context.cluster.host.report()).started_at
    except ExpectedError:
        return 0.0
    return started_at if started_at <= context.wall() else 0.0


async def _show_from_nodes(
    cluster: Cluster, request: LogRequest, sources: Sequence[LogSource], show: Show, notes: _MissingOutputNotes
) -> None:
    """Print the past output of a running cluster. Paused nodes would not answer, so they only get a note."""
    paused = await paused_nodes(cluster)
    skipped = [source for source in sources if source.task.node_id in paused]
    sources = [source for source in sources if source.task.node_id not in paused]
    await _show_past_output(request, sources, show, notes, cluster.stream, FIRST_RESPONSE_TIMEOUT_S)
    skipped_by_prefix = {source.prefix: source for source in skipped}
    for source in skipped_by_prefix.values():
        notes.report_unread(source, TryLater(f"{source.node_name} is paused, so its output is not shown"))


async def _show_past_output(
    request: LogRequest,
    sources: Sequence[LogSource],
    show: Show,
    notes: _MissingOutputNotes,
    stream: Stream,
    timeout_s: float,
) -> None:
    """Print the output so far in time order. A node that does not begin to answer within `timeout_s` is skipped."""
    past = PastMerger(show, sources)

    async def read(source: LogSource) -> None:
        if request.needs_client_side_tail:
            last_lines: deque[OutputLine] = deque(maxlen=request.tail)
            async for response in _stream_task_output(notes, request, source, stream):
                last_lines.extend(response.lines)
                await past.hold(source, ())
            await past.hold(source, last_lines)
        else:
            async for response in _stream_task_output(notes, request, source, stream):
                await past.hold(source, response.lines)
        past.mark_complete(source)

    async with trio.open_nursery() as nursery:
        for source in sources:
            nursery.start_soon(read, source)
        for source in await past.show_all(timeout_s):
            notes.report_unread(source, TryLater(f"{source.node_name} is not responding, so its logs are not shown"))
        await notes.flush()
        nursery.cancel_scope.cancel()


async def _follow_logs(
    context: Context,
    request: LogRequest,
    view: TargetView,
    sources: Sequence[LogSource],
    find: Callable[[TargetView], list[LogSource]],
    printer: LinePrinter,
    notes: _MissingOutputNotes,
) -> None:
    """Print the past output of `sources`, and then follow it. `find` is called repeatedly to discover new tasks."""
    followed_ids = {source.task.id for source in sources}
    past = PastMerger(printer.show, sources)
    live = LiveMerger(printer.show)
    limit_s = math.inf if request.span.until is None else request.span.until - context.wall()
    until_at = trio.current_time() + limit_s
    following = trio.CancelScope()

    def postpone_end() -> None:
        """End after --until, but not while lines from before that time are arriving."""
        following.deadline = max(until_at, trio.current_time()) + UNTIL_GRACE_S

    started_ids = {task.id for task in view.tasks if task.status.state >= TaskState.RUNNING} | followed_ids

    async def follow_task(source: LogSource) -> None:
        task_request = request
        if source.task.id not in started_ids:  # it has started during this command, so all its lines are new
            task_request = attrs.evolve(request, tail=OUTPUT_TAIL_MAX, span=request.live_span)
        async for response in _stream_task_output(notes, task_request, source, context.cluster.stream):
            postpone_end()
            if not past.is_merging(source):
                live.hold(source, response.lines)
                continue
            await past.hold(source, response.lines)
            if response.caught_up:
                past.mark_complete(source)
                await past.wait_until_shown()
        past.mark_complete(source)  # the stream has ended or failed

    async def poll_new_tasks() -> None:
        while True:
            await trio.sleep(NEW_TASKS_POLL_S)
            for source in await _refresh_sources(context, view, find):
                if source.task.id not in followed_ids:
                    followed_ids.add(source.task.id)
                    nursery.start_soon(follow_task, source)

    async with trio.open_nursery() as nursery:
        for source in sources:
            nursery.start_soon(follow_task, source)
        await past.show_all(FOLLOW_FIRST_RESPONSE_TIMEOUT_S)
        printer.mark_successors(sources)
        nursery.start_soon(live.run)
        if not request.raw:  # programs that parse raw output need whole lines
            nursery.start_soon(printer.preview_unfinished_lines)
        await notes.flush()
        nursery.start_soon(poll_new_tasks)
        postpone_end()
        with following:
            await trio.sleep_forever()
        nursery.cancel_scope.cancel()


async def _refresh_sources(
    context: Context, old_view: TargetView, resolve: Callable[[TargetView], list[LogSource]]
) -> list[LogSource]:
    """Resolve the targets again. Return [] after a temporary failure.

    Raises NoHost or NoCluster once the cluster has stopped.
    """
    try:
        tables = await fetch(context, "node", "service", "task")
        return resolve(attrs.evolve(old_view, nodes=tables.nodes, services=tables.services, tasks=tables.tasks))
    except NoCluster, NoHost:
        raise
    except ExpectedError:
        return []


@attrs.define
class _MissingOutputNotes:
    """Explains why tasks have no output, printing each distinct note once.

    Notes about past output are held back, and dropped if another task of the same service has output.
    """

    _context: Context
    has_noted_running_task: bool = False  # a note has explained why a running task has no output
    _read_errors: dict[str, ExpectedError] = attrs.field(factory=dict)  # by task ID
    _printed_notes: set[str] = attrs.field(factory=set)
    _ids_with_output: set[str] = attrs.field(factory=set)  # IDs of the tasks and services that have output
    _held_notes: list[tuple[LogSource, str]] | None = attrs.field(
        factory=list
    )  # None once the past output has been printed

    def report_unread(self, source: LogSource, error: ExpectedError) -> None:
        """Print, once per task, that its output cannot be read, and remember the error for `raise_if_unread`."""
        if source.task.id not in self._read_errors:
            self._read_errors[source.task.id] = error
            self._context.out.show(Note(f"{source.prefix}: {error}"))

    def forget_unread(self, source: LogSource) -> None:
        self._read_errors.pop(source.task.id, None)

    def raise_if_unread(self) -> None:
        if self._read_errors:
            raise SomeFailed.of(self._read_errors.values())

    def record_output(self, source: LogSource) -> None:
        self._ids_with_output.update((source.task.id, source.task.service_id))

    def report_gap(self, source: LogSource, why: str) -> None:
        """Print that lines were lost. Unlike the other notes, this one is repeated for each gap."""
        self.has_noted_running_task |= source.task.status.state is TaskState.RUNNING
        self._context.out.show(Note(f"{source.prefix}: {why}"))

    async def report(self, source: LogSource, missing: str) -> None:
        """Note that some of the task's output is missing. `missing` says why."""
        if self._held_notes is None or source.task.id in self._ids_with_output:
            await self._print_notes([(source, missing)])
        else:
            self._held_notes.append((source, missing))

    async def flush(self) -> None:
        """Print the held notes of the services without output. Later notes are printed at once."""
        held_notes = self._held_notes or ()
        self._held_notes = None
        await self._print_notes(
            [(source, missing) for source, missing in held_notes if source.task.service_id not in self._ids_with_output]
        )

    async def _print_notes(self, sources_without_output: Sequence[tuple[LogSource, str]]) -> None:
        errors = await self._fetch_task_errors(
            {source.task.service_id for source, _ in sources_without_output if not source.task.status.error}
        )
        for source, missing in sources_without_output:
            cause = source.task.status.error or errors.get(source.task.id)
            text = f"{source.prefix}: {cause}; {missing}" if cause else f"{source.prefix}: {missing}"
            self.has_noted_running_task |= source.task.status.state is TaskState.RUNNING
            if text not in self._printed_notes:
                self._printed_notes.add(text)
                self._context.out.show(Note(text))

    async def _fetch_task_errors(self, service_ids: set[str]) -> dict[str, str]:
        """Fetch the current error of each task by ID, since tasks may have failed after they were selected."""
        if not service_ids:
            return {}
        only_service_id = min(service_ids) if len(service_ids) == 1 else ""
        try:
            tables = await fetch(self._context, "task", service_id=only_service_id)
        except ExpectedError:
            return {}
        return {task.id: task.status.error for task in tables.tasks}


async def _stream_task_output(
    notes: _MissingOutputNotes, request: LogRequest, source: LogSource, stream: Stream
) -> AsyncIterator[OutputLines]:
    """Stream one task's lines within the time span, reporting missing output as a note.

    As in Docker, the first line after the span ends the stream. With -f, reconnect after a lost connection and resume
    after the last line received.
    """
    position = ReadPosition(source.since if request.span.since is None else request.span.since)
    tail = OUTPUT_TAIL_MAX if request.needs_client_side_tail else request.tail
    span = request.span
    status = source.task.status
    # A note about a task that ended before the requested period would read like a new failure.
    ended_earlier = status.state.is_terminal and status.timestamp < position.time
    while True:
        call = TaskOutput(source.task.id, follow=request.follow, tail=tail, since=position.time)
        try:
            async with aclosing(stream(source.node_name, call)) as answers:
                async for answer in answers:
                    if request.follow:
                        notes.forget_unread(source)
                    if position.has_gap_before(answer.lines):
                        notes.report_gap(source, LOST_TO_ROTATION)
                    lines = position.advance(answer.lines)
                    if lines or answer.is_loss:
                        notes.record_output(source)
                    if answer.is_loss:
                        notes.report_gap(source, answer.missing)
                    elif answer.missing and not ended_earlier:
                        await notes.report(source, answer.missing)
                    yield attrs.evolve(answer, lines=tuple(line for line in lines if line.time in span))
                    if span.until is not None and position.count and position.time > span.until:
                        break
                    if answer.caught_up:
                        span = request.live_span
            return
        except ExpectedError as error:
            notes.report_unread(source, Reworded(error, f"cannot read output: {error}"))
            if isinstance(error, Refused) and error.rule == "absent":
                notes.forget_unread(source)  # The node was removed, so there is no output left to read.
            if not request.follow or not error.is_temporary:
                return
        if position.count:  # Resume with every line from the last timestamp on, and skip those already read.
            tail = OUTPUT_TAIL_MAX
            position.expect_repeated_lines()
        await trio.sleep(RETRY_S)
