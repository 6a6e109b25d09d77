"""Decides whether a task that exited or lost its node is replaced (swarmkit manager/orchestrator/restart).

Attempts are counted from the slot's stored tasks, not in memory, so a new leader decides as the old one did, and a
client can tell what the leader will do.

    cause     the task                                               is replaced                    an attempt
    ENDED     exited, or was rejected                                by the condition               yes
    STOPPED   was stopped by a shutdown of its node or the cluster   if it was meant to run         no
    LOST      was on a node that is Down, removed or restarted       unless the condition is none   no
    DRAINED   is on a drained node                                   as for LOST                    no
    EVICTED   does not fit its node any more                         as for LOST                    no

A user's `start` replaces the tasks that had ended by then, whatever the policy says (`predates_start`). No policy
replaces a task whose `pre_start` step has failed.

Deliberate differences from swarmkit:

- Moving to another node does not count as an attempt.
- A global service returns to a node when an update removes the constraint that excluded it, even if the condition is
  none. swarmkit does that only for a rollback.
- The time by which the restart delay has grown does not count towards the window. Otherwise the growing delay would
  keep a slot from ever using up its attempts.
"""

import enum
from collections.abc import Iterable

from swarmtui.objects.causes import has_failed_step, was_evicted
from swarmtui.objects.matching import matches_spec, predates_start
from swarmtui.objects.node_states import is_down, is_drained
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.slots.lifecycle import creation_order, died_with_its_node, ended_by_itself, has_ended, is_runnable
from swarmtui.objects.slots.outcomes import AttemptOutcome, task_outcome
from swarmtui.objects.specs import GlobalMode
from swarmtui.objects.states import RestartCondition, TaskState
from swarmtui.objects.updates import awaits_update, is_under_way, update_start_version


class ReplacementCause(enum.Enum):
    """Why a runnable task needs a replacement."""

    ENDED = "ended"
    STOPPED = "stopped"
    LOST = "lost"
    DRAINED = "drained"
    EVICTED = "evicted"


def restart_cause(task: Task, node: Node | None) -> ReplacementCause | None:
    """Return why the task must be replaced, or None. `node` is None if the task is unassigned or its node is gone."""
    if has_ended(task):
        return ReplacementCause.ENDED if ended_by_itself(task) else _cause_of_external_stop(task, node)
    if not task.node_id:
        return None
    if is_down(node):
        return ReplacementCause.LOST
    return ReplacementCause.DRAINED if is_drained(node) else None


def _cause_of_external_stop(task: Task, node: Node | None) -> ReplacementCause:
    if task.status.state is TaskState.ORPHANED or died_with_its_node(task):
        return ReplacementCause.LOST
    if was_evicted(task.status):
        return ReplacementCause.EVICTED
    return ReplacementCause.DRAINED if is_drained(node) else ReplacementCause.STOPPED


def may_restart(task: Task, cause: ReplacementCause, slot_tasks: Iterable[Task], service: Service) -> bool:
    """Whether the restart policy allows the task to be replaced. `slot_tasks` are all tasks of its slot."""
    policy = service.spec.task_template.restart_policy
    if cause is ReplacementCause.STOPPED and is_runnable(task):
        return True
    if cause is ReplacementCause.STOPPED and _was_stopped_before_update(task, service):
        return True
    if predates_start(task, service):
        return True
    if has_failed_step(task.status):
        # A replica can learn of a failure only after the user has already asked for another try.
        return 0 < task.spec_version <= service.revived
    if policy.condition is RestartCondition.NONE:
        return False
    if cause is not ReplacementCause.ENDED:
        return True
    if task.status.state is TaskState.COMPLETE and (service.is_job or policy.condition is RestartCondition.ON_FAILURE):
        return False
    return not policy.max_attempts or count_restart_attempts(task, slot_tasks, service) < policy.max_attempts


def _was_stopped_before_update(task: Task, service: Service) -> bool:
    """Whether this stopped task belongs to a global service whose spec has changed since.

    A constraint may have excluded the task's node, and the change may have removed that constraint.
    """
    if not isinstance(service.mode, GlobalMode):
        return False
    # On a Docker swarm, spec versions are checksums, and so have no order.
    has_other_spec = task.service_spec_version != service.spec_version
    return has_other_spec and task.version <= service.spec_version


def count_restart_attempts(task: Task, slot_tasks: Iterable[Task], service: Service) -> int:
    """Count the slot's restart attempts: earlier up-to-date tasks that exited within the restart policy's window."""
    window_s = service.spec.task_template.restart_policy.window_ns / SECOND_NS
    if not window_s:  # The history may have been pruned, but each task inherits the count.
        return task.restarts if matches_spec(task, service) else 0
    count = 0
    for earlier in slot_tasks:
        if creation_order(earlier) >= creation_order(task) or not ended_by_itself(earlier):
            continue
        age_s = task.status.timestamp - earlier.status.timestamp  # negative if the clock was set back
        backoff_s = max(0.0, task.backoff_s - earlier.backoff_s)
        if 0 <= age_s <= window_s + backoff_s and is_attempt(earlier, service):
            count += 1
    return count


def is_attempt(task: Task, service: Service, node: Node | None = None) -> bool:
    """Whether the task is an attempt at the service's current version, since that was last applied or started."""
    if not matches_spec(task, service, node) or predates_start(task, service):
        return False
    if is_runnable(task) or task.service_spec_version == service.spec_version:
        return True
    # The task matches the spec, but may date from an earlier time at which the service had the same spec. Comparing the
    # specs cannot reveal that, also because observers get them redacted. So check that no update has begun since.
    update = service.update_status
    return (update is None or task.version >= update.since) and not awaits_update(service)


def is_retried_by_update(task: Task, service: Service) -> bool:
    """Whether an update retries this ended task's slot, because it was resumed or reapplied after the task ended."""
    if is_runnable(task) or not task.monitor_s or task_outcome(task) is AttemptOutcome.PASSED:
        return False
    if is_under_way(service):
        return task.version <= update_start_version(service)
    return task.service_spec_version != service.spec_version and awaits_update(service)


def has_used_restart_attempts(task: Task) -> bool:
    """Whether the slot has had `max_attempts` restarts. It gets no more, unless some are outside the window."""
    return 0 < task.spec.restart_policy.max_attempts <= task.restarts


def is_last_attempt(task: Task) -> bool:
    """Whether the restart policy certainly gives the slot no other task if this one fails."""
    policy = task.spec.restart_policy
    return policy.condition is RestartCondition.NONE or (has_used_restart_attempts(task) and not policy.window_ns)
