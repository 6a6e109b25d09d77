"""Remembers the ends of tasks that their nodes have reported, until the records have them too.

Only a leader can record that a task has ended. Without one, the records would show a dead process as running.
"""

from collections.abc import Iterable

import attrs
from msgspec import UNSET

from swarmtui.objects.events import Event
from swarmtui.objects.events.data import TaskReport
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.states import TaskCause, TaskState

ENDS_MAX = 5000  # a node's earlier events can name tasks that are no longer on record


class ReportedEnds:
    def __init__(self) -> None:
        self._ends: dict[str, TaskStatus] = {}  # by task ID, oldest first

    def apply_event(self, event: Event) -> bool:
        """Record the task's end, if the event is a node's report of one. Return whether it is."""
        report = TaskReport.from_event(event)
        if report is None or report.exit_code is UNSET:  # only a task's own node sends an exit code
            return False
        state = TaskState.__members__.get(report.state.upper())
        if state is None or not state.is_terminal:
            return False
        self._ends[event.object] = _status_from(report, state, event.time)
        if len(self._ends) > ENDS_MAX:
            del self._ends[next(iter(self._ends))]
        return True

    def forget_recorded(self, tasks: Iterable[Task]) -> None:
        for task in tasks:
            if task.status.state.is_terminal:
                self._ends.pop(task.id, None)

    def with_end(self, task: Task) -> Task:
        """Return the task as a leader would record it now."""
        end = self._ends.get(task.id)
        if end is None or task.status.state.is_terminal:
            return task
        healthy_s = end.timestamp - task.status.timestamp if task.status.state is TaskState.RUNNING else 0.0
        return attrs.evolve(task, status=attrs.evolve(end, healthy_s=max(0.0, healthy_s)))


def _status_from(report: TaskReport, state: TaskState, time: float) -> TaskStatus:
    """Build a task's final status from its event. Older nodes and recordings give only the exit code."""
    exit_code = report.exit_code if isinstance(report.exit_code, int) else None
    has_exited = state is TaskState.FAILED and bool(exit_code)
    older_error = f"exit {exit_code}" if has_exited else ""
    older_cause = TaskCause.EXITED.value if has_exited else ""
    return TaskStatus(
        state,
        timestamp=time,
        exit_code=exit_code,
        error=older_error if report.error is None else report.error,
        cause=older_cause if report.end_cause is None else report.end_cause,
        detail=report.detail or "",
        ended_by_user=bool(report.by_user),
    )
