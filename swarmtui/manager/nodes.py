"""Checks a node's state for the orchestrators, and marks tasks as ORPHANED when their node stays down.

If a node is removed, Down or drained, the orchestrators restart its tasks elsewhere. If the node returns, its agent
stops the old tasks. A paused, unknown or disconnected node keeps its tasks.

An ORPHANED task is one whose node is not expected to report its end any more. The state is Docker's.
"""

from collections.abc import Callable
from typing import ClassVar

from swarmtui.manager.reconciler import Decision, Moment, Narration, Reconciler
from swarmtui.objects.events import EventKind
from swarmtui.objects.operations import OPERATIONS_MAX, Advance, Require
from swarmtui.objects.records import Node, Task, TaskStatus
from swarmtui.objects.states import Availability, NodeState, TaskState
from swarmtui.store import Change, Store

ORPHANED_AFTER_S = 24 * 3600.0
# How many tasks one transaction can end. Each takes two operations, and one is left for a condition on the node.
ENDED_TASKS_MAX = (OPERATIONS_MAX - 1) // 2


def is_paused(node: Node) -> bool:
    return node.spec.availability is Availability.PAUSE


def end_task(task: Task, status: TaskStatus) -> tuple[Require, Advance]:
    """Return the operations that mark a task as ended. They fail if the task has changed in the meantime."""
    return Require(Task.TABLE, task.id, version=task.version), Advance(task.id, status=status)


class Orphaner(Reconciler):
    """Marks tasks as ORPHANED when their node is removed or has been Down for a day. Keys are node IDs."""

    name: ClassVar[str] = "orphaner"
    tables: ClassVar[frozenset[str]] = frozenset({Node.TABLE})

    def __init__(self, store: Store, new_id: Callable[[], str]) -> None:
        super().__init__(store, new_id)
        self._down_since: dict[str, float] = {}

    def on_change(self, change: Change, moment: Moment) -> None:
        node = change.after or change.before
        if node is not None:
            self.mark_dirty([node.id])

    def rescan(self, moment: Moment) -> None:
        self.mark_dirty(node.id for node in self.store.all(Node))
        self.mark_dirty(task.node_id for task in self.store.tasks() if task.node_id)

    def decide(self, key: str, moment: Moment) -> Decision | None:
        node = self.store.get(Node, key)
        if node is not None:
            if node.status.state is not NodeState.DOWN:
                self._down_since.pop(key, None)
                return None
            since = self._down_since.setdefault(key, moment.now)
            if moment.now < since + ORPHANED_AFTER_S:
                self.requeue_at(key, since + ORPHANED_AFTER_S)
                return None
        node_tasks = self.store.tasks(node_id=key)
        lost_tasks = [task for task in node_tasks if TaskState.ASSIGNED <= task.status.state <= TaskState.RUNNING]
        if not lost_tasks:
            return None
        error = "its node was removed" if node is None else "its node has been down for a day"
        status = TaskStatus(TaskState.ORPHANED, timestamp=moment.wall, message="orphaned", error=error)
        operations = tuple(operation for task in lost_tasks[:ENDED_TASKS_MAX] for operation in end_task(task, status))
        noun = "task" if len(lost_tasks) == 1 else "tasks"
        narration = Narration(EventKind.NODE, f"{len(lost_tasks)} {noun} orphaned: {error}", object=key)
        return Decision((key,), operations, (narration,), more=len(lost_tasks) > ENDED_TASKS_MAX)
