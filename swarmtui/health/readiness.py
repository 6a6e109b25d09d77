"""Says which verdicts end a wait for a service. The callers differ only in their policy:

            who                                 ready when                                   gives up early
    UP      `up -d`                             the new tasks run, or can get no further     on any lasting failure
    CHANGE  `scale`, updates, restarts, deploy  as UP, with all placed and old tasks gone    unless an update decides
    WORKING the first rule of `working`         every replica is healthy or has completed    as `working` says

A replica is healthy when its node runs, it is not paused, and it passes its health check. Without a check it must have
run for HEALTHY_AFTER_S, as for `depends_on`.
"""

from msgspec import Struct

from swarmtui.health.troubles import Trouble, TroubleKind, explain_delay
from swarmtui.health.verdict import ServiceVerdict
from swarmtui.objects.health import (
    enabled_health_check,
    fails_health_check,
    is_paused,
    is_stable,
    is_unhealthy,
    seconds_in_state,
)
from swarmtui.objects.jobs import run_progress
from swarmtui.objects.records import Task
from swarmtui.objects.slots.account import SlotAccount
from swarmtui.objects.slots.crash_loops import find_crash_loop
from swarmtui.objects.slots.lifecycle import is_runnable
from swarmtui.objects.specs import replicas_of
from swarmtui.objects.states import FailureAction, TaskState
from swarmtui.objects.updates import active_update_config, current_update


class Policy(Struct, frozen=True, kw_only=True):
    """What a command requires of a service before it stops waiting."""

    needs_health: bool  # whether every replica must be healthy or have completed
    needs_convergence: bool  # whether every task must be placed, and the old ones gone
    # Whether to keep waiting after a failure that the cluster will still act on: an update in progress may pause or
    # roll back, and an unhealthy task may be replaced.
    trusts_updates: bool


UP = Policy(needs_health=False, needs_convergence=False, trusts_updates=False)
CHANGE = Policy(needs_health=False, needs_convergence=True, trusts_updates=True)
WORKING = Policy(needs_health=True, needs_convergence=True, trusts_updates=True)


def why_not_ready(verdict: ServiceVerdict, policy: Policy, now: float, *, must_complete: bool = False) -> str:
    """Return why the wait must go on, or "". With `must_complete`, other services wait for this one to exit."""
    if policy.needs_health:
        return _why_unhealthy(verdict, now)
    convergence = verdict.convergence
    if policy.needs_convergence:
        is_ready = convergence.is_converged or convergence.is_over
    elif must_complete and (convergence.running or not convergence.is_over):
        is_ready = bool(convergence.stuck)  # It has not completed, but a task that fits no node never will.
    else:
        is_ready = convergence.is_settled or convergence.running >= convergence.wanted
    return "" if is_ready else describe_progress(verdict, must_complete=must_complete)


def is_fatal(trouble: Trouble, verdict: ServiceVerdict, policy: Policy, *, has_new_exit: bool) -> bool:
    """Whether the trouble ends the wait at once.

    `has_new_exit` says that a task has exited since the wait began. Earlier exits are not fatal, because the command
    may have just fixed their cause.
    """
    if policy.needs_health or (policy.trusts_updates and _is_left_to_update(verdict)):
        return False
    if trouble.kind in (TroubleKind.CRASHING, TroubleKind.NOT_STARTING, TroubleKind.FAILED):
        return has_new_exit
    if trouble.kind is TroubleKind.UNHEALTHY:  # an unhealthy old task may be the very reason for the command
        counts_as_unhealthy = fails_health_check if policy.trusts_updates else is_unhealthy
        return any(is_runnable(task) and counts_as_unhealthy(task) for slot in verdict.slots for task in slot.attempts)
    return trouble.kind is TroubleKind.PAUSED


def _is_left_to_update(verdict: ServiceVerdict) -> bool:
    """Whether an open update will still act on a failure, or has slots left to try.

    An update that tolerates its failures may never end: with start-first, it keeps trying beside the old tasks.
    """
    update = current_update(verdict.service)
    if update is None:
        return False
    unfinished_slots = [slot for slot in verdict.slots if slot.is_wanted and not slot.is_updated]
    if not update.slots or not unfinished_slots or not all(map(_has_failed_attempt, unfinished_slots)):
        return True
    config = active_update_config(verdict.service)
    if config.failure_action is FailureAction.CONTINUE:
        return False
    return sum(map(_has_failed_attempt, verdict.slots)) / update.slots > config.max_failure_ratio


