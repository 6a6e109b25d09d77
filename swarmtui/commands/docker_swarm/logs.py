"""`logs` and `service logs` on a Docker swarm. Docker sends one stream per service, in no particular order."""

import math
from collections import defaultdict, deque
from collections.abc import Collection, Sequence
from contextlib import suppress

import trio
from msgspec import Struct

from swarmtui.commands.cluster.logs.lines import LinePrinter, LogRequest
from swarmtui.commands.cluster.logs.merging import LiveMerger
from swarmtui.commands.cluster.logs.sources import LogSource, left_out_task_ids, make_source, with_stacks_expanded
from swarmtui.commands.cluster.logs.task_output import UNTIL_GRACE_S
from swarmtui.commands.cluster.query.targets import EVERY_KIND, TargetKind, TaskTarget, node_names, resolve
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.docker_swarm.reader import read_view
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.effects import TargetView
from swarmtui.commands.framework.errors import SomeFailed, TryLater, WrongUsage
from swarmtui.commands.framework.for_each import for_each
from swarmtui.commands.framework.output import Note
from swarmtui.docker_swarm.errors import SwarmError
from swarmtui.docker_swarm.logs import STDOUT, LogGap, SwarmLogLine, follow_logs, open_logs, why_unreadable
from swarmtui.objects.counting import down_nodes
from swarmtui.objects.records import Service, Task
from swarmtui.wire.task_calls import OUTPUT_TAIL_MAX, OutputLine

FOLLOWED_MAX = 8  # each service takes a connection, and sshd allows ten for each login
SORTED_LINES_MAX = 100_000  # longer output is sorted in parts of this size
SILENCE_S = 10.0  # timeout for a silent stream: Docker keeps it open while waiting for a failed node

SourcedLine = tuple[LogSource, OutputLine]


class _Selection(Struct, frozen=True):
    """The tasks whose lines are requested, including those that start later."""

    ids: set[str]  # of services, nodes and tasks
    slots: set[str]  # names such as `web.2`, for which every task counts
    left_out_ids: set[str]

    def __contains__(self, task: Task) -> bool:
        is_named = task.name in self.slots or not self.ids.isdisjoint((task.id, task.service_id, task.node_id))
        return is_named and task.id not in self.left_out_ids


async def show(context: Context, arguments: Arguments) -> None:
    await _show_logs(context, arguments, arguments.get_texts("targets"), EVERY_KIND, split_streams=False)


async def show_service(context: Context, arguments: Arguments) -> None:
    await _show_logs(
        context, arguments, (arguments.get_text("service"),), (TargetKind.TASK, TargetKind.SERVICE), split_streams=True
    )


async def _show_logs(
    context: Context, arguments: Arguments, words: Sequence[str], kinds: Collection[TargetKind], *, split_streams: bool
) -> None:
    request = LogRequest.of(arguments, context.wall(), split_streams)
    view = await read_view(context.swarm, tasks=True)
    selection = _select(words, view, arguments, kinds)
    ids = selection.ids | {task.service_id for task in view.tasks if selection.ids & {task.id, task.node_id}}
    services = [service for service in view.services if service.id in ids]
    for service in services:
        if why := why_unreadable(service.spec.task_template):
            context.out.show(Note(f"{service.name}: {why}"))
    reader = _LogReader(context, arguments, request, view, selection)
    if request.follow:
        await reader.follow(services)
    else:
        await reader.read(services)


def _select(words: Sequence[str], view: TargetView, arguments: Arguments, kinds: Collection[TargetKind]) -> _Selection:
    """A slot's name means its current task. With --latest it means the slot, because that task may not have started."""
    targets = [resolve(word, view, kinds) for word in with_stacks_expanded(words, view, kinds)]
    ids = {target.id for target in targets} or {service.id for service in view.services}
    slots = set()
    if arguments.if_declared("latest"):
        slots = {target.task.name for target in targets if isinstance(target, TaskTarget) and target.is_slot}
    return _Selection(ids, slots, left_out_task_ids(words, view, arguments))


