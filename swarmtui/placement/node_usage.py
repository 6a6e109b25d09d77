"""Counts each node's current and planned tasks, for ranking and filtering. Every update takes constant time.

As in swarmkit (manager/scheduler/nodeinfo.go), a task that is meant to stop no longer counts as *active*, but its
reservations count until it has stopped. A global task counts only once it is assigned, although it has its node before.
"""

from collections import deque
from collections.abc import Iterable

import attrs

from swarmtui.objects.records import Node, Task
from swarmtui.objects.specs import Resources
from swarmtui.objects.states import TaskState

FAILURE_WINDOW_S = 300.0
FAILURES_TOLERATED = 5
FAILURES_KEPT_MAX = 50

ServiceVersion = tuple[str, int]
"""A service ID and the version of its spec."""


def service_version(task: Task) -> ServiceVersion:
    return (task.service_id, task.service_spec_version)


def has_failed(task: Task) -> bool:
    return task.status.state in (TaskState.FAILED, TaskState.REJECTED)


def holds_reservations(task: Task) -> bool:
    """Whether the task is assigned and has not ended, so that its reservations count."""
    return TaskState.ASSIGNED <= task.status.state <= TaskState.RUNNING


def is_active(task: Task) -> bool:
    """Whether the task is meant to run, and is pending, starting or running."""
    return TaskState.PENDING <= task.status.state <= TaskState.RUNNING and task.desired_state <= TaskState.COMPLETE


@attrs.define(eq=False)
class NodeUsage:
    """The tasks, reservations and recent failures on one node."""

    node: Node
    tasks: dict[str, Task] = attrs.field(factory=dict)
    active: int = 0  # how many of `tasks` are active, of all services
    _active_by_service: dict[str, int] = attrs.field(factory=dict)
    _nano_cpus: int = 0  # reserved by `tasks`, as is `_memory_bytes`
    _memory_bytes: int = 0
    _failures: dict[ServiceVersion, deque[float]] = attrs.field(factory=dict)

    def active_task_count(self, service_id: str) -> int:
        return self._active_by_service.get(service_id, 0)

    @property
    def free(self) -> Resources:
        """The resources that no task has reserved. An amount is negative if more is reserved than the node has."""
        total = self.node.description.resources
        return Resources(total.nano_cpus - self._nano_cpus, total.memory_bytes - self._memory_bytes)

    def put(self, task: Task) -> None:
        """Add or update a task. A task that is pending or has ended is not counted."""
        self.drop(task.id)
        if not holds_reservations(task):
            return
        self.tasks[task.id] = task
        self._adjust_counts(task, 1)

    def drop(self, task_id: str) -> None:
        task = self.tasks.pop(task_id, None)
        if task is not None:
            self._adjust_counts(task, -1)

    def _adjust_counts(self, task: Task, sign: int) -> None:
        reserved = task.spec.resources.reservations
        self._nano_cpus += sign * reserved.nano_cpus
        self._memory_bytes += sign * reserved.memory_bytes
        if is_active(task):
            self.active += sign
            count = self._active_by_service.get(task.service_id, 0) + sign
            if count:
                self._active_by_service[task.service_id] = count
            else:
                del self._active_by_service[task.service_id]

    def record_failure(self, version: ServiceVersion, now: float) -> None:
        self._failures.setdefault(version, deque(maxlen=FAILURES_KEPT_MAX)).append(now)

    def penalty(self, version: ServiceVersion, now: float) -> int:
        """Return how many tasks of this version recently failed on the node, or 0 if below `FAILURES_TOLERATED`."""
        times = self._failures.get(version)
        if times is None:
            return 0
        while times and times[0] < now - FAILURE_WINDOW_S:
            times.popleft()
        if not times:
            del self._failures[version]
        return len(times) if len(times) >= FAILURES_TOLERATED else 0


@attrs.define(eq=False)
class ClusterUsage:
    """The usage of every node, and the node on which each task is counted."""

    nodes: dict[str, NodeUsage] = attrs.field(factory=dict)
    _node_of_task: dict[str, str] = attrs.field(factory=dict)

    def put_node(self, node: Node) -> None:
        usage = self.nodes.get(node.id)
        if usage is None:
            self.nodes[node.id] = NodeUsage(node)
        else:
            usage.node = node

    def drop_node(self, node_id: str) -> None:
        usage = self.nodes.pop(node_id, None)
        if usage is not None:
            for task_id in usage.tasks:
                self._node_of_task.pop(task_id, None)

    def put(self, task: Task) -> None:
        """Count a task on its node. A task that is pending or has ended is not counted."""
        counted_on = self._node_of_task.get(task.id)
        if counted_on is not None and counted_on != task.node_id:
            self.drop(task.id)
        usage = self.nodes.get(task.node_id)
        if usage is None:
            return
        usage.put(task)
        if task.id in usage.tasks:
            self._node_of_task[task.id] = task.node_id
        else:
            self._node_of_task.pop(task.id, None)

    def drop(self, task_id: str) -> None:
        usage = self.nodes.get(self._node_of_task.pop(task_id, ""))
        if usage is not None:
            usage.drop(task_id)


def cluster_usage(nodes: Iterable[Node], tasks: Iterable[Task]) -> ClusterUsage:
    """Build the usage from stored records. Failures come from the task history, so their times are wall-clock times."""
    cluster = ClusterUsage()
    for node in nodes:
        cluster.put_node(node)
    for task in sorted(tasks, key=lambda task: task.status.timestamp):
        cluster.put(task)
        usage = cluster.nodes.get(task.node_id)
        if usage is not None and has_failed(task):
            usage.record_failure(service_version(task), task.status.timestamp)
    return cluster
