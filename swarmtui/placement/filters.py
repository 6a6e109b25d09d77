"""Filters the nodes that can run a task, and explains why none can (swarmkit manager/scheduler/filter.go)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable

from msgspec import Struct

from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.records import Node, Task
from swarmtui.objects.states import Availability, NodeState
from swarmtui.placement.node_usage import NodeUsage


class Filter(Struct, frozen=True, eq=False):
    """A condition that a node must meet. `one` and `many` are the singular and plural failure messages."""

    name: str
    one: str
    many: str
    passes: Callable[[NodeUsage, Task], bool]


def is_available(node: Node) -> bool:
    """Whether new tasks may be scheduled on the node."""
    return node.status.state is NodeState.READY and node.spec.availability is Availability.ACTIVE


def _is_ready(usage: NodeUsage, task: Task) -> bool:
    return is_available(usage.node)


def _has_resources(usage: NodeUsage, task: Task) -> bool:
    wanted = task.spec.resources.reservations
    free = usage.free
    return wanted.nano_cpus <= max(free.nano_cpus, 0) and wanted.memory_bytes <= max(free.memory_bytes, 0)


def _meets_constraints(usage: NodeUsage, task: Task) -> bool:
    return meets_placement(usage.node, task.spec.placement)


def _is_below_max_replicas(usage: NodeUsage, task: Task) -> bool:
    limit = task.spec.placement.max_replicas
    return not limit or usage.active_task_count(task.service_id) < limit


FILTERS = (
    Filter("ready", "1 node not available for new tasks", "{} nodes not available for new tasks", _is_ready),
    Filter(
        "resources",
        "1 node has insufficient CPU or memory",
        "{} nodes have insufficient CPU or memory",
        _has_resources,
    ),
    Filter(
        "constraints",
        "1 node does not satisfy the placement constraints",
        "{} nodes do not satisfy the placement constraints",
        _meets_constraints,
    ),
    Filter(
        "max replicas",
        "1 node is at the max replicas limit",
        "{} nodes are at the max replicas limit",
        _is_below_max_replicas,
    ),
)


def first_failed_filter(usage: NodeUsage, task: Task) -> Filter | None:
    """Return the first filter that the node fails, or None if the task fits."""
    for candidate in FILTERS:
        if not candidate.passes(usage, task):
            return candidate
    return None


def explain(refusals: Iterable[Filter]) -> str:
    """Summarise why no node fits, such as `2 nodes not available for new tasks`.

    The most frequent reason comes first; ties follow the order of `FILTERS`.
    """
    counts = Counter(refusal.name for refusal in refusals)
    if not counts:
        return "there are no nodes"
    ordered = sorted((found for found in FILTERS if counts[found.name]), key=lambda found: -counts[found.name])
    parts = [found.one if counts[found.name] == 1 else found.many.format(counts[found.name]) for found in ordered]
    return "; ".join(parts)
