"""Chooses a node for a task by combining filters, ranking and placement preferences."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from swarmtui.objects.constraints import value_of
from swarmtui.objects.records import Task
from swarmtui.placement.filters import refusal
from swarmtui.placement.node_usage import NodeUsage, version_of
from swarmtui.placement.spread import place

SPREAD_PREFIX = "spread="


def spread_keys(task: Task) -> list[str]:
    """Return the keys to spread over, such as `node.labels.zone`, most important first."""
    return [preference.removeprefix(SPREAD_PREFIX) for preference in task.spec.placement.preferences]


def choose(count: int, sample: Task, pages: Sequence[NodeUsage], now: float, put: Callable[[NodeUsage], None]) -> None:
    """Choose nodes for up to `count` tasks like `sample`. `put` is called with each choice and must count the task
    there.
    """
    version = version_of(sample)
    place(
        count,
        pages,
        fits=lambda page: refusal(page, sample) is None,
        rank=lambda page: (page.penalty(version, now), page.active_of(sample.service_id), page.active),
        load=lambda page: page.active_of(sample.service_id),
        levels=[_level(key) for key in spread_keys(sample)],
        put=put,
    )


def best_node(sample: Task, pages: Sequence[NodeUsage], now: float) -> NodeUsage | None:
    """Return the node that would get one more task like `sample`, or None if it fits nowhere."""
    chosen: list[NodeUsage] = []
    choose(1, sample, pages, now, chosen.append)
    return next(iter(chosen), None)


def _level(key: str) -> Callable[[NodeUsage], str]:
    return lambda page: value_of(page.node, key) or ""
