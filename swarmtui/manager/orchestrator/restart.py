"""Decides from a slot's tasks whether and when to restart one that exited (swarmkit manager/orchestrator/restart).

Nothing is counted in memory: the attempts are the retained tasks of the slot themselves (the reaper keeps as many as the
policy needs), so that a new leader judges exactly as the old one did.

How a task came to need a replacement decides what applies to it:

    it ...                                     condition       attempts   delay
    ended by itself (complete, failed,         applies         counted    the service's, else the cluster's;
      rejected)                                                            none on a drained node
    was stopped under it: its node was shut    always again    no         none
      down in good order, or everything was
    lost its node (Down, removed, restarted)   not if none     no         none, or as the profile says (docker: as above)
    sits on a drained node                     not if none     no         none

Differences from swarmkit, on purpose: moves count as no attempt; the window does not count time spent in delays (there, a
window shorter than the delay never trips, swarmkit#2936); a delay of zero still leaves a tenth of a second between a
failure and its replacement; and where nobody gave a delay it doubles up to half a minute while the tasks of a slot end one after
another, none of them healthy for long.
"""

from __future__ import annotations

import enum
from collections.abc import Iterable

from swarmtui.manager.nodes import is_down, is_drained
from swarmtui.manager.tasks import (
    creation_order,
    died_with_its_node,
    ended_by_itself,
    failures_with,
    has_ended,
    is_runnable,
)
from swarmtui.objects.matching import is_clean, is_revived
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Cluster, Node, Service, Task
from swarmtui.objects.states import RestartCondition, TaskState

FAILURE_DELAY_MIN_S = 0.1
"""Between a failure and its replacement even where the service asks for none: no fork bombs."""

DOUBLINGS_MAX = 10  # of a delay, by when it has long reached its greatest


class Cause(enum.Enum):
    """Why a runnable task needs a replacement."""

    ENDED = "ended"
    STOPPED = "stopped"
    LOST = "lost"
    DRAINED = "drained"


def cause_of(task: Task, node: Node | None) -> Cause | None:
    """None: it does not need one. `node` is the task's node, None also where it has none yet."""
    if has_ended(task):
        return Cause.ENDED if ended_by_itself(task) else _cause_of_imposed_end(task, node)
    if not task.node_id:
        return None
    if is_down(node):
        return Cause.LOST
    return Cause.DRAINED if is_drained(node) else None


def _cause_of_imposed_end(task: Task, node: Node | None) -> Cause:
    if task.status.state is TaskState.ORPHANED or died_with_its_node(task):
        return Cause.LOST
    return Cause.DRAINED if is_drained(node) else Cause.STOPPED


def may_restart(task: Task, cause: Cause, slot_tasks: Iterable[Task], service: Service, cluster: Cluster) -> bool:
    """Whether the restart policy wants another task after this one."""
    policy = service.spec.task_template.restart_policy
    if cause is Cause.STOPPED and is_runnable(task):
        return True
    if is_revived(task, service):
        return True
    if policy.condition is RestartCondition.NONE:
        return False
    if cause is not Cause.ENDED:
        return True
    if task.status.state is TaskState.COMPLETE and (service.is_job or policy.condition is RestartCondition.ON_FAILURE):
        return False
    return not policy.max_attempts or attempts_before(task, slot_tasks, service, cluster) < policy.max_attempts


def attempts_before(task: Task, slot_tasks: Iterable[Task], service: Service, cluster: Cluster) -> int:
    """How many tasks of the current spec ended by themselves in this slot before `task`, within the policy's window: as
    many attempts to restart have been made."""
    policy = service.spec.task_template.restart_policy
    since, until = float("-inf"), float("inf")
    if policy.window_ns:
        delayed_s = _delays_s(policy.max_attempts, service, cluster)
        since = task.status.timestamp - policy.window_ns / SECOND_NS - delayed_s
        until = task.status.timestamp  # an earlier task that ended later did so before the clock was put back
    return sum(
        1
        for other in slot_tasks
        if other.id != task.id
        and creation_order(other) < creation_order(task)
        and ended_by_itself(other)
        and since <= other.status.timestamp <= until
        and is_clean(other, service)
        and not is_revived(other, service)
    )


def delay_s(cause: Cause, task: Task, node: Node | None, service: Service, cluster: Cluster) -> float:
    """How long the replacement of `task` is held back."""
    match cause:
        case Cause.ENDED if not is_drained(node):
            return _delay_after_failure_s(failures_with(task), service, cluster)
        case Cause.LOST if cluster.restart_delay_after_death_s > 0:
            own_s = _own_delay_s(service)
            return cluster.restart_delay_after_death_s if own_s is None else own_s
    return 0.0


def _delay_after_failure_s(failures: int, service: Service, cluster: Cluster) -> float:
    """After so many in a row."""
    own_s = _own_delay_s(service)
    if own_s is not None:
        return max(FAILURE_DELAY_MIN_S, own_s)
    first_s = max(FAILURE_DELAY_MIN_S, cluster.restart_delay_s)
    return max(first_s, min(first_s * 2 ** min(failures - 1, DOUBLINGS_MAX), cluster.restart_delay_max_s))


def _delays_s(attempts: int, service: Service, cluster: Cluster) -> float:
    """All delays of so many attempts together."""
    growing = min(attempts, DOUBLINGS_MAX)
    delays = sum(_delay_after_failure_s(number, service, cluster) for number in range(1, growing + 1))
    return delays + (attempts - growing) * _delay_after_failure_s(DOUBLINGS_MAX + 1, service, cluster)


def _own_delay_s(service: Service) -> float | None:
    own_ns = service.spec.task_template.restart_policy.delay_ns
    return None if own_ns is None else own_ns / SECOND_NS
