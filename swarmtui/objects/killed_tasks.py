"""Finds the killed tasks that nothing will replace, because their restart policy says so."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from swarmtui.objects.causes import was_lost_in_restart
from swarmtui.objects.matching import predates_start
from swarmtui.objects.records import Service, Task
from swarmtui.objects.states import TaskState


def killed_for_good(service: Service, tasks: Iterable[Task]) -> list[Task]:
    """Return the service's tasks that were killed, alone or with their node, and whose slots stay empty."""
    if service.stopped or service.is_job:
        return []
    own = sorted((task for task in tasks if task.service_id == service.id), key=lambda task: task.spec_version)
    filled = {task.name for task in own if task.desired_state <= TaskState.RUNNING}
    newest = {task.name: task for task in own if task.name not in filled}
    return [task for task in newest.values() if _was_killed(task) and not predates_start(task, service)]


def _was_killed(task: Task) -> bool:
    is_killed = task.status.ended_by_user or was_lost_in_restart(task.status)
    return is_killed and task.desired_state is TaskState.SHUTDOWN


def services_left_down(services: Iterable[Service], tasks: Sequence[Task]) -> list[str]:
    return sorted(service.name for service in services if killed_for_good(service, tasks))


def start_advice(names: Sequence[str]) -> str:
    """Say that these services stay down, and name the command that starts them."""
    command = f"swarmtui start {' '.join(names)}"
    if len(names) == 1:
        return f"{names[0]} was killed and stays down; start it with: {command}"
    return f"{', '.join(names)} were killed and stay down; start them with: {command}"
