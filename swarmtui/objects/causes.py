"""Reads why a task is in its state, and describes that briefly. Code decides by the cause, never by a status's text."""

from swarmtui.objects import older_wording
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.states import TaskCause

NO_NODE_FITS = "no node fits"


def cause_of(status: TaskStatus) -> str:
    """Return the status's `TaskCause`, or a word that only a later release knows."""
    return status.cause or older_wording.task_cause(status.message, status.error)[0]


def detail_of(status: TaskStatus) -> str:
    """Return the detail that goes with the status's cause, as listed in `TaskCause`, or ""."""
    return status.detail if status.cause else older_wording.task_cause(status.message, status.error)[1]


def why_no_node_fits(task: Task) -> str:
    """Return why each node was refused, quoting the task's placement constraints, or "" if that is not its problem."""
    if cause_of(task.status) != TaskCause.NO_NODE:
        return ""
    constraints = " and ".join(task.spec.placement.constraints)
    if not constraints:
        return detail_of(task.status)
    return task.status.detail_with_constraints or older_wording.with_constraints(detail_of(task.status), constraints)


def why_unhealthy(status: TaskStatus) -> str:
    return status.detail or older_wording.why_unhealthy(status.error)


def was_lost_in_restart(status: TaskStatus) -> bool:
    """Whether the task's node died and came back before the leader noticed. The task is then lost, not failed."""
    return cause_of(status) == TaskCause.NODE_RESTARTED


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
    match cause_of(status):
        case TaskCause.EXITED:
            code = status.exit_code if status.cause else older_wording.exit_code(status.error)
            detail = detail_of(status)
            return f"exit {code}: {detail}" if detail else f"exit {code}"
        case TaskCause.NO_NODE:
            return f"{NO_NODE_FITS}: {detail_of(status)}"
    return status.error


def with_brief_exit(text: str, status: TaskStatus) -> str:
    """Return a text that quotes the error of a task that exited, with that error in its brief form."""
    return text.replace(status.error, brief_error(status)) if cause_of(status) == TaskCause.EXITED else text


def explain_exit(status: TaskStatus) -> str:
    """Return what best explains a task's end: the program's last output, or else its exit code or its error."""
    if cause_of(status) == TaskCause.EXITED:
        return detail_of(status) or brief_error(status)
    return status.error
