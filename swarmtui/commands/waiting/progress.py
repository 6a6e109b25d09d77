"""Does anything still move? Whoever waits for services gives up when nothing has for a while, not after a fixed time: a large one may
take long, and a program may be known to."""

from __future__ import annotations

from collections.abc import Hashable, Iterable

import trio

from swarmtui.objects.health import check_of, pace_of
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState

POLL_S = 0.1
STUCK_S = 5.0  # tasks that no node fits for so long are given up
STILL_S = 60.0  # and all is, when nothing has moved for so long


class Movement:
    """`since`: when something moved last, by trio's clock."""

    def __init__(self) -> None:
        self.since = trio.current_time()
        self._seen: frozenset[Hashable] = frozenset()
        self._starting_since: dict[str, float] = {}

    def look(self, tasks: Iterable[Task], *others: Hashable) -> None:
        """What there is now. A task that takes another step moves, and so does one in the start period of its health check."""
        now, tasks = trio.current_time(), list(tasks)
        seen = frozenset([*others, *((task.id, task.status.state, _progress(task)) for task in tasks)])
        starting = [task for task in tasks if task.status.state is TaskState.STARTING]
        self._starting_since = {task.id: self._starting_since.get(task.id, now) for task in starting}
        if seen != self._seen or any(now - self._starting_since[task.id] < _start_period_s(task) for task in starting):
            self._seen, self.since = seen, now


def _progress(task: Task) -> str:
    """How far its image is."""
    return task.status.message if task.status.state is TaskState.PREPARING else ""


def _start_period_s(task: Task) -> float:
    check = check_of(task.spec.container_spec)
    return pace_of(check).start_period_s if check is not None else 0.0
