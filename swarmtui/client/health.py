"""Waits until services are healthy, and reports the last output of those that are not.

A replica is healthy when its task has the service's current spec, runs on a node that is running, passes its health
check and listens on its port. A task without a health check must have run for a second, as for `depends_on`.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress

import attrs
import trio

from swarmtui.client.errors import ClientError, NoCluster, NoHost, NotHealthy, Refused, TryAgain
from swarmtui.client.replicated_state import ReplicatedState
from swarmtui.client.silent_tasks import LISTEN_TIMEOUT_S, is_port_listening, silent_tasks
from swarmtui.client.tasks import Tasks
from swarmtui.client.waiting import POLL_INTERVAL_S
from swarmtui.objects.counting import completed_slot_count, down_nodes, replica_counts
from swarmtui.objects.health import HEALTHY_AFTER_S, enabled_health_check, is_unhealthy
from swarmtui.objects.jobs import run_progress
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.specs import replicas_of
from swarmtui.objects.states import TaskState
from swarmtui.wire.host_calls import Power
from swarmtui.wire.node_calls import Consistency

OUTPUT_LINES = 20  # per service, in an error message
OUTPUT_TIMEOUT_S = 3.0  # for reading that output; a paused node never answers


@attrs.frozen
class Snapshot:
    """The cluster's state at one time. `off` has the IDs of the nodes that the host reports as not running."""

    nodes: Mapping[str, Node]
    tasks: Sequence[Task]
    off: Collection[str]
    now: float  # seconds since the epoch


def why_unhealthy(service: Service, snapshot: Snapshot) -> str:
    """Return why the service is unhealthy, or "" if it is healthy according to the records."""
    if service.stopped:
        return f"{service.name} is stopped"
    own = [task for task in snapshot.tasks if task.service_id == service.id]
    if service.is_job:
        run = run_progress(service, own)
        return "" if run.is_complete else f"{service.name}: {run}" + (f": {run.error}" if run.error else "")
    current = [task for task in own if matches_spec(task, service, snapshot.nodes.get(task.node_id))]
    completed = completed_slot_count(current)
    healthy = completed + sum(_is_healthy(task, snapshot) for task in current)
    wanted = replicas_of(service.mode)
    if wanted is None:  # a global service has no tasks at first
        wanted = max(1, completed + replica_counts(service, own, snapshot.off)[1])
    if healthy < wanted:
        last = max((task.status for task in own if task.status.error), key=lambda one: one.timestamp, default=None)
        return f"{service.name} has {healthy} of {wanted} healthy tasks" + (f": {last.error}" if last else "")
    running = [task for task in own if task.status.state is TaskState.RUNNING and task.node_id not in snapshot.off]
    return f"{service.name} has tasks that are still stopping" if len(running) > wanted else ""


def _is_healthy(task: Task, snapshot: Snapshot) -> bool:
    runs = task.status.state is task.desired_state is TaskState.RUNNING and task.node_id not in snapshot.off
    is_checked = enabled_health_check(task.spec.container_spec) is not None
    is_steady = is_checked or not _is_younger(task, HEALTHY_AFTER_S, snapshot)
    return runs and is_steady and not is_unhealthy(task)


def _is_younger(task: Task, age_s: float, snapshot: Snapshot) -> bool:
    return 0 <= snapshot.now - task.status.timestamp < age_s  # the clock may have been set back


async def wait_healthy(state: ReplicatedState, names: Collection[str], timeout_s: float) -> None:
    """Wait until the named services are healthy. Raises NotHealthy, Refused, NoHost or NoCluster."""
    reasons, unhealthy = ["the cluster did not respond"], list[str]()
    with trio.move_on_after(timeout_s):
        while True:
            try:
                found = await _find_unhealthy(state, names)
            except (NoHost, NoCluster):
                raise
            except TryAgain as error:
                reasons = [str(error)]
            else:
                if not found:
                    return
                reasons, unhealthy = list(found.values()), list(found)
            await trio.sleep(POLL_INTERVAL_S)
    output = await last_output(Tasks(state), unhealthy)
    raise NotHealthy("\n".join([f"not healthy after {timeout_s:g} s: {'; '.join(reasons)}", *output]))


async def _find_unhealthy(state: ReplicatedState, names: Collection[str]) -> dict[str, str]:
    """Return why each unhealthy service is unhealthy, keyed by its name."""
    host = await state.connections.host.report()
    read = await state.records(Service.TABLE, Task.TABLE, Node.TABLE, consistency=Consistency.LINEARIZABLE)
    nodes = {one.id: one for one in read.records if isinstance(one, Node)}
    off = down_nodes(nodes.values()) | {node.node_id for node in host.nodes if node.power is not Power.RUNNING}
    snapshot = Snapshot(nodes, [one for one in read.records if isinstance(one, Task)], off, time.time())
    services = _select_services([one for one in read.records if isinstance(one, Service)], names)
    if found := {service.name: why for service in services if (why := why_unhealthy(service, snapshot))}:
        return found
    # Some programs never listen on their port, so wait only for recently started tasks.
    new = [task for task in snapshot.tasks if _is_younger(task, LISTEN_TIMEOUT_S, snapshot)]
    silent = await silent_tasks(
        [(one, [t for t in new if t.service_id == one.id]) for one in services], is_port_listening
    )
    found = {one.task.service_name: f"{one.task.name} is not listening on port {one.port}" for one in silent}
    awaited = {service.name for service in services}
    return found | {
        one.service: f"port {one.port} of {one.service} is not listening" + (f": {one.trouble}" if one.trouble else "")
        for one in host.published
        if one.service in awaited and not one.listening
    }


def _select_services(services: Sequence[Service], names: Collection[str]) -> list[Service]:
    if not names:
        return [service for service in services if not (service.stopped or service.schedule)]
    known = {key: service for service in services for key in (service.id, service.name)}
    if absent := [name for name in names if name not in known]:
        raise Refused("absent", f"no such service: {absent[0]}; see swarmtui service ls")
    return [known[name] for name in names]


async def last_output(tasks: Tasks, services: Collection[str]) -> list[str]:
    """Return each service's last output lines under a heading: from its newest failed task, or else its newest task."""
    lines = []
    with trio.move_on_after(OUTPUT_TIMEOUT_S), suppress(ClientError):
        every = sorted(await tasks.list(), key=lambda task: (has_failed(task), task.spec_version))
        for task in {task.service_name: task for task in every if task.service_name in services}.values():
            with suppress(ClientError):
                if output := [f"  {one.line.text}" async for one in tasks.output(task.id, tail=OUTPUT_LINES)]:
                    lines += [f"last output of {task.name}:", *output]
    return lines


def has_failed(task: Task) -> bool:
    return task.status.state in (TaskState.FAILED, TaskState.REJECTED) or is_unhealthy(task)