def _has_failed_attempt(slot: SlotAccount) -> bool:
    return bool(slot.exits or slot.failure) or any(map(fails_health_check, slot.attempts))


def describe_progress(verdict: ServiceVerdict, waits_for: str = "", *, must_complete: bool = False) -> str:
    """Say how far the service has got. `waits_for` replaces the reason that its tasks give for the delay."""
    convergence = verdict.convergence
    if must_complete and convergence.running:
        return f"{convergence.service} has not completed yet"
    text = f"{convergence.service} has {convergence.running} of {convergence.wanted} tasks running"
    if convergence.updating:
        text = (
            f"{convergence.service}: {convergence.running} of {convergence.wanted} tasks updated, "
            f"{convergence.serving_count} serving"
        )
    return _with_reason(text, waits_for or explain_delay(verdict.service, convergence))


def _why_unhealthy(verdict: ServiceVerdict, now: float) -> str:
    """Return why the service does not meet the WORKING policy yet, or "" if it does."""
    service = verdict.service
    name = service.name
    if service.stopped:
        return f"{name} is stopped"
    trouble = verdict.trouble(now)
    if service.is_job:
        run = run_progress(service, verdict.tasks)
        return "" if run.is_complete else _with_reason(f"{name}: {run}", run.error)
    wanted_count = verdict.convergence.wanted
    if replicas_of(service.mode) is None:
        wanted_count = max(1, wanted_count)  # a global service has no tasks at first
    if (healthy_count := _count_healthy(verdict, now)) < wanted_count:
        reason = trouble.reason if trouble else _last_error(verdict)
        return _with_reason(f"{name} has {healthy_count} of {wanted_count} healthy tasks", reason)
    if trouble is not None:
        return trouble.text
    crash_loop = find_crash_loop(verdict.slots, now) if wanted_count else None
    if crash_loop:  # the tasks keep exiting with code 0
        return f"{name} is {crash_loop.text(now)}"
    running_count = sum(task.status.state is TaskState.RUNNING for task in verdict.tasks)
    return f"{name} has tasks that are still stopping" if running_count > wanted_count else ""


def has_exited_before_healthy(verdict: ServiceVerdict) -> bool:
    """Whether a task exited with code 0 before it passed its health check.

    That need not be a failure: a one-off script may have inherited a check that was meant for a server.
    """
    if verdict.service.is_job or enabled_health_check(verdict.service.spec.task_template.container_spec) is None:
        return False
    return any(not task.status.healthy_s for task in verdict.completed_tasks)


def describe_replaced_script(verdict: ServiceVerdict, since: float) -> str:
    """Return a warning if a change replaced running tasks with ones that have all exited with code 0, or else "".

    `since` is the time of the change, in seconds since the epoch. Only tasks that were stopped after it count.
    """
    if verdict.service.is_job or not verdict.has_completed:
        return ""
    stopped_statuses = (task.status for task in verdict.tasks if task.status.state is TaskState.SHUTDOWN)
    if not any(status.healthy_s and status.timestamp >= since for status in stopped_statuses):
        return ""
    return f"the new tasks of {verdict.service.name} exited with code 0; they replaced running tasks, and none runs now"


def is_younger(task: Task, age_s: float, now: float) -> bool:
    return 0 <= now - task.status.timestamp < age_s  # the clock may have been set back


def _count_healthy(verdict: ServiceVerdict, now: float) -> int:
    """Count the slots whose current task is healthy, plus those that have ended without a failure."""
    running_tasks = [slot.serving for slot in verdict.slots if slot.serving is not None and slot.is_updated]
    stable_tasks = [task for task in running_tasks if is_stable(task.spec.container_spec, seconds_in_state(task, now))]
    healthy_tasks = [task for task in stable_tasks if not is_paused(task) and not is_unhealthy(task)]
    return len(healthy_tasks) + verdict.convergence.ended - len(verdict.convergence.failures)


def _last_error(verdict: ServiceVerdict) -> str:
    errors = [(task.status.timestamp, task.status.error) for task in verdict.tasks if task.status.error]
    return max(errors, default=(0, ""))[1]


def _with_reason(text: str, reason: str) -> str:
    return f"{text}: {reason}" if reason else text
