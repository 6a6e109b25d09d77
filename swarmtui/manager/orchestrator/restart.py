"""Decides whether and when to replace a task that exited or lost its node (swarmkit manager/orchestrator/restart).

Attempts are counted from the slot's stored tasks, not in memory, so a new leader decides as the old one did.

    cause     the task                        restarted            an attempt   delay
    ENDED     exited, or was rejected         by the condition     yes          the service's, else the cluster's;
                                                                                none on a drained node
    STOPPED   was stopped by a shutdown of    always               no           none
              its node or of the cluster
    LOST      was on a node that is Down,     unless the           no           none, except with the docker profile
              removed or restarted            condition is none
    DRAINED   is on a drained node            as for LOST          no           none

Deliberate differences from swarmkit:

- Moving to another node does not count as an attempt.
- Delays do not count towards the window. Otherwise a window shorter than the delay is never exceeded (swarmkit#2936).
- If the service sets no delay, the delay doubles with each consecutive failure, up to `restart_delay_max_s`.
- The delay after a failure is at least `FAILURE_DELAY_MIN_S`.
"""

from __future__ import annotations

import enum
from collections.abc import Iterable

from swarmtui.manager.nodes import is_down, is_drained
from swarmtui.manager.tasks import (
    consecutive_failures,
    creation_order,
    died_with_its_node,
    ended_by_itself,
    has_ended,
    is_runnable,
)
from swarmtui.objects.matching import matches_spec, predates_start
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Cluster, Node, Service, Task
from swarmtui.objects.states import RestartCondition, TaskState

FAILURE_DELAY_MIN_S = 0.1
"""The minimum restart delay after a failure, so that a crash loop cannot become a fork bomb."""

DOUBLINGS_MAX = 10  # the delay reaches its maximum well before this many doublings


class Cause(enum.Enum):
    """Why a runnable task needs a replacement."""

    ENDED = "ended"
    STOPPED = "stopped"
    LOST = "lost"
    DRAINED = "drained"


def restart_cause(task: Task, node: Node | None) -> Cause | None:
    """Return why the task must be replaced, or None. `node` is None if the task is unassigned or its node is gone."""
    if has_ended(task):
        return Cause.ENDED if ended_by_itself(task) else _cause_of_external_stop(task, node)
    if not task.node_id:
        return None
    if is_down(node):
        return Cause.LOST
    return Cause.DRAINED if is_drained(node) else None


def _cause_of_external_stop(task: Task, node: Node | None) -> Cause:
    if task.status.state is TaskState.ORPHANED or died_with_its_node(task):
        return Cause.LOST
    return Cause.DRAINED if is_drained(node) else Cause.STOPPED


def may_restart(task: Task, cause: Cause, slot_tasks: Iterable[Task], service: Service, cluster: Cluster) -> bool:
    policy = service.spec.task_template.restart_policy
    if cause is Cause.STOPPED and is_runnable(task):
        return True
    if predates_start(task, service):
        return True
    if policy.condition is RestartCondition.NONE:
        return False
    if cause is not Cause.ENDED:
        return True
    if task.status.state is TaskState.COMPLETE and (service.is_job or policy.condition is RestartCondition.ON_FAILURE):
        return False
    return not policy.max_attempts or count_restart_attempts(task, slot_tasks, service, cluster) < policy.max_attempts


def count_restart_attempts(task: Task, slot_tasks: Iterable[Task], service: Service, cluster: Cluster) -> int:
    """Count the slot's restart attempts: earlier up-to-date tasks that exited within the restart policy's window."""
    policy = service.spec.task_template.restart_policy
    if not policy.window_ns:  # The history may have been pruned, but each task inherits the count.
        return task.restarts if matches_spec(task, service) else 0
    delayed_s = _total_delay_s(policy.max_attempts, service, cluster)
    since = task.status.timestamp - policy.window_ns / SECOND_NS - delayed_s
    until = task.status.timestamp  # ignore later end times, which mean that the clock was set back
    earlier = (other for other in slot_tasks if other.id != task.id and creation_order(other) < creation_order(task))
    ended = (other for other in earlier if ended_by_itself(other) and since <= other.status.timestamp <= until)
    return sum(1 for other in ended if matches_spec(other, service) and not predates_start(other, service))


def delay_s(cause: Cause, task: Task, node: Node | None, service: Service, cluster: Cluster) -> float:
    """Return the seconds to wait before starting the task's replacement."""
    match cause:
        case Cause.ENDED if not is_drained(node):
            return _delay_after_failure_s(consecutive_failures(task), service, cluster)
        case Cause.LOST if cluster.restart_delay_after_death_s > 0:
            own_s = _service_delay_s(service)
            return cluster.restart_delay_after_death_s if own_s is None else own_s
    return 0.0


def _delay_after_failure_s(failures: int, service: Service, cluster: Cluster) -> float:
    own_s = _service_delay_s(service)
    if own_s is not None:
        return max(FAILURE_DELAY_MIN_S, own_s)
    first_s = max(FAILURE_DELAY_MIN_S, cluster.restart_delay_s)
    return max(first_s, min(first_s * 2 ** min(failures - 1, DOUBLINGS_MAX), cluster.restart_delay_max_s))


def _total_delay_s(attempts: int, service: Service, cluster: Cluster) -> float:
    growing = min(attempts, DOUBLINGS_MAX)
    delays = sum(_delay_after_failure_s(number, service, cluster) for number in range(1, growing + 1))
    return delays + (attempts - growing) * _delay_after_failure_s(DOUBLINGS_MAX + 1, service, cluster)


def _service_delay_s(service: Service) -> float | None:
    own_ns = service.spec.task_template.restart_policy.delay_ns
    return None if own_ns is None else own_ns / SECOND_NS
