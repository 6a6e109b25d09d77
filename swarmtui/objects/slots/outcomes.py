"""Decides whether a new task has passed or failed in an update.

A task created during an update is monitored for `Task.monitor_s`. Its agent measures that period and reports when the
task has passed it. swarmkit uses the leader's clock instead, which keeps running while the task's node is dead.

    the task                                                   outcome
    was healthy for the monitor period                         passed
    exited with 0 in place of a server's running task          failed
    exited with 0, and its restart condition is not `any`      passed
    ended by itself in any other way, or is unhealthy          failed
    is starting, or was lost or stopped                        pending
"""

import enum

from swarmtui.objects.health import HEALTHY_AFTER_S, fails_health_check
from swarmtui.objects.records import Task
from swarmtui.objects.slots.lifecycle import ended_by_itself
from swarmtui.objects.states import RestartCondition, TaskState


class AttemptOutcome(enum.Enum):
    PENDING = enum.auto()
    PASSED = enum.auto()
    FAILED = enum.auto()


def task_outcome(task: Task) -> AttemptOutcome:
    if task.status.passed_monitor or has_completed(task):
        return AttemptOutcome.PASSED
    if ended_by_itself(task) or fails_health_check(task):
        return AttemptOutcome.FAILED
    return AttemptOutcome.PENDING


def has_completed(task: Task) -> bool:
    """Whether the task exited with code 0, and was allowed to end."""
    if task.status.state is not TaskState.COMPLETE:
        return False
    if task.job_iteration:
        return True
    return task.spec.restart_policy.condition is not RestartCondition.ANY and not has_exited_too_soon(task)


def has_exited_too_soon(task: Task) -> bool:
    """Whether a server's new task exited with code 0 before it had shown that it keeps running."""
    status = task.status
    if not task.must_keep_running or status.state is not TaskState.COMPLETE or status.ended_by_user:
        return False
    return not has_kept_running(task)


def has_kept_running(task: Task) -> bool:
    """Whether the task passed its monitor period or, without one, did not exit at once. It must have ended."""
    return task.status.passed_monitor or task.status.healthy_s > max(task.monitor_s, HEALTHY_AFTER_S)
