"""Follows task output on a Docker swarm with one stream per service, because each stream may be an ssh session."""

from collections import Counter, deque
from collections.abc import Collection

import trio

from swarmtui.console.backend import Sink
from swarmtui.console.live.output_streams import OUTPUT_TAIL
from swarmtui.console.model.observations import OutputSeen
from swarmtui.console.model.output_buffer import OUTPUT_LINES_MAX
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.logs import STDOUT, LogGap, SwarmLogLine, follow_logs, why_unreadable
from swarmtui.docker_swarm.snapshot import Snapshot
from swarmtui.objects.records import Service
from swarmtui.wire.task_calls import OutputLine, OutputLines

DELIVER_S = 0.1
TAIL_MIN = 20  # earlier lines to fetch per task, even for a service with many tasks
# The Output pane labels the lines of an unknown task with the start of its ID. Docker's notices that some output is
# missing belong to no task, so they are delivered under this ID, which then appears as their label.
NOTICE_TASK_ID = "docker"
NO_NODE = ""  # an `OutputSeen` names the node that it was read from, but Docker streams a whole service


class SwarmOutput:
    def __init__(self, swarm: DockerSwarm, sink: Sink, nursery: trio.Nursery) -> None:
        self._swarm = swarm
        self._sink = sink
        self._nursery = nursery
        self._streams: dict[str, trio.CancelScope] = {}  # by service ID
        self._task_ids: Collection[str] = ()
        self._lines_to_deliver: deque[SwarmLogLine] = deque(maxlen=OUTPUT_LINES_MAX)
        # Holds lines from tasks that are not followed yet, because a new task can print before a poll finds it.
        self._unfollowed_lines: deque[SwarmLogLine] = deque(maxlen=OUTPUT_LINES_MAX)
        self._skipped = Counter[str]()  # the lines that newer ones displaced before their delivery, by task ID
        nursery.start_soon(self._deliver)

    def follow(self, task_ids: Collection[str], snapshot: Snapshot, *, restart: bool) -> None:
        """Follow exactly these tasks. With `restart`, read their earlier lines again."""
        self._task_ids = task_ids
        waiting = [] if restart else [*self._lines_to_deliver, *self._unfollowed_lines]
        self._lines_to_deliver.clear()
        self._unfollowed_lines.clear()
        for line in waiting:
            self._queue(line)
        for task in snapshot.tasks:
            reason = why_unreadable(task.spec) if task.id in task_ids else ""
            if reason:
                self._sink(OutputSeen(NO_NODE, OutputLines(task.id, (), missing=reason)))
        service_ids = {task.service_id for task in snapshot.tasks if task.id in task_ids}
        if restart:
            while self._streams:
                _, scope = self._streams.popitem()
                scope.cancel()
        elif service_ids:  # if nothing is wanted, keep the streams: reopening them would repeat lines
            for id in self._streams.keys() - service_ids:
                self._streams.pop(id).cancel()
        task_counts = Counter(task.service_id for task in snapshot.tasks)
        for service in snapshot.services:
            if service.id in service_ids and service.id not in self._streams:
                scope = self._streams[service.id] = trio.CancelScope()
                share_of_pane = OUTPUT_LINES_MAX // task_counts[service.id]  # of the lines that the Output pane keeps
                tail = min(OUTPUT_TAIL, max(TAIL_MIN, share_of_pane))
                self._nursery.start_soon(self._stream, service, tail, scope)

    async def _stream(self, service: Service, tail: int, scope: trio.CancelScope) -> None:
        with scope:
            await follow_logs(self._swarm, "service", service.id, self._on_line, tail=tail)

    async def _on_line(self, line: SwarmLogLine | LogGap) -> None:
        """Queue a task's line. A `LogGap`, which says that some output is missing, is delivered at once."""
        await trio.lowlevel.checkpoint_if_cancelled()
        if isinstance(line, SwarmLogLine):
            self._queue(line)
            return
        notice = OutputLine(self._swarm.now(), "stderr", line.text)
        self._sink(OutputSeen(NO_NODE, OutputLines(NOTICE_TASK_ID, (notice,))))

    def _queue(self, line: SwarmLogLine) -> None:
        queue = self._lines_to_deliver if line.task_id in self._task_ids else self._unfollowed_lines
        if queue is self._lines_to_deliver and len(queue) == queue.maxlen:
            self._skipped[queue[0].task_id] += 1
        queue.append(line)

    async def _deliver(self) -> None:
        """Deliver the queued lines every DELIVER_S, as one observation for each task.

        The console drops its oldest observations if too many wait to be applied. With one for each line, a flood of
        output could make it lose changes to the swarm's nodes, services and tasks.
        """
        while True:
            await trio.sleep(DELIVER_S)
            batches: dict[str, list[OutputLine]] = {task_id: [] for task_id in self._skipped}
            while self._lines_to_deliver:
                line = self._lines_to_deliver.popleft()
                stream = "stdout" if line.stream == STDOUT else "stderr"
                batches.setdefault(line.task_id, []).append(OutputLine(line.time, stream, line.text))
            for task_id, lines in batches.items():
                skipped = self._skipped.pop(task_id, 0)
                self._sink(OutputSeen(NO_NODE, OutputLines(task_id, tuple(lines), skipped=skipped)))
