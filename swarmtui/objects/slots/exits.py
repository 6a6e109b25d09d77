"""Describes how a slot's attempts ended, and counts those that failed in a row.

A slot's history is short, so each task carries the count from before it (`Task.streak`). Docker's tasks and those of
older releases carry none; their count begins at the oldest task that is left.
"""

from collections.abc import Sequence

from msgspec import Struct

from swarmtui.objects.causes import explain_exit
from swarmtui.objects.records import FailureStreak, Task
from swarmtui.objects.slots.lifecycle import died_with_its_node, ended_by_itself, has_ended
from swarmtui.objects.slots.outcomes import has_completed, has_exited_too_soon
from swarmtui.objects.states import TaskCause, TaskState

STREAK_ENDS_AFTER_S = 30.0  # how long a task must be healthy to end its slot's streak of failures
SERVER_EXITED = "exited with code 0, but a server must keep running"


class TaskExit(Struct, frozen=True):
    """An exit that nobody requested. `at` is its time in epoch seconds, and `why` is from `explain_exit`."""

    task_id: str
    at: float
    why: str
    failed: bool = True  # False for an exit with code 0, after which the restart condition wants a new task
    healthy_s: float = 0.0
    ran: bool = True  # whether its program was started at all
    by_user: bool = False  # the user killed or stopped the task, so it does not count towards a loop


def unrequested_exit(task: Task) -> TaskExit | None:
    """Return the task's exit, or None if it is alive, was stopped, lost or evicted, or completed as intended."""
    if not ended_by_itself(task) or has_completed(task):
        return None
    status = task.status
    is_too_soon = has_exited_too_soon(task)
    return TaskExit(
        task.id,
        status.timestamp,
        SERVER_EXITED if is_too_soon else explain_exit(status),
        failed=is_too_soon or status.state is not TaskState.COMPLETE,
        healthy_s=status.healthy_s,
        # A container can fail to start even after it was prepared.
        ran=status.state is not TaskState.REJECTED and status.cause != TaskCause.NOT_STARTED,
        by_user=status.ended_by_user,
    )


def failure_streak(attempts: Sequence[Task], now: float = 0.0) -> FailureStreak | None:
    """Return the streak of failures after these attempts, which are oldest first.

    With `now`, in epoch seconds, a last attempt that has been running for long enough ends the streak too.
    """
    streak = None
    for position, task in enumerate(attempts, start=1):
        replaced_at = attempts[position].created_at if position < len(attempts) else now
        streak = task.streak or streak
        if _healthy_time_s(task, replaced_at) > STREAK_ENDS_AFTER_S:
            streak = None
        task_exit = unrequested_exit(task)
        if task_exit is not None and not task_exit.by_user:
            streak = _with_exit(streak, task_exit)
    return streak


def first_failure_after(last: Task, now: float) -> str:
    """Return the `Task.first_failure` of the task that replaces `last`.

    That is the ID of the task that began the slot's current series of failures, or "" if there is no such series.
    """
    if has_completed(last):
        return ""
    if last.first_failure and _healthy_time_s(last, now) <= STREAK_ENDS_AFTER_S:
        return last.first_failure
    task_exit = unrequested_exit(last)
    return last.id if task_exit is not None and not task_exit.by_user else ""


def _with_exit(streak: FailureStreak | None, task_exit: TaskExit) -> FailureStreak:
    if streak is None or task_exit.at < streak.since:  # the clock may have been set back
        return FailureStreak(task_exit.at, 1)
    return FailureStreak(streak.since, streak.count + 1)


def _healthy_time_s(task: Task, replaced_at: float) -> float:
    """Return how long the task was healthy. That is an estimate if it was lost, because its node could not say."""
    status = task.status
    if died_with_its_node(task):
        return status.timestamp - task.created_at
    if has_ended(task):
        return status.healthy_s
    return replaced_at - status.timestamp if status.state is TaskState.RUNNING else 0.0
