"""Filters the nodes that can run a task, and explains why none can (swarmkit manager/scheduler/filter.go).

Each `Filter` holds its check together with every text about it. The scheduler and `explain` both work from `FILTERS`.

To add a filter, add an entry to `FILTERS`. The scheduler, `explain` and `service rebalance` need no further code.
A node is reported under the first filter that it fails. Filters apply only when a task is placed;
`manager/orchestrator/enforcer.py` evicts running tasks. Test the filter in `tests/manager/test_scheduler.py`, and its
texts in `tests/explain/test_tasks.py`.
"""

from collections import Counter
from collections.abc import Callable, Iterable

from msgspec import Struct

from swarmtui.objects.constraints import meets_placement, node_attribute, parse_constraint
from swarmtui.objects.records import Node, Task
from swarmtui.objects.specs import Placement
from swarmtui.objects.states import Availability, NodeState
from swarmtui.placement.node_usage import NodeUsage
from swarmtui.util.prose import join_names

MIB = 1024 * 1024


class Filter(Struct, frozen=True, eq=False, kw_only=True):
    """A condition that a node must meet to get a task. No field has a default, so no text can be left out."""

    passes: Callable[[NodeUsage, Task], bool]
    why_fails: Callable[[NodeUsage, Task], str]  # the details for a node that does not pass, for its row in `explain`
    requirement: str  # completes "A task needs a node that ...", in the rule that `explain` cites
    singular: str  # for a pending task's error, if one node does not pass
    plural: str  # the same for several nodes, with `{}` for their number


# ---- availability


def is_available(node: Node) -> bool:
    """Whether new tasks may be scheduled on the node."""
    return node.status.state is NodeState.READY and node.spec.availability is Availability.ACTIVE


def why_unavailable(node: Node) -> str:
    """Return why no new tasks may be scheduled on the node, or "" if they may."""
    status = node.status
    if status.state is not NodeState.READY:
        return f"it is marked {status.state} ({status.message})" if status.message else f"it is marked {status.state}"
    if node.spec.availability is Availability.DRAIN:
        return "it is drained"
    if node.spec.availability is Availability.PAUSE:
        return "its availability is pause"
    return ""


def _is_ready(usage: NodeUsage, task: Task) -> bool:
    return is_available(usage.node)


def _why_not_ready(usage: NodeUsage, task: Task) -> str:
    return why_unavailable(usage.node)


# ---- resources


def _has_resources(usage: NodeUsage, task: Task) -> bool:
    reserved = task.spec.resources.reservations
    free = usage.free
    return reserved.nano_cpus <= max(free.nano_cpus, 0) and reserved.memory_bytes <= max(free.memory_bytes, 0)


def _why_lacks_resources(usage: NodeUsage, task: Task) -> str:
    reserved = task.spec.resources.reservations
    free = usage.free
    total = usage.node.description.resources
    if reserved.nano_cpus > max(free.nano_cpus, 0):
        return (
            f"a task reserves {_format_cpus(reserved.nano_cpus)} CPUs, "
            f"and {_format_cpus(free.nano_cpus)} of {_format_cpus(total.nano_cpus)} are free"
        )
    return (
        f"a task reserves {_format_mib(reserved.memory_bytes)} MiB, "
        f"and {_format_mib(free.memory_bytes)} of {_format_mib(total.memory_bytes)} MiB are free"
    )


def _format_cpus(nano_cpus: int) -> str:
    return f"{max(nano_cpus, 0) / 1e9:g}"


def _format_mib(size_bytes: int) -> str:
    return f"{max(size_bytes, 0) / MIB:.0f}"


# ---- constraints


def _meets_constraints(usage: NodeUsage, task: Task) -> bool:
    return meets_placement(usage.node, task.spec.placement)


def _why_fails_constraints(usage: NodeUsage, task: Task) -> str:
    node = usage.node
    unmet = [text for text in task.spec.placement.constraints if not meets_placement(node, Placement((text,)))]
    return "; ".join(_describe_unmet_constraint(node, text) for text in unmet)


def _describe_unmet_constraint(node: Node, text: str) -> str:
    constraint = parse_constraint(text)
    key = constraint.key if constraint is not None else text
    value = node.status.address.rpartition(":")[0] if key.lower() == "node.ip" else node_attribute(node, key)
    if value is None:
        return f"needs {text}, which no node can meet: {key} is unknown"
    return f"needs {text}, and it has {value or 'none'}"


# ---- max replicas


def _is_below_max_replicas(usage: NodeUsage, task: Task) -> bool:
    limit = task.spec.placement.max_replicas
    return not limit or usage.active_task_count(task.service_id) < limit


def _why_at_max_replicas(usage: NodeUsage, task: Task) -> str:
    return f"at most {task.spec.placement.max_replicas} per node"


# ---- all filters, in the order in which they are checked

FILTERS = (
    Filter(
        passes=_is_ready,
        why_fails=_why_not_ready,
        requirement="is ready and active",
        singular="1 node not available for new tasks",
        plural="{} nodes not available for new tasks",
    ),
    Filter(
        passes=_has_resources,
        why_fails=_why_lacks_resources,
        requirement="has room for its reservations",
        singular="1 node has insufficient CPU or memory",
        plural="{} nodes have insufficient CPU or memory",
    ),
    Filter(
        passes=_meets_constraints,
        why_fails=_why_fails_constraints,
        requirement="meets its constraints",
        singular="1 node does not satisfy {constraints}",
        plural="{} nodes do not satisfy {constraints}",
    ),
    Filter(
        passes=_is_below_max_replicas,
        why_fails=_why_at_max_replicas,
        requirement="is below its maximum per node",
        singular="1 node is at the max replicas limit",
        plural="{} nodes are at the max replicas limit",
    ),
)


def first_failed_filter(usage: NodeUsage, task: Task) -> Filter | None:
    """Return the first filter that the node fails, or None if the task fits."""
    for candidate in FILTERS:
        if not candidate.passes(usage, task):
            return candidate
    return None


def why_refused(usage: NodeUsage, task: Task) -> str:
    """Return why the node cannot take the task, such as `it is drained`, or "" if it can."""
    failed_filter = first_failed_filter(usage, task)
    return "" if failed_filter is None else failed_filter.why_fails(usage, task)


def explain(refusals: Iterable[Filter], constraints: str = "the placement constraints") -> str:
    """Summarise why no node fits, such as `2 nodes not available for new tasks`.

    `refusals` has each node's first failed filter. The most frequent comes first; ties follow the order of `FILTERS`.
    `constraints` replaces `{constraints}` in their texts.
    """
    counts = Counter(refusals)
    if not counts:
        return "there are no nodes"
    parts = []
    for refusal in sorted(counts, key=lambda refusal: (-counts[refusal], FILTERS.index(refusal))):
        count = counts[refusal]
        template = refusal.singular if count == 1 else refusal.plural
        parts.append(template.format(count, constraints=constraints))
    return "; ".join(parts)


def describe_requirements() -> str:
    """Return the sentence that lists what all filters require of a node."""
    requirements = join_names(candidate.requirement for candidate in FILTERS)
    return f"A task needs a node that {requirements}."
