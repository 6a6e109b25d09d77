"""Applies `down --timeout` to the tasks that stop with the cluster, also in a shutdown that another command began.

The managers may have stopped already. So the tasks are found by their status files, and killed through their nodes.
"""

from collections.abc import Collection
from contextlib import suppress
from functools import partial
from pathlib import Path

import attrs
import trio

from swarmtui.agent.task.directory import load_statuses
from swarmtui.client.cluster import Cluster
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.cluster.waiting.polling import Poller
from swarmtui.commands.framework.concurrently import gather
from swarmtui.commands.framework.context import Context
from swarmtui.datadir.layout import Layout
from swarmtui.objects.dependencies import starting_order
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.task_calls import SignalTask

RECORDED_WITHIN_S = 2.0  # by then, the host has recorded the shutdown, or goes on without a quorum


async def kill_overdue_tasks(context: Context, directory: Path, timeout_s: float) -> None:
    """Kill each task that takes over `timeout_s` to stop, counted from the end of its dependents."""
    with suppress(ExpectedError):  # the cluster is down
        async with context.machine.connect(directory) as cluster:
            for task_ids in await _dependents_in_order(attrs.evolve(context, connected_cluster=cluster)):
                await _kill_after(cluster, timeout_s, task_ids)
            await _kill_after(cluster, timeout_s, _running_tasks(cluster))


async def _dependents_in_order(context: Context) -> list[set[str]]:
    """Return the IDs of the tasks that stop before their nodes, in groups.

    This waits until the shutdown is recorded. Before that, a killed task would count as failed, and be replaced.
    """
    with trio.move_on_after(RECORDED_WITHIN_S), suppress(ExpectedError):
        async for _ in Poller():
            tables = await fetch(context, "cluster", "service", "task")
            if any(cluster.shutting_down for cluster in tables.clusters):
                tasks = tables.tasks_by_service()
                groups = reversed(starting_order(tables.services)[1:])
                return [{task.id for service in group for task in tasks.get(service.id, ())} for group in groups]
    return []


async def _kill_after(cluster: Cluster, timeout_s: float, task_ids: Collection[str]) -> None:
    async def kill(task_id: str, node: str) -> None:
        with suppress(ExpectedError):  # the task has just ended, or its node is off
            await cluster.ask(node, SignalTask(task_id, "kill"))

    with trio.move_on_after(timeout_s):
        async for _ in Poller():
            if _running_tasks(cluster).keys().isdisjoint(task_ids):
                return
    await gather(*(partial(kill, id, node) for id, node in _running_tasks(cluster).items() if id in task_ids))


def _running_tasks(cluster: Cluster) -> dict[str, str]:
    """Return the name of each running task's node, by the task's ID."""
    layout = Layout(cluster.directory)
    nodes = {}
    for node in cluster.manifest.nodes:
        for task_id, status in load_statuses(layout.node(node.name).tasks).items():
            if status is not None and not status.state.is_terminal:
                nodes[task_id] = node.name
    return nodes
