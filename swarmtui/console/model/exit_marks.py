"""Builds the lines that mark each exit and restart of a task in its output.

An `ExitMark` is such a line. It is unrelated to `Mark`, a node's status update.
"""

from collections.abc import Sequence

import attrs

from swarmtui.console.model.services import TaskRow
from swarmtui.objects.states import TaskState


@attrs.frozen
class ExitMark:
    """A line about a task, drawn in the style `ink`. If it `is_start`, it belongs above all output of the task.

    If `has_time` is false, `time` is not shown and only orders the mark among the lines.
    """

    task_id: str
    time: float
    text: str
    ink: str
    is_start: bool = False
    has_time: bool = True


def marks_of(tasks: Sequence[TaskRow]) -> list[ExitMark]:
    """Return the marks of these started tasks, which are ordered newest first within each slot."""
    oldest = {task.name: task.id for task in tasks}
    predecessors: dict[str, TaskRow | None] = {}  # by task ID
    latest_in_slot: dict[str, TaskRow] = {}
    for task in reversed(tasks):
        predecessors[task.id] = latest_in_slot.get(task.name)
        latest_in_slot[task.name] = task
    marks = []
    for task in tasks:
        is_restart = task.restarts or task.id != oldest[task.name]
        if is_restart and task.state is not TaskState.REJECTED:
            time = task.started_at or task.since
            text = "started as a replacement" if _overlaps(predecessors.get(task.id), time) else "restarted"
            marks.append(ExitMark(task.id, time, text, "good", is_start=True, has_time=bool(task.started_at)))
        if ending := _ending(task):
            marks.append(ExitMark(task.id, task.since, *ending, has_time=bool(task.since)))
    return marks


def _overlaps(old: TaskRow | None, time: float) -> bool:
    """Whether the slot's previous task still ran at this time, as in a start-first update."""
    if old is None:
        return False
    return _ending(old) is None or (old.state is TaskState.SHUTDOWN and old.since > time)


def _ending(task: TaskRow) -> tuple[str, str] | None:
    """Return how the task ended and the style for it, or None if it has not."""
    match task.state:
        case TaskState.COMPLETE:
            return "exited with code 0", "strong"
        case TaskState.FAILED if task.exit_code:
            return f"exited with code {task.exit_code}", "bad"
        case TaskState.FAILED:
            return f"failed: {task.error}", "bad"
        case TaskState.REJECTED:
            return f"could not start: {task.error}", "bad"
        case TaskState.SHUTDOWN:
            return "stopped", "strong"
    return (f"lost with {task.node}", "bad") if task.is_lost else None
