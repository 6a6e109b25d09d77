"""Merges the past and live output of several tasks in chronological order.

`PastMerger` prints each stored line as soon as no other task can have an earlier one. `LiveMerger` delays each new line
briefly, so that earlier lines from slower nodes can overtake it.
"""

import heapq
import itertools
import math
from collections import deque
from collections.abc import Callable, Iterable

import attrs
import trio

from swarmtui.commands.cluster.logs.sources import LogSource
from swarmtui.wire.task_calls import OutputLine

REORDER_WINDOW_S = 0.05  # how long a live line waits for earlier lines of other tasks
HELD_LINES_MAX = 1000  # buffered past lines per task
STALL_TIMEOUT_S = 10.0  # timeout for the next lines of a task that has already responded

Show = Callable[[LogSource, OutputLine], None]


@attrs.define(eq=False)
class _Backlog:
    """One task's past lines that have been received but not yet printed."""

    source: LogSource
    lines: deque[OutputLine] = attrs.field(factory=deque)
    has_responded: bool = False  # a response has arrived, possibly without lines
    is_complete: bool = False  # all of the task's past lines have arrived
    latest_time: float = 0.0  # time of the latest line queued for printing
    has_room: trio.Event = attrs.field(factory=trio.Event)  # set when the buffer has room again

    def next_line_time(self) -> float:
        """Return the time by which to sort the next line. It never decreases, so a task's lines keep their order."""
        self.latest_time = max(self.latest_time, self.lines[0].time)
        return self.latest_time


class PastMerger:
    """Merges the stored output of several tasks by time, while it streams in.

    Memory is bounded: each task buffers at most HELD_LINES_MAX lines plus one response. A task whose node does not
    respond in time is dropped from the merge, and its later output counts as live.
    """

    def __init__(self, show: Show, sources: Iterable[LogSource]) -> None:
        self._show = show
        self._backlogs = {source.task.id: _Backlog(source) for source in sources}
        self._awaited = dict(self._backlogs)  # tasks whose next line has not arrived yet
        self._ready: list[tuple[float, int, _Backlog]] = []  # heap of (time, tie-breaker, backlog)
        self._tie_breakers = itertools.count()
        self._changed = trio.Event()
        self._all_shown = trio.Event()

    def is_merging(self, source: LogSource) -> bool:
        """Whether this task is still part of the merge, so that its lines count as past output."""
        return source.task.id in self._backlogs

    async def hold(self, source: LogSource, lines: Iterable[OutputLine]) -> None:
        """Buffer a task's next lines, and wait until there is room for more."""
        backlog = self._backlogs.get(source.task.id)
        if backlog is None:
            return
        backlog.has_responded = True
        self._changed.set()  # also without lines, because the node is not silent
        backlog.lines.extend(lines)
        if backlog.lines and source.task.id in self._awaited:
            del self._awaited[source.task.id]
            self._enqueue_backlog(backlog)
        while len(backlog.lines) > HELD_LINES_MAX and self.is_merging(source):
            backlog.has_room = trio.Event()
            await backlog.has_room.wait()

    def mark_complete(self, source: LogSource) -> None:
        """Record that all of this task's past lines have arrived."""
        backlog = self._backlogs.get(source.task.id)
        if backlog is not None:
            backlog.is_complete = True
            if self._awaited.pop(source.task.id, None):
                self._drop_backlog(backlog)
                self._changed.set()

    async def wait_until_shown(self) -> None:
        await self._all_shown.wait()

    async def show_all(self, timeout_s: float) -> list[LogSource]:
        """Print the past lines of all tasks. Return the tasks that were dropped because they timed out.

        `timeout_s` applies to a task's first response, and STALL_TIMEOUT_S to the later ones.
        """
        dropped_sources: list[LogSource] = []
        while self._backlogs:
            if not self._awaited:
                self._show_next()
                continue
            silent = [backlog for backlog in self._awaited.values() if not backlog.has_responded]
            self._changed = trio.Event()
            with trio.move_on_after(timeout_s if silent else STALL_TIMEOUT_S) as timeout:
                await self._changed.wait()
            if timeout.cancelled_caught:
                for backlog in silent or list(self._awaited.values()):
                    dropped_sources.append(backlog.source)
                    self._drop_backlog(backlog)
        self._all_shown.set()
        return dropped_sources

    def _show_next(self) -> None:
        _, _, backlog = heapq.heappop(self._ready)
        self._show(backlog.source, backlog.lines.popleft())
        if len(backlog.lines) <= HELD_LINES_MAX // 2:
            backlog.has_room.set()
        if backlog.lines:
            self._enqueue_backlog(backlog)
        elif backlog.is_complete:
            self._drop_backlog(backlog)
        else:
            self._awaited[backlog.source.task.id] = backlog

    def _enqueue_backlog(self, backlog: _Backlog) -> None:
        heapq.heappush(self._ready, (backlog.next_line_time(), next(self._tie_breakers), backlog))

    def _drop_backlog(self, backlog: _Backlog) -> None:
        self._backlogs.pop(backlog.source.task.id, None)
        self._awaited.pop(backlog.source.task.id, None)
        backlog.has_room.set()


@attrs.define
class LiveMerger:
    """Delays live lines by REORDER_WINDOW_S and prints them by time. One task's lines always keep their order."""

    show: Show
    _held: list[_HeldLine] = attrs.field(factory=list)
    _latest_times: dict[str, float] = attrs.field(factory=dict)  # time of the latest line, by task ID
    _has_lines: trio.Event = attrs.field(factory=trio.Event)

    def hold(self, source: LogSource, lines: Iterable[OutputLine]) -> None:
        for line in lines:
            time = max(line.time, self._latest_times.get(source.task.id, 0.0))
            self._latest_times[source.task.id] = time
            self._held.append(_HeldLine(trio.current_time(), time, source, line))
        if self._held:
            self._has_lines.set()

    async def run(self) -> None:
        """Print lines as they become due. On cancellation, print the rest at once."""
        try:
            while True:
                await self._has_lines.wait()
                oldest = self._held[0].received_at
                await trio.sleep_until(oldest + REORDER_WINDOW_S)
                self._show_received_by(max(oldest, trio.current_time() - REORDER_WINDOW_S))
        finally:
            self._show_received_by(math.inf)

    def _show_received_by(self, moment: float) -> None:
        """Print held lines in timestamp order, up to the newest line that had arrived by `moment`."""
        newest = max((held.time for held in self._held if held.received_at <= moment), default=-math.inf)
        due = [held for held in self._held if held.time <= newest]
        self._held = [held for held in self._held if held.time > newest]
        for held in sorted(due, key=lambda held: held.time):
            self.show(held.source, held.line)
        if not self._held:
            self._has_lines = trio.Event()


@attrs.frozen
class _HeldLine:
    received_at: float
    time: float  # when the line was written, or the previous line's time if that is later
    source: LogSource
    line: OutputLine
