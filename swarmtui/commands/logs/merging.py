"""Merges the past and live output of several tasks in chronological order.

Past    shown as it comes: a line as soon as no other task can have written before it
Live    held for a moment, so that the nodes may be heard that answer a little later
"""

from __future__ import annotations

import heapq
import itertools
import math
from collections import deque
from collections.abc import Callable, Iterable

import attrs
import trio

from swarmtui.commands.logs.sources import Source
from swarmtui.wire.task_calls import OutputLine

ORDER_S = 0.05  # that a new line is held for those of other tasks which were written before it
HELD_LINES_MAX = 1000  # of the past of one task
STALLED_S = 10.0  # for the next lines of a task that has told some

Show = Callable[[Source, OutputLine], None]


@attrs.define(eq=False)
class _Backlog:
    """What one task wrote before, as far as it has come and is not shown."""

    source: Source
    lines: deque[OutputLine] = attrs.field(factory=deque)
    heard: bool = False  # it has said something, if only that there is nothing yet
    complete: bool = False
    latest: float = 0.0  # time of the line that was shown last
    room: trio.Event = attrs.field(factory=trio.Event)

    def next_time(self) -> float:
        """Of its first line. Those of one task stay in their order, whatever its clock did."""
        self.latest = max(self.latest, self.lines[0].time)
        return self.latest


class Past:
    """What tasks wrote before now, shown in the order of its times while it comes, however much it is: of each task no more
    is held than HELD_LINES_MAX and what comes at once. One that says nothing for longer than somebody's patience is left
    out, and what it says later belongs to the present."""

    def __init__(self, show: Show, sources: Iterable[Source]) -> None:
        self._show = show
        self._backlogs = {source.task.id: _Backlog(source) for source in sources}
        self._awaited = dict(self._backlogs)  # nobody knows yet what they wrote next
        self._ready: list[tuple[float, int, _Backlog]] = []  # a heap
        self._numbers = itertools.count()
        self._news = trio.Event()
        self._shown = trio.Event()

    def holds_up(self, source: Source) -> bool:
        """What this task says belongs to the past."""
        return source.task.id in self._backlogs

    async def hold(self, source: Source, lines: Iterable[OutputLine]) -> None:
        """The next of its lines. Waits until there is room for more."""
        backlog = self._backlogs.get(source.task.id)
        if backlog is None:
            return
        backlog.heard = True
        backlog.lines.extend(lines)
        if backlog.lines and source.task.id in self._awaited:
            del self._awaited[source.task.id]
            self._line_up(backlog)
            self._news.set()
        while len(backlog.lines) > HELD_LINES_MAX and self.holds_up(source):
            backlog.room = trio.Event()
            await backlog.room.wait()

    def is_here(self, source: Source) -> None:
        """All that this task wrote before has come."""
        backlog = self._backlogs.get(source.task.id)
        if backlog is not None:
            backlog.complete = True
            if self._awaited.pop(source.task.id, None):
                self._drop(backlog)
                self._news.set()

    async def until_shown(self) -> None:
        await self._shown.wait()

    async def show_all(self, patience_s: float) -> list[Source]:
        """Until the past of every task is shown. Those that were left out because nothing (more) came from them."""
        left_out: list[Source] = []
        while self._backlogs:
            if not self._awaited:
                self._show_next()
                continue
            silent = [backlog for backlog in self._awaited.values() if not backlog.heard]
            self._news = trio.Event()
            with trio.move_on_after(patience_s if silent else STALLED_S) as patience:
                await self._news.wait()
            if patience.cancelled_caught:
                for backlog in silent or list(self._awaited.values()):
                    left_out.append(backlog.source)
                    self._drop(backlog)
        self._shown.set()
        return left_out

    def show_held(self) -> None:
        """What has come, though somebody may have written before that: nothing more is waited for."""
        while self._ready:
            self._show_next()

    def _show_next(self) -> None:
        _, _, backlog = heapq.heappop(self._ready)
        self._show(backlog.source, backlog.lines.popleft())
        if len(backlog.lines) <= HELD_LINES_MAX // 2:
            backlog.room.set()
        if backlog.lines:
            self._line_up(backlog)
        elif backlog.complete:
            self._drop(backlog)
        else:
            self._awaited[backlog.source.task.id] = backlog

    def _line_up(self, backlog: _Backlog) -> None:
        heapq.heappush(self._ready, (backlog.next_time(), next(self._numbers), backlog))

    def _drop(self, backlog: _Backlog) -> None:
        self._backlogs.pop(backlog.source.task.id, None)
        self._awaited.pop(backlog.source.task.id, None)
        backlog.room.set()


@attrs.define
class Live:
    """What tasks write now: each line is held for a moment, and shown after those that were written before it and came later.
    Those of one task stay in their order, whatever its clock did."""

    show: Show
    _held: list[_HeldLine] = attrs.field(factory=list)
    _latest: dict[str, float] = attrs.field(factory=dict)  # time of a line, by task
    _bell: trio.Event = attrs.field(factory=trio.Event)

    def hold(self, source: Source, lines: Iterable[OutputLine]) -> None:
        for line in lines:
            time = max(line.time, self._latest.get(source.task.id, 0.0))
            self._latest[source.task.id] = time
            self._held.append(_HeldLine(trio.current_time(), time, source, line))
        if self._held:
            self._bell.set()

    async def run(self) -> None:
        """Until cancelled; then what is held is shown at once."""
        try:
            while True:
                await self._bell.wait()
                oldest = self._held[0].came_at
                await trio.sleep_until(oldest + ORDER_S)
                self._show_what_came_by(oldest)
        finally:
            self._show_what_came_by(math.inf)

    def _show_what_came_by(self, moment: float) -> None:
        """And what was written before any of that."""
        newest = max((held.time for held in self._held if held.came_at <= moment), default=-math.inf)
        ripe = [held for held in self._held if held.time <= newest]
        self._held = [held for held in self._held if held.time > newest]
        for held in sorted(ripe, key=lambda held: held.time):
            self.show(held.source, held.line)
        if not self._held:
            self._bell = trio.Event()


@attrs.frozen
class _HeldLine:
    came_at: float
    time: float  # it was written, or the line before it
    source: Source
    line: OutputLine