class _LogReader:
    """Prints the log lines of the selected tasks."""

    def __init__(
        self, context: Context, arguments: Arguments, request: LogRequest, view: TargetView, selection: _Selection
    ) -> None:
        self._context = context
        self._arguments = arguments
        self._request = request
        self._selection = selection
        self._view = view
        self._node_names = node_names(view)
        self._tasks = {task.id: task for task in view.tasks}
        self._printer = LinePrinter(context, request)
        self._tail = None if request.needs_client_side_tail or request.tail == OUTPUT_TAIL_MAX else request.tail
        self._since = request.span.since or 0.0
        self._unsorted_lines: list[SourcedLine] = []
        self._is_incomplete = False  # whether some of the requested output could not be read

    async def read(self, services: Sequence[Service]) -> None:
        by_id = {service.id: service for service in services}
        try:
            await for_each(self._context.out, list(by_id), lambda id: self._read_service(by_id[id]))
        finally:
            self._print_buffered()
        if self._is_incomplete:
            raise SomeFailed(TryLater.exit_code)

    async def _read_service(self, service: Service) -> None:
        last_lines: defaultdict[str, deque[SourcedLine]] = defaultdict(lambda: deque(maxlen=self._request.tail))
        swarm = self._context.swarm
        with trio.move_on_after(SILENCE_S) as silence:
            async with open_logs(swarm, "service", service.id, tail=self._tail, since=self._since) as lines:
                async for line in lines:
                    silence.deadline = math.inf  # printing may block, as in a pipe to a pager
                    if sourced_line := await self._convert_line(service, line):
                        if self._request.needs_client_side_tail:
                            source, _ = sourced_line
                            last_lines[source.task.id].append(sourced_line)
                        else:
                            self._unsorted_lines.append(sourced_line)
                    if len(self._unsorted_lines) >= SORTED_LINES_MAX:
                        self._print_buffered()
                    silence.deadline = trio.current_time() + SILENCE_S
        for task_lines in last_lines.values():
            self._unsorted_lines += task_lines
        if silence.cancelled_caught:
            self._is_incomplete = True
            self._context.out.show(
                Note(f"{service.name}: Docker sent nothing for {SILENCE_S:g} s, so lines may be missing")
            )

    def _print_buffered(self) -> None:
        held = self._unsorted_lines
        self._unsorted_lines = []
        for source, line in sorted(held, key=lambda sourced_line: sourced_line[1].time):
            self._printer.show(source, line)

    async def follow(self, services: Sequence[Service]) -> None:
        if len(services) > FOLLOWED_MAX:
            raise WrongUsage(f"cannot follow {len(services)} services of a Docker swarm; name at most {FOLLOWED_MAX}")
        live = LiveMerger(self._printer.show)
        until = self._request.span.until
        limit_s = math.inf if until is None else max(0.0, until - self._context.wall()) + UNTIL_GRACE_S
        with trio.move_on_after(limit_s):
            async with trio.open_nursery() as printing:
                printing.start_soon(live.run)
                printing.start_soon(self._report_moves)
                async with trio.open_nursery() as nursery:
                    for service in services:
                        nursery.start_soon(self._follow_service, service, live)
                printing.cancel_scope.cancel()

    async def _report_moves(self) -> None:
        while True:
            await self._context.swarm.wait_for_move()
            self._context.out.show(Note(f"now using {self._context.swarm.context}"))

    async def _follow_service(self, service: Service, live: LiveMerger) -> None:
        async def report(line: SwarmLogLine | LogGap) -> None:
            if sourced_line := await self._convert_line(service, line):
                source, output_line = sourced_line
                live.hold(source, [output_line])

        # Report the down nodes now, because Docker reports them only when the stream ends.
        node_ids = {task.node_id for task in self._view.tasks if task.service_id == service.id}
        if down := node_ids & down_nodes(self._view.nodes):
            await report(LogGap("", tuple(down)))
        await follow_logs(self._context.swarm, "service", service.id, report, tail=self._tail, since=self._since)
        self._context.out.show(Note(f"{service.name} was removed"))

    async def _convert_line(self, service: Service, line: SwarmLogLine | LogGap) -> SourcedLine | None:
        """Return the line with its source, or None if it is filtered out. Missing output (LogGap) prints a note."""
        if isinstance(line, LogGap):
            nodes = ", ".join(sorted({self._node_names.get(id, id) for id in line.node_ids}))
            problem = f"cannot read the logs on {nodes}" if nodes else line.text
            self._context.out.show(Note(f"{service.name}: {problem}"))
            # A gap matters if it is on a node that has requested output, or if Docker does not say where it is.
            self._is_incomplete |= not line.node_ids or any(self._is_wanted_on(service, id) for id in line.node_ids)
            return None
        if line.time not in self._request.live_span:
            return None
        if line.task_id not in self._tasks:
            await self._fetch_task(service, line)
        if self._tasks[line.task_id] not in self._selection:
            return None
        source = make_source(self._tasks[line.task_id], self._node_names, self._arguments)
        return source, OutputLine(line.time, "stdout" if line.stream == STDOUT else "stderr", line.text)

    def _is_wanted_on(self, service: Service, node_id: str) -> bool:
        """Whether the targets include output that the service has on this node."""
        tasks = [task for task in self._tasks.values() if (task.service_id, task.node_id) == (service.id, node_id)]
        if tasks:
            return any(task in self._selection for task in tasks)
        return not self._selection.ids.isdisjoint((service.id, node_id))

    async def _fetch_task(self, service: Service, line: SwarmLogLine) -> None:
        """Fetch the task that wrote the line. If Docker has deleted the task, use a placeholder without a slot."""
        self._tasks[line.task_id] = Task(
            id=line.task_id,
            service_id=service.id,
            service_name=service.name,
            node_id=line.node_id,
            spec=service.spec.task_template,
        )
        with suppress(SwarmError):
            tables = await fetch(self._context, "node", "task", service_id=service.id)
            self._tasks |= {task.id: task for task in tables.tasks}
            self._node_names |= tables.node_names
