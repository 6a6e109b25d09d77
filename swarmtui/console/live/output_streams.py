"""Follows task output with one stream per task, reconnecting when a stream fails."""

from collections.abc import Sequence

import attrs
import trio

from swarmtui.client import Cluster
from swarmtui.client.errors import ClientError
from swarmtui.commands.cluster.logs.place import ReadPosition
from swarmtui.console.backend import Sink
from swarmtui.console.model.observations import OutputSeen
from swarmtui.console.model.output_buffer import OUTPUT_LINES_MAX
from swarmtui.wire.rpc import CallFailed
from swarmtui.wire.task_calls import OutputLines, TaskOutput

OUTPUT_TAIL = 200  # earlier lines to fetch per task: at least this many here, and at most this many from a Docker swarm
OPENING_LINES_MAX = 10 * OUTPUT_LINES_MAX  # earlier lines of all tasks together; any one of them may have the newest
RETRY_S = 1.0


class OutputStreams:
    def __init__(self, cluster: Cluster, sink: Sink, nursery: trio.Nursery, *, hides_credentials: bool = False) -> None:
        self._hides_credentials = hides_credentials
        self._cluster = cluster
        self._sink = sink
        self._streams: dict[tuple[str, str], trio.CancelScope] = {}
        self._wanted_tasks: tuple[tuple[str, str], ...] = ()
        self._changed = trio.Event()
        nursery.start_soon(self._run)

    def follow(self, tasks: Sequence[tuple[str, str]], *, restart: bool) -> None:
        """Follow exactly these tasks. Streams that are already open continue, unless `restart` restarts them."""
        if restart:
            self._stop(set(self._streams))
        self._wanted_tasks = tuple(tasks)
        self._changed.set()

    def _stop(self, tasks: set[tuple[str, str]]) -> None:
        for task in tasks:
            self._streams.pop(task).cancel()

    async def _run(self) -> None:
        async with trio.open_nursery() as nursery:
            while True:
                self._stop(set(self._streams) - set(self._wanted_tasks))
                for task in self._wanted_tasks:
                    if task not in self._streams:
                        scope = self._streams[task] = trio.CancelScope()
                        nursery.start_soon(self._follow, *task, scope)
                await self._changed.wait()
                self._changed = trio.Event()

    async def _follow(self, node: str, task_id: str, scope: trio.CancelScope) -> None:
        position = ReadPosition(0.0)
        share = max(OUTPUT_TAIL, OPENING_LINES_MAX // max(1, len(self._wanted_tasks)))
        with scope:
            while True:
                # After a reconnection, ask for as many of the missed lines as the pane keeps.
                tail = OUTPUT_LINES_MAX if position.count else min(OUTPUT_LINES_MAX, share)
                call = TaskOutput(
                    task_id,
                    follow=True,
                    tail=tail,
                    since=position.time,
                    backlog_max=OUTPUT_LINES_MAX,
                    hides_credentials=self._hides_credentials,
                )
                try:
                    async for lines in self._cluster.stream(node, call):
                        if isinstance(lines, OutputLines):
                            new_lines = tuple(position.advance(lines.lines))
                            if new_lines or lines.missing:
                                self._sink(OutputSeen(node, attrs.evolve(lines, lines=new_lines)))
                    return  # the task has exited and all of its output was read
                except (ClientError, CallFailed) as error:
                    self._sink(OutputSeen(node, OutputLines(task_id, (), missing=str(error))))
                position.expect_repeated_lines()
                await trio.sleep(RETRY_S)
