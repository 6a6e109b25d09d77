"""Decides which tasks `logs --latest` leaves out. Does no I/O."""

from collections.abc import Iterable

from swarmtui.commands.cluster.query.targets import Target, TaskTarget
from swarmtui.commands.framework.effects import TargetView
from swarmtui.objects.records import Task
from swarmtui.objects.slots.succession import in_succession
from swarmtui.objects.states import TaskState


def earlier_task_ids(view: TargetView, targets: Iterable[Target]) -> set[str]:
    """Return the tasks that a later one of their slot has followed, and those that have ended without starting.

    A task that has yet to start is not among them, so `-f` follows it. Nor is a target that was named by its ID.
    """
    nodes = {node.id: node for node in view.nodes}
    services = {service.id: service for service in view.services}
    started_by_slot: dict[tuple[str, str], list[Task]] = {}
    for task in view.tasks:
        if task.service_id in services and _has_started(task):
            started_by_slot.setdefault((task.service_id, task.name), []).append(task)
    latest_ids = {
        in_succession(tasks, services[service_id], nodes.get)[-1].id
        for (service_id, _), tasks in started_by_slot.items()
    }
    named_ids = {target.id for target in targets if isinstance(target, TaskTarget) and not target.is_slot}
    return {task.id for task in view.tasks if task.status.state >= TaskState.STARTING} - latest_ids - named_ids


def _has_started(task: Task) -> bool:
    """A task can be shut down while it waits, as for its restart delay. It then has neither a process nor an exit."""
    status = task.status
    if status.state in (TaskState.SHUTDOWN, TaskState.ORPHANED):
        return bool(status.pid or status.container_id) or status.exit_code is not None
    return status.state >= TaskState.STARTING and status.state is not TaskState.REJECTED
