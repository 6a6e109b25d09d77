"""Evicts tasks that no longer fit their node after it changed (swarmkit manager/orchestrator/constraintenforcer).

A task on an active node is marked REJECTED if the node no longer meets its constraints or has no room for its
reservations. The newest tasks are evicted first; swarmkit picks arbitrarily. The orchestrator then shuts the task down
and replaces it, unless its restart condition is none. As in any move, the replacement is not a restart attempt.

Unlike in swarmkit, a task that fails only the constraints of a newer spec is left to the update, which may be waiting
or paused.
"""

from typing import ClassVar

from swarmtui.manager.nodes import ENDED_TASKS_MAX, end_task
from swarmtui.manager.reconciler import Decision, Moment, Narration, Reconciler, get_cluster
from swarmtui.manager.tasks import task_name
from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import Eviction
from swarmtui.objects.operations import Advance, Require
from swarmtui.objects.records import Cluster, Node, Service, Task, TaskStatus
from swarmtui.objects.slots.lifecycle import creation_order
from swarmtui.objects.states import Availability, TaskCause, TaskState
from swarmtui.objects.updates import has_open_update
from swarmtui.store import Change

DOES_NOT_FIT = "its node no longer satisfies the placement constraints"
NO_ROOM = "its node no longer has the CPU or memory it reserves"


class Enforcer(Reconciler):
    """Rejects the tasks that no longer fit a node. Keys are node IDs."""

    name: ClassVar[str] = "enforcer"
    tables: ClassVar[frozenset[str]] = frozenset({Node.TABLE, Cluster.TABLE})

    def on_change(self, change: Change, moment: Moment) -> None:
        # Nothing is evicted while the cluster shuts down, so check all nodes in case a shutdown has just ended.
        if isinstance(change.after, Cluster):
            self.rescan(moment)
        elif isinstance(change.after, Node) and (
            not isinstance(change.before, Node) or _placement_fields(change.before) != _placement_fields(change.after)
        ):
            self.mark_dirty([change.after.id])

    def rescan(self, moment: Moment) -> None:
        self.mark_dirty(node.id for node in self.store.all(Node))

    def decide(self, key: str, moment: Moment) -> Decision | None:
        node = self.store.get(Node, key)
        if node is None or node.spec.availability is not Availability.ACTIVE or get_cluster(self.store).shutting_down:
            return None
        evictions = self._tasks_to_evict(node)
        if not evictions:
            return None
        operations: list[Advance | Require] = [Require(Node.TABLE, node.id, version=node.version)]
        narrations: list[Narration] = []
        for task, error in evictions[:ENDED_TASKS_MAX]:
            status = TaskStatus(
                TaskState.REJECTED,
                timestamp=moment.wall,
                message="rejected by the manager",
                error=error,
                cause=TaskCause.EVICTED.value,
            )
            operations += end_task(task, status)
            text = f"{task_name(task, node)} evicted from {node.name}: {error}"
            narrations.append(
                Narration(EventKind.TASK, text, object=task.id, data=Eviction(name=task.name, node=node.id))
            )
        return Decision((key,), tuple(operations), tuple(narrations), more=len(evictions) > ENDED_TASKS_MAX)

    def _tasks_to_evict(self, node: Node) -> list[tuple[Task, str]]:
        """Return the tasks that must leave the node, each with the error to record."""
        capacity = node.description.resources
        nano_cpus = memory_bytes = 0
        evictions: list[tuple[Task, str]] = []
        services: dict[str, Service | None] = {}
        for task in sorted(self.store.tasks(node_id=node.id), key=creation_order):
            if not _is_placed_and_live(task):
                continue
            if task.service_id not in services:
                services[task.service_id] = self.store.get(Service, task.service_id)
            reserved = task.spec.resources.reservations
            lacks_cpu = reserved.nano_cpus and nano_cpus + reserved.nano_cpus > capacity.nano_cpus
            lacks_memory = reserved.memory_bytes and memory_bytes + reserved.memory_bytes > capacity.memory_bytes
            if not _may_stay(task, services[task.service_id], node):
                evictions.append((task, DOES_NOT_FIT))
            elif lacks_cpu or lacks_memory:
                evictions.append((task, NO_ROOM))
            else:
                nano_cpus += reserved.nano_cpus
                memory_bytes += reserved.memory_bytes
        return evictions


def _may_stay(task: Task, service: Service | None, node: Node) -> bool:
    """Whether the node meets the service's constraints or, until an update has replaced the task, the earlier ones."""
    if service is None:
        return meets_placement(node, task.spec.placement)
    specs = [service.spec.task_template]
    # If the service changed after the node did, the leader may not have begun the update yet.
    if has_open_update(service) or service.spec_version > node.spec_version:
        specs.append(task.spec)
        if service.previous_spec is not None and task.service_spec_version != service.spec_version:
            specs.append(service.previous_spec.task_template)  # an earlier update may have kept the task
    return any(meets_placement(node, spec.placement) for spec in specs)


def _is_placed_and_live(task: Task) -> bool:
    is_wanted = TaskState.ASSIGNED <= task.desired_state <= TaskState.COMPLETE
    return is_wanted and TaskState.ASSIGNED <= task.status.state < TaskState.COMPLETE


def _placement_fields(node: Node) -> tuple[object, ...]:
    """Return the node's fields that constraints and reservations depend on."""
    return (node.spec.availability, node.spec.labels, node.spec.name, node.role, node.description, node.status.address)
