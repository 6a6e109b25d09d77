"""Stops services before their dependencies during `down`, so an API can still reach its database while it exits.

A service is stopped as soon as all its dependents have exited; a service without dependencies stops with its node. A
quorum must have committed the shutdown first; otherwise the managers would restart the stopped tasks. Tasks that still
run after STOP_TIMEOUT_S also stop with their nodes.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable

import trio

from swarmtui.host.feed import View
from swarmtui.objects.dependencies import dependency_graph, topological_groups
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState

STOP_TIMEOUT_S = 30.0

StopTasks = Callable[[str, Iterable[str]], Awaitable[None]]
"""A callback that asks a node, given by ID, to stop some tasks. It skips an unreachable node."""


async def stop_dependents(
    view: Callable[[], View],
    changed: Callable[[], trio.Event],
    is_node_running: Callable[[str], bool],
    stop: StopTasks,
    on_ended: Callable[[str], object] = lambda service: None,
) -> bool:
    """Stop all services that depend on others, dependents first, and return whether they exited within the timeout.

    `is_node_running(node_id)` checks one node. `on_ended` is called with the name of each stopped service.
    """
    depends_on = dependency_graph(service.spec for service in view().services.values())
    # Use a topological order instead of walking the graph, so a dependency cycle cannot block the shutdown.
    rank = {name: index for index, names in enumerate(topological_groups(depends_on, depends_on)) for name in names}
    waiting = {name for name in rank if rank[name]}
    stopping = set[str]()
    with trio.move_on_after(STOP_TIMEOUT_S) as limit:
        async with trio.open_nursery() as nursery:
            while waiting or stopping:
                change, living = changed(), _running_tasks(view(), is_node_running)
                for name in stopping - living.keys():
                    stopping.remove(name)
                    on_ended(name)
                unfinished = waiting | stopping
                needed = {other for name in unfinished for other in depends_on[name] if rank.get(other, 0) < rank[name]}
                ready = waiting - needed
                waiting -= ready
                stopping |= ready
                for node_id, task_ids in _task_ids_by_node(
                    task for name in ready for task in living.get(name, ())
                ).items():
                    nursery.start_soon(stop, node_id, task_ids)
                if stopping and not ready:
                    await change.wait()
    return not limit.cancelled_caught


def _running_tasks(view: View, is_node_running: Callable[[str], bool]) -> dict[str, list[Task]]:
    found = defaultdict(list)
    for task in view.tasks.values():
        if _is_running(task) and is_node_running(task.node_id):
            found[task.service_name].append(task)
    return found


def _task_ids_by_node(tasks: Iterable[Task]) -> dict[str, list[str]]:
    found = defaultdict(list)
    for task in tasks:
        found[task.node_id].append(task.id)
    return found


def _is_running(task: Task) -> bool:
    return TaskState.STARTING <= task.status.state <= TaskState.RUNNING
