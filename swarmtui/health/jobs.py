"""Decides whether the wait for a job goes on, and whether the job has failed."""

import enum
from collections.abc import Iterable, Sequence

from msgspec import Struct

from swarmtui.objects.dependencies import waits_for_port
from swarmtui.objects.jobs import JobRun, is_of_current_run, is_run_requested, job_status_of
from swarmtui.objects.records import JobStatus, Service, Task
from swarmtui.objects.slots.account import SlotAccount
from swarmtui.objects.slots.crash_loops import EXITS_MIN, CrashLoop, failure_hint, find_crash_loop
from swarmtui.objects.states import TaskCause, TaskState


class JobState(enum.Enum):
    INTERRUPTED = enum.auto()  # it was stopped during the wait, before it completed
    STOPPED = enum.auto()
    SCHEDULED = enum.auto()  # the user has started no run, so there is nothing to wait for
    DONE = enum.auto()  # its run is over, but may have failed
    UNFINISHED = enum.auto()


class JobFailure(Struct, frozen=True):
    problem: str
    advice: str = ""


def judge_job(service: Service, run: JobRun, tasks: Iterable[Task], *, was_stopped: bool) -> JobState:
    """`was_stopped` says whether the job was stopped already when the wait began."""
    if service.stopped:
        return JobState.STOPPED if was_stopped or run.is_complete else JobState.INTERRUPTED
    status = job_status_of(service)
    # Until the leader has seen the latest spec and started any requested run, the status is of an earlier run.
    if status.spec_version != service.spec_version or is_run_requested(service):
        return JobState.UNFINISHED
    if _waits_for_schedule(service, status):
        # A scheduled run is not awaited, unless it is held up. Then the wait goes on, to report the reason.
        is_held_up = status.is_running and _is_held_up(service, tasks)
        if not is_held_up:
            return JobState.SCHEDULED
    # A scheduled job is done only once its next run is planned.
    if run.is_over and (not service.schedule or status.next_at > 0):
        return JobState.DONE
    return JobState.UNFINISHED


def find_job_failure(
    service: Service, run: JobRun, slots: Sequence[SlotAccount], now: float, *, is_done: bool
) -> JobFailure | None:
    """Return a failure that is final, or that would be retried without end."""
    name = service.name
    if is_done and run.failed:
        return JobFailure(f"{name}: {run}: {run.error}", f"see: swarmtui logs {name}")
    if is_done and not run.total and not service.wants_none:
        return JobFailure(f"{name}: no suitable node, so no task ran", "see: swarmtui node ls")
    retries = _find_endless_retries(service, slots)
    if retries is None:
        return None
    hint = failure_hint(service, slots)
    if find_crash_loop(slots, now):
        return JobFailure(f"{name} is {retries.text(now)} and will be retried; {hint}")
    return JobFailure(f"{name} keeps failing and will be retried: {retries.detail(now)}; {hint}")


def may_be_stalled(run: JobRun, *, is_snapshot_stale: bool) -> bool:
    """A task that is known to have started may take any time, as in Docker. An outdated snapshot cannot show that."""
    return is_snapshot_stale or not any(task.status.state >= TaskState.STARTING for task in run.active)


def _waits_for_schedule(service: Service, status: JobStatus) -> bool:
    """Whether the next run is planned, and no command has requested a run of the current spec.

    `ordered_by` is the version of the spec with which a command requested the run, or 0 for a scheduled run.
    """
    was_requested = status.ordered_by == service.spec_version
    return bool(service.schedule) and bool(status.next_at) and not was_requested


def _is_held_up(service: Service, all_tasks: Iterable[Task]) -> bool:
    """Whether a task of the current run waits for a dependency's port, or its successor has not started yet.

    `up` and `start` withdraw a task that waits for a port, and the leader then creates a successor.
    """
    tasks = [task for task in all_tasks if task.service_id == service.id and is_of_current_run(task, service)]
    remaining = [task for task in tasks if task.status.cause != TaskCause.WITHDRAWN]
    if any(map(waits_for_port, remaining)):
        return True
    has_withdrawn_task = len(remaining) < len(tasks)
    has_started = any(task.status.state >= TaskState.STARTING for task in remaining)
    return has_withdrawn_task and not has_started


def _find_endless_retries(service: Service, slots: Sequence[SlotAccount]) -> CrashLoop | None:
    """Return the failures of a slot that is retried without end, even if they are too slow for a crash loop.

    The first run and `max_attempts` restarts make `max_attempts + 1` exits. If a slot has had more, the limit is not
    set or does not stop the retries.
    """
    max_attempts = service.spec.task_template.restart_policy.max_attempts
    for slot in slots:
        streak = slot.streak
        if streak is None or slot.final is not None or not slot.exits:
            continue
        if streak.count >= EXITS_MIN and streak.count > max_attempts + 1:
            return CrashLoop.of(slot, streak, slot.exits[-1])
    return None
