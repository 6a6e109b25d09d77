"""NEW -> PENDING: allocates cluster-wide resources for a task before it is scheduled (swarmkit manager/allocator).

Tasks currently need none, because each node chooses its own ports. The orchestrators therefore create tasks as PENDING,
which saves one consensus round per task. This loop only handles tasks that other writers create as NEW.
"""

from typing import ClassVar

from swarmtui.manager.reconciler import Decision, Moment, Reconciler
from swarmtui.objects.operations import Advance
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.states import TaskState
from swarmtui.store import Change


def pending_status(wall: float) -> TaskStatus:
    return TaskStatus(TaskState.PENDING, timestamp=wall, message="pending task scheduling")


class Allocator(Reconciler):
    """Advances NEW tasks to PENDING. Keys are task IDs."""

    name: ClassVar[str] = "allocator"
    tables: ClassVar[frozenset[str]] = frozenset({Task.TABLE})

    def on_change(self, change: Change, moment: Moment) -> None:
        task = change.after
        if isinstance(task, Task) and task.status.state is TaskState.NEW:
            self.mark_dirty([task.id])

    def rescan(self, moment: Moment) -> None:
        self.mark_dirty(task.id for task in self.store.tasks() if task.status.state is TaskState.NEW)

    def decide(self, key: str, moment: Moment) -> Decision | None:
        task = self.store.get(Task, key)
        if task is None or task.status.state is not TaskState.NEW or task.desired_state > TaskState.COMPLETE:
            return None
        return Decision((key,), (Advance(task_id=key, status=pending_status(moment.wall)),))
