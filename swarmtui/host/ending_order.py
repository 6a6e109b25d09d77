"""Stops services before their dependencies during `down`, so an API can still reach its database while it exits.

A service is stopped as soon as all its dependents have exited; a service without dependencies stops with its node. A
quorum must have committed the shutdown first; otherwise the managers would restart the stopped tasks.

Each task is asked once, and its node kills it after its own grace period. If no exit is reported soon after that, the
order continues without the task, which stops with its node at the latest.
"""

from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable

import trio

from swarmtui.host.feed import ManagerView
from swarmtui.objects.dependencies import dependency_graph, topological_groups
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState
from swarmtui.objects.stopping import time_to_stop_s

EXIT_MARGIN_S = 10.0  # after the grace period, for the kill and for the report of the exit

StopTasks = Callable[[str, Iterable[str]], Awaitable[None]]
"""A callback that asks a node, given by ID, to stop some tasks. It skips an unreachable node."""


def dependents_limit_s(view: ManagerView) -> float:
    """Return how long `stop_dependents` takes at most for the tasks that run now."""
    running_tasks = _running_tasks(view, lambda node_id: True)
    total_s = 0.0
    # The first group has no dependencies, so it stops with its nodes.
    for names in _groups(view)[1:]:
        tasks = [*running_tasks.get(name, ()) for name in names]
        total_s += max(map(_limit_s, tasks), default=0.0)
    return total_s


async def stop_dependents(
    view: Callable[[], ManagerView],
    changed: Callable[[], trio.Event],
    is_node_running: Callable[[str], bool],
    stop: StopTasks,
    on_ended: Callable[[str], object] = lambda service: None,
) -> list[str]:
    """Stop all services that depend on others, dependents first. Return those that were not seen to exit in time.

    `is_node_running(node_id)` checks one node. `on_ended` is called with the name of each service that has exited.
    """
    depends_on = dependency_graph(service.spec for service in view().services.values())
    # A service's rank is the position of its group in the starting order.
    rank = {name: index for index, names in enumerate(_groups(view())) for name in names}
    unfinished = {name for name in rank if rank[name]}  # rank 0 has no dependencies, and stops with its nodes
    deadlines: dict[str, float] = {}  # for each task that was asked to stop
    overdue: list[str] = []
    async with trio.open_nursery() as nursery:
        while unfinished:
            change = changed()
            running_tasks = _running_tasks(view(), is_node_running)
            now = trio.current_time()
            still_needed: set[str] = set()
            for name in unfinished:
                # Services in a cycle have the same rank, and do not wait for each other.
                still_needed.update(
                    dependency for dependency in depends_on[name] if rank.get(dependency, 0) < rank[name]
                )
            stopping = {name: running_tasks.get(name, []) for name in sorted(unfinished - still_needed)}

            tasks_to_stop = [task for tasks in stopping.values() for task in tasks if task.id not in deadlines]
            deadlines |= {task.id: now + _limit_s(task) for task in tasks_to_stop}
            for node_id, task_ids in _task_ids_by_node(tasks_to_stop).items():
                nursery.start_soon(stop, node_id, task_ids)

            ends_at = {
                name: max((deadlines[task.id] for task in tasks), default=now) for name, tasks in stopping.items()
            }
            finished = [name for name in stopping if ends_at[name] <= now]
            for name in finished:
                unfinished.remove(name)
                if stopping[name]:
                    overdue.append(name)
                else:
                    on_ended(name)
            if not finished:
                with trio.move_on_at(min(ends_at.values())):
                    await change.wait()
    return overdue


def _groups(view: ManagerView) -> list[list[str]]:
    """Return the services in their starting order. A cycle forms one group, so that it cannot block the shutdown."""
    depends_on = dependency_graph(service.spec for service in view.services.values())
    return [list(names) for names in topological_groups(depends_on, depends_on)]


def _limit_s(task: Task) -> float:
    return time_to_stop_s(task.spec.container_spec) + EXIT_MARGIN_S


def _running_tasks(view: ManagerView, is_node_running: Callable[[str], bool]) -> dict[str, list[Task]]:
    tasks_by_service = defaultdict(list)
    for task in view.tasks.values():
        if _is_running(task) and is_node_running(task.node_id):
            tasks_by_service[task.service_name].append(task)
    return tasks_by_service


def _task_ids_by_node(tasks: Iterable[Task]) -> dict[str, list[str]]:
    task_ids = defaultdict(list)
    for task in tasks:
        task_ids[task.node_id].append(task.id)
    return task_ids


def _is_running(task: Task) -> bool:
    return TaskState.STARTING <= task.status.state <= TaskState.RUNNING
