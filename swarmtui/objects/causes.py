"""Reads why a task is in its state, and describes that briefly. Code decides by the cause, never by a status's text."""

from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.states import TaskCause

NO_NODE_FITS = "no node fits"


def why_no_node_fits(task: Task) -> str:
    """Return why each node was refused, quoting the task's placement constraints, or "" if that is not its problem."""
    if task.status.cause != TaskCause.NO_NODE:
        return ""
    constraints = " and ".join(task.spec.placement.constraints)
    return task.status.detail_quoting(constraints) if constraints else task.status.detail


def why_unhealthy(status: TaskStatus) -> str:
    return status.detail or status.error


def was_lost_in_restart(status: TaskStatus) -> bool:
    """Whether the task's node died and came back before the leader noticed. The task is then lost, not failed."""
    return status.cause == TaskCause.NODE_RESTARTED


def was_evicted(status: TaskStatus) -> bool:
    """Whether the leader ended the task because it no longer fits its node. That does not count as a failure."""
    return status.cause == TaskCause.EVICTED


def runs_step(status: TaskStatus) -> bool:
    return status.cause == TaskCause.RUNS_STEP


def is_held_by_steps(status: TaskStatus) -> bool:
    """Whether the task's program has yet to start, because this task or another one runs a `pre_start` step."""
    return status.cause in (TaskCause.RUNS_STEP, TaskCause.AWAITS_STEPS)


def has_failed_step(status: TaskStatus) -> bool:
    """Whether a `pre_start` step has kept the task from starting. Only a user's command tries that again."""
    return status.cause == TaskCause.STEP_FAILED


def brief_error(status: TaskStatus) -> str:
    """Return the task's error for a narrow column, as in `exit 1: KeyError: 'database'`."""
    match status.cause:
        case TaskCause.EXITED:
            return f"exit {status.exit_code}: {status.detail}" if status.detail else f"exit {status.exit_code}"
        case TaskCause.NO_NODE:
            return f"{NO_NODE_FITS}: {status.detail}"
    return status.error


def with_brief_exit(text: str, status: TaskStatus) -> str:
    """Return a text that quotes the error of a task that exited, with that error in its brief form."""
    return text.replace(status.error, brief_error(status)) if status.cause == TaskCause.EXITED else text


def explain_exit(status: TaskStatus) -> str:
    """Return what best explains a task's end: the program's last output, or else its exit code or its error."""
    if status.cause == TaskCause.EXITED:
        return status.detail or brief_error(status)
    return status.error
