"""Detects crash loops from the way a service's tasks exited.

A crashing service is running most of the time, so task counts do not reveal it. A loop starts when three exits occur
within WINDOW_S, counting only the time that the tasks were healthy. It ends after QUIET_S without an exit. Programs
that keep exiting with 0, and tasks that never start, also form loops, with different messages.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec import Struct
from msgspec.structs import replace

from swarmtui.objects.causes import cause_of, last_words, was_lost_in_restart
from swarmtui.objects.counting import has_used_restart_attempts, without_removed_slots
from swarmtui.objects.jobs import run_progress
from swarmtui.objects.matching import matches_spec, predates_start
from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.states import RestartCondition, TaskCause, TaskState

WINDOW_S = 30.0
QUIET_S = 60.0  # a crash loop ends after this long without an exit; must exceed any restart delay
EXITS_MIN = 3
RECOVERED_AFTER_S = 10.0  # the shortest run that ends a crash loop


class TaskExit(Struct, frozen=True):
    """An exit that nobody requested. `at` is its time in epoch seconds, and `why` is the task's `last_words`.

    `restarted` is whether the task gets replaced, and `ran` whether its program was started at all.
    """

    task_id: str
    at: float
    why: str
    failed: bool = True
    restarted: bool = True
    healthy_s: float = 0.0
    ran: bool = True
    by_user: bool = False  # the user killed or stopped the task, so it does not count towards a loop
    given_up: bool = False  # its slot has used all restart attempts, so it has failed and no longer loops


class CrashLoop(Struct, frozen=True):
    """A crash loop: its number of restarts, its start time and its latest error."""

    restarts: int
    since: float
    why: str
    failed: bool = True
    ran: bool = True

    def text(self, now: float) -> str:
        """Describe the loop, as in `crashing: 9 restarts in 40 s: KeyError: 'database'`."""
        seconds = max(1, round(now - self.since))
        span = f"{seconds} s" if seconds < 120 else f"{seconds // 60} min"
        if not self.ran:
            return f"not starting: {self.restarts} attempts in {span}: {self.why}"
        label = "crashing" if self.failed else "exiting repeatedly"
        return f"{label}: {self.restarts} restarts in {span}{f': {self.why}' if self.why else ''}"


def unrequested_exit(task: Task) -> TaskExit | None:
    """Return the task's exit, or None if it is alive, was stopped, was lost with its node, or completed as intended."""
    status = task.status
    if status.state is TaskState.COMPLETE and task.job_iteration:
        return None
    if status.state is TaskState.COMPLETE and task.spec.restart_policy.condition is RestartCondition.ANY:
        return TaskExit(
            task.id,
            status.timestamp,
            status.error,
            failed=False,
            healthy_s=status.healthy_s,
            by_user=status.ended_by_user,
        )
    if status.state not in (TaskState.FAILED, TaskState.REJECTED) or was_lost_in_restart(status):
        return None
    restarted = task.spec.restart_policy.condition is not RestartCondition.NONE
    return TaskExit(
        task.id,
        status.timestamp,
        last_words(status),
        restarted=restarted,
        healthy_s=status.healthy_s,
        ran=_was_started(status),
        by_user=status.ended_by_user,
    )


def _was_started(status: TaskStatus) -> bool:
    """Whether the task's program was started. A container can fail to start even after it was prepared."""
    return status.state is not TaskState.REJECTED and cause_of(status) != TaskCause.NOT_STARTED


def failure_hint(service: Service, tasks: Iterable[Task]) -> str:
    """Return a hint with the command that shows the last failure. A program that never ran has no logs."""
    last = max(list_exits(service, tasks), key=lambda end: end.at, default=None)
    command = "logs" if last is None or last.ran else "service ps --no-trunc"
    return f"see: swarmtui {command} {service.name}"


def list_exits(service: Service, tasks: Iterable[Task]) -> list[TaskExit]:
    """Return the unrequested exits of the tasks that run the service's current spec.

    For a job, count only slots that failed repeatedly and are still being retried.
    """
    if service.is_job:
        tasks = list(tasks)
        run = run_progress(service, tasks)
        looping = {task.name for task in run.active if task.restarts >= EXITS_MIN}
        tasks = [task for task in tasks if task.name in looping]
    tasks = without_removed_slots(service, (task for task in tasks if task.service_id == service.id))
    own = (task for task in tasks if matches_spec(task, service))
    current = [task for task in own if not predates_start(task, service) and not _predates_update(task, service)]
    newest = {task.name: task for task in sorted(current, key=lambda task: task.spec_version)}
    given_up = {name for name, task in newest.items() if _is_given_up(task)}
    ends = ((task, unrequested_exit(task)) for task in current)
    return [replace(end, given_up=task.name in given_up) for task, end in ends if end is not None]


def _is_given_up(newest: Task) -> bool:
    """Whether a slot's newest task has ended, and `max_attempts` allows no other."""
    was_not_replaced = newest.desired_state > TaskState.RUNNING and newest.spec.restart_policy.max_attempts > 0
    return newest.status.state.is_terminal and (was_not_replaced or has_used_restart_attempts(newest))


def _predates_update(task: Task, service: Service) -> bool:
    """Whether the task predates the current update. This avoids comparing specs, which may be redacted."""
    update = service.update_status
    return update is not None and task.service_spec_version != service.spec_version and task.version < update.since


def crash_loop(exits: Iterable[TaskExit], now: float) -> CrashLoop | None:
    """Return the crash loop that these exits form, or None. Exits in the future, after a clock change, are ignored."""
    crashes = (end for end in exits if end.restarted and not end.by_user and not end.given_up)
    recent = sorted((end for end in crashes if end.at - now <= WINDOW_S), key=lambda end: end.at)
    if len(recent) < EXITS_MIN or now - recent[-1].at > QUIET_S:
        return None
    first = len(recent)
    while first >= EXITS_MIN and sum(end.healthy_s for end in recent[first - EXITS_MIN + 1 : first]) <= WINDOW_S:
        first -= 1
    if first == len(recent):
        return None
    begin = first - EXITS_MIN + 1
    last = recent[-1]
    return CrashLoop(len(recent) - begin, recent[begin].at, last.why, last.failed, last.ran)


def find_crash_loop(service: Service, tasks: Iterable[Task], now: float) -> CrashLoop | None:
    """Return the service's crash loop, unless it has none or has recovered from it. Successful exits count too."""
    tasks = list(tasks)
    exits = list_exits(service, tasks)
    loop = crash_loop(exits, now)
    return None if loop is None or _has_recovered(tasks, exits, now) else loop


def _has_recovered(tasks: Sequence[Task], exits: Sequence[TaskExit], now: float) -> bool:
    """Whether all tasks have run clearly longer since the last exit than those that crashed did."""
    latest = sorted(exits, key=lambda end: end.at)[-EXITS_MIN:]
    proof_s = min(WINDOW_S, max(RECOVERED_AFTER_S, 2 * max(end.healthy_s for end in latest)))
    current = [task.status for task in tasks if task.desired_state <= TaskState.RUNNING]
    if not current or any(status.state is not TaskState.RUNNING for status in current):
        return False
    return now - max(latest[-1].at, *(status.timestamp for status in current)) >= proof_s
