"""Chooses a node for a task by combining filters, ranking and placement preferences."""

from collections.abc import Callable, Sequence

from swarmtui.objects.constraints import is_label_key, node_attribute
from swarmtui.objects.records import Task
from swarmtui.placement.filters import first_failed_filter
from swarmtui.placement.node_usage import NodeUsage, service_version
from swarmtui.placement.spread import spread_tasks

SPREAD_PREFIX = "spread="


def spread_keys(task: Task) -> list[str]:
    """Return the keys to spread over, such as `node.labels.zone`, most important first."""
    keys = (preference.removeprefix(SPREAD_PREFIX) for preference in task.spec.placement.preferences)
    return list(filter(is_label_key, keys))  # as in Docker, other keys are ignored


def choose_nodes(
    count: int, sample: Task, nodes: Sequence[NodeUsage], now: float, on_chosen: Callable[[NodeUsage], None]
) -> None:
    """Choose nodes for up to `count` copies of `sample`. `on_chosen` must add a task to the chosen node's usage."""
    version = service_version(sample)
    spread_tasks(
        count,
        nodes,
        fits=lambda usage: first_failed_filter(usage, sample) is None,
        rank=lambda usage: (usage.penalty(version, now), usage.active_task_count(sample.service_id), usage.active),
        load=lambda usage: usage.active_task_count(sample.service_id),
        levels=[_node_attribute_getter(key) for key in spread_keys(sample)],
        put=on_chosen,
    )


def best_node(sample: Task, nodes: Sequence[NodeUsage], now: float) -> NodeUsage | None:
    """Return the node that would get one more task like `sample`, or None if it fits nowhere."""
    chosen: list[NodeUsage] = []
    choose_nodes(1, sample, nodes, now, chosen.append)
    return chosen[0] if chosen else None


def _node_attribute_getter(key: str) -> Callable[[NodeUsage], str]:
    return lambda usage: node_attribute(usage.node, key) or ""
