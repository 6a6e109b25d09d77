"""Decides whether a service is ready for use, for `wait_healthy`.

A service is ready when it has converged, has no trouble, and each replica is healthy or has completed. A replica is
healthy when its node runs, it is not paused, and it passes its health check. Without a check it must have run for
HEALTHY_AFTER_S, as for `depends_on`. A server that has exited has not completed, whatever its exit code.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

import attrs

from swarmtui.health.convergence import Convergence, compute_convergence
from swarmtui.health.troubles import diagnose_service
from swarmtui.objects.counting import down_nodes
from swarmtui.objects.crashing import find_crash_loop
from swarmtui.objects.health import HEALTHY_AFTER_S, enabled_health_check, is_paused, is_unhealthy
from swarmtui.objects.jobs import run_progress
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.specs import replicas_of
from swarmtui.objects.states import DependencyCondition, TaskState


@attrs.frozen
class Snapshot:
    """The cluster's state at one time. `off` has the IDs of the nodes that the host reports as not running."""

    nodes: Mapping[str, Node]
    tasks: Sequence[Task]
    off: Collection[str]
    now: float  # seconds since the epoch
    services: Sequence[Service] = ()


def why_unhealthy(service: Service, snapshot: Snapshot) -> str:
    """Return why the service is unhealthy, or "" if it is healthy according to the records."""
    name = service.name
    if service.stopped:
        return f"{name} is stopped"
    own = [task for task in snapshot.tasks if task.service_id == service.id]
    if service.is_job:
        run = run_progress(service, own)
        return "" if run.is_complete else f"{name}: {run}" + (f": {run.error}" if run.error else "")
    # The managers take a while to notice that a node is off.
    unnoticed = set(snapshot.off) - down_nodes(snapshot.nodes.values())
    own = [task for task in own if task.node_id not in unnoticed or task.status.state.is_terminal]
    convergence = compute_convergence(service, own, snapshot.nodes.values())  # finds those that are lost for good
    own = [task for task in own if task.node_id not in snapshot.off or task.status.state.is_terminal]
    trouble = diagnose_service(service, own, convergence, snapshot.now)
    healthy = _count_healthy(service, own, convergence, snapshot)
    is_global = replicas_of(service.mode) is None
    wanted = max(1, convergence.wanted) if is_global else convergence.wanted  # a global service has no tasks at first
    if healthy < wanted:
        last = max((task.status for task in own if task.status.error), key=lambda one: one.timestamp, default=None)
        why = trouble.reason if trouble else last.error if last else ""
        return f"{name} has {healthy} of {wanted} healthy tasks" + (f": {why}" if why else "")
    if trouble is not None:
        return trouble.text
    if exited := why_server_exited(service, snapshot):
        return exited
    if wanted and (loop := find_crash_loop(service, own, snapshot.now)):  # the tasks keep exiting with code 0
        return f"{name} is {loop.text(snapshot.now)}"
    running = sum(task.status.state is TaskState.RUNNING for task in own)
    return f"{name} has tasks that are still stopping" if running > wanted else ""


def why_server_exited(service: Service, snapshot: Snapshot) -> str:
    """Describe a service that publishes a port but has exited with code 0 for good, or return ""."""
    if not service.spec.endpoint_spec.ports or not _unexpected_exits(service, snapshot):
        return ""
    exited = f"{service.name} exited with code 0 and will not be restarted"
    return f"{exited}, but it publishes a port; a server must stay in the foreground"


def has_exited_before_healthy(service: Service, snapshot: Snapshot) -> bool:
    """Whether it exited with code 0 without passing its health check, which a script may only have inherited."""
    if enabled_health_check(service.spec.task_template.container_spec) is None:
        return False
    return any(not task.status.healthy_s for task in _unexpected_exits(service, snapshot))


def _unexpected_exits(service: Service, snapshot: Snapshot) -> list[Task]:
    """Return the tasks that exited with code 0 and will not be restarted, unless the service is meant to complete."""
    dependencies = (one for other in snapshot.services for one in other.spec.depends_on if one.service == service.name)
    if service.is_job or any(one.condition is DependencyCondition.COMPLETED for one in dependencies):
        return []
    own = [task for task in snapshot.tasks if task.service_id == service.id]
    convergence = compute_convergence(service, own, snapshot.nodes.values())
    if convergence.ended == len(convergence.failures):
        return []
    newest = {task.name: task for task in sorted(own, key=lambda task: task.spec_version)}
    return [task for task in newest.values() if task.status.state is TaskState.COMPLETE]


def _count_healthy(service: Service, tasks: Sequence[Task], convergence: Convergence, snapshot: Snapshot) -> int:
    current = (task for task in tasks if matches_spec(task, service, snapshot.nodes.get(task.node_id)))
    completed = convergence.ended - len(convergence.failures)
    return completed + sum(_is_healthy(task, snapshot) for task in current)


def _is_healthy(task: Task, snapshot: Snapshot) -> bool:
    runs = task.status.state is task.desired_state is TaskState.RUNNING and not is_paused(task)
    is_checked = enabled_health_check(task.spec.container_spec) is not None
    is_steady = is_checked or not is_younger(task, HEALTHY_AFTER_S, snapshot)
    return runs and is_steady and not is_unhealthy(task)


def is_younger(task: Task, age_s: float, snapshot: Snapshot) -> bool:
    return 0 <= snapshot.now - task.status.timestamp < age_s  # the clock may have been set back
