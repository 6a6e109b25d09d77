"""Finds the killed tasks that nothing will replace, because their restart policy says so."""

from collections.abc import Iterable, Mapping, Sequence

from swarmtui.objects.causes import was_lost_in_restart
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.slots.account import account_for_slots
from swarmtui.objects.states import RestartCondition, TaskState


def killed_for_good(service: Service, tasks: Iterable[Task], nodes: Iterable[Node]) -> list[Task]:
    """Return the service's tasks that were killed, alone or with their node, and whose slots stay empty."""
    if service.is_job:
        return []
    last_tasks = (slot.final for slot in account_for_slots(service, tasks, nodes) if slot.is_wanted and slot.final)
    return [task for task in last_tasks if task.status.ended_by_user or was_lost_in_restart(task.status)]


def services_left_down(services: Iterable[Service], tasks: Sequence[Task], nodes: Sequence[Node]) -> list[str]:
    """Return the sorted names of the services that have a killed task that nothing will replace."""
    return sorted(service.name for service in services if killed_for_good(service, tasks, nodes))


def is_loss_unrecorded(task: Task, off_since: Mapping[str, float]) -> bool:
    """Whether the task died with its node and will stay down, but the leader has yet to record that.

    `off_since` says when nodes went off, in epoch seconds by their IDs.
    """
    if task.node_id not in off_since or task.spec.restart_policy.condition is not RestartCondition.NONE:
        return False
    if task.status.state.is_terminal:
        return task.desired_state <= TaskState.RUNNING
    return task.status.state >= TaskState.STARTING and task.status.timestamp <= off_since[task.node_id]


def start_advice(names: Sequence[str]) -> str:
    """Say that these services are down, and how to start them. After `kill --for`, the host starts them later."""
    command = f"swarmtui start {' '.join(names)}"
    if len(names) == 1:
        return f"{names[0]} was killed and is still down; start it with: {command}"
    return f"{', '.join(names)} were killed and are still down; start them with: {command}"
