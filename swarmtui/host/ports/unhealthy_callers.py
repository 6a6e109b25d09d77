"""Lets the members of a clustered program reach each other before they are healthy. Does no I/O.

A connection to a port without a healthy task waits for one. Only after that wait does it go to a task that is not
healthy, which might answer with an error. That is too late for a member that gives up sooner, and needs the connection
to become healthy itself. Once such a caller has given up on a task, its connections to that task no longer wait.

A port that was closed after a kill refuses all connections, so it must reopen if members may be waiting for each other.
"""

import math
from collections.abc import Iterable, Sequence

from swarmtui.host.ports.targets import PortTarget
from swarmtui.objects.records import Task


class UnhealthyCallers:
    """Follows the tasks that run but are not healthy. Callers are task IDs, and times are monotonic seconds."""

    def __init__(self) -> None:
        self._since: dict[str, float] = {}  # since when each task has been running without being healthy, by its ID
        self._given_up: set[tuple[str, str]] = set()  # the IDs of a caller and of its target

    def update(self, tasks: Iterable[Task], now: float) -> None:
        """`tasks` are those that run without being healthy now."""
        self._since = {task.id: self._since.get(task.id, now) for task in tasks}
        self._given_up = {pair for pair in self._given_up if all(id in self._since for id in pair)}

    @property
    def task_ids(self) -> Iterable[str]:
        return self._since.keys()

    def note_given_up(self, caller: str, targets: Sequence[PortTarget]) -> None:
        """Record that the caller closed a connection while it was waiting for these targets."""
        self._given_up.update((caller, target.task.id) for target in targets)

    def given_up_on(self, caller: str, targets: Sequence[PortTarget]) -> list[PortTarget]:
        """Return those of the targets that the caller has given up on before, and need not wait for again."""
        return [target for target in targets if (caller, target.task.id) in self._given_up]

    def waiting_since(self, targets: Sequence[PortTarget]) -> float:
        """Return the time since which a target and some other task have both been unhealthy, or infinity."""
        target_ids = {target.task.id for target in targets}
        target_since = min((since for id, since in self._since.items() if id in target_ids), default=math.inf)
        caller_since = min((since for id, since in self._since.items() if id not in target_ids), default=math.inf)
        return max(target_since, caller_since)
