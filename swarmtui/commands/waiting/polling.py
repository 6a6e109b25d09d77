"""Polling and stall detection for commands that wait.

A wait fails after a period without progress, not after a fixed time, because a large service can take long to start.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable

import trio

from swarmtui.objects.health import check_of, pace_of
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState

POLL_S = 0.1
BACKOFF = 1.2
STUCK_S = 5.0  # limit for tasks that no node can run
STILL_S = 60.0  # limit for a wait without any progress


class Poller:
    """An endless `async for` loop that pauses between iterations and tracks when tasks last made progress.

    The first iteration runs at once. The pause grows from `first_pause_s` to POLL_S."""

    def __init__(self, first_pause_s: float = POLL_S) -> None:
        self.progress_at = trio.current_time()
        self._pause_s = first_pause_s
        self._has_polled = False
        self._seen: frozenset[Hashable] = frozenset()
        self._starting_since: dict[str, float] = {}

    def __aiter__(self) -> Poller:
        return self

    async def __anext__(self) -> None:
        if self._has_polled:
            await self.pause()
        self._has_polled = True

    async def pause(self) -> None:
        await trio.sleep(self._pause_s)
        self._pause_s = min(BACKOFF * self._pause_s, POLL_S)

    def has_stalled(self, limit_s: float) -> bool:
        return trio.current_time() - self.progress_at >= limit_s

    def observe(self, tasks: Iterable[Task], *others: Hashable) -> None:
        """Record a poll's result. Any change counts as progress, and so does a health check's start period."""
        now, tasks = trio.current_time(), list(tasks)
        seen = frozenset([*others, *((task.id, task.status.state, _progress(task)) for task in tasks)])
        starting = [task for task in tasks if task.status.state is TaskState.STARTING]
        self._starting_since = {task.id: self._starting_since.get(task.id, now) for task in starting}
        if seen != self._seen or any(now - self._starting_since[task.id] < _start_period_s(task) for task in starting):
            self._seen, self.progress_at = seen, now


def _progress(task: Task) -> str:
    """The progress of the task's image pull."""
    return task.status.message if task.status.state is TaskState.PREPARING else ""


def _start_period_s(task: Task) -> float:
    check = check_of(task.spec.container_spec)
    return pace_of(check).start_period_s if check is not None else 0.0
