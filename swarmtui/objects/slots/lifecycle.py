"""Says where a task is in its life. Its observed state (`status.state`) and its desired state only ever increase."""

from collections.abc import Iterable

from swarmtui.objects.causes import was_evicted, was_lost_in_restart
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState

ENDED_BY_ITSELF = frozenset({TaskState.COMPLETE, TaskState.FAILED, TaskState.REJECTED})
"""The states of a task that ended on its own, which excludes SHUTDOWN and ORPHANED."""


def is_runnable(task: Task) -> bool:
    """Whether the task is meant to run, now or after a delay. Such a task occupies its slot."""
    return task.desired_state <= TaskState.RUNNING


def is_running(task: Task) -> bool:
    """Whether the task runs and is meant to. With a health check, it runs once that has passed."""
    return task.status.state is TaskState.RUNNING and task.desired_state is TaskState.RUNNING


def has_ended(task: Task) -> bool:
    return task.status.state.is_terminal


def died_with_its_node(task: Task) -> bool:
    """Whether the task was lost in a restart of its node that was too quick for the node to be marked Down."""
    return task.status.state is TaskState.FAILED and was_lost_in_restart(task.status)


def ended_by_itself(task: Task) -> bool:
    """Whether the task's program exited or could not start, as opposed to being stopped, lost or evicted."""
    return task.status.state in ENDED_BY_ITSELF and not died_with_its_node(task) and not was_evicted(task.status)


def creation_order(task: Task) -> tuple[int, str]:
    """Return a key that sorts tasks oldest first. A task's `spec_version` is set once, when it is created."""
    return (task.spec_version, task.id)


def newest_tasks(tasks: Iterable[Task]) -> Iterable[Task]:
    """Return the last task of each slot."""
    return {task.name: task for task in sorted(tasks, key=lambda task: task.spec_version)}.values()
