"""Maps a task to the container states of `docker compose ps`."""

import enum
from collections.abc import Collection, Iterable

from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState


class ContainerState(enum.StrEnum):
    CREATED = "created"
    RESTARTING = "restarting"  # waiting to replace a task that exited
    RUNNING = "running"  # whether or not it is healthy
    PAUSED = "paused"
    EXITED = "exited"
    DEAD = "dead"  # its node is down


def container_state(task: Task, down_nodes: Collection[str]) -> ContainerState:
    status = task.status
    if status.state.is_terminal:
        return ContainerState.EXITED
    if task.node_id in down_nodes:
        return ContainerState.DEAD
    if status.paused_at:
        return ContainerState.PAUSED
    if status.state is TaskState.RUNNING or status.pid or status.container_id:
        return ContainerState.RUNNING
    return ContainerState.RESTARTING if task.restarts else ContainerState.CREATED


def without_replaced_tasks(tasks: Iterable[Task]) -> list[Task]:
    """Drop the finished tasks that have a successor in their slot, since Compose has one container per replica."""
    # The last task of a slot in this order is its current one.
    tasks = sorted(tasks, key=lambda task: (task.desired_state <= TaskState.RUNNING, task.spec_version))
    newest_id_by_slot = {(task.service_id, task.slot or task.node_id): task.id for task in tasks}
    current_ids = set(newest_id_by_slot.values())
    return [task for task in tasks if task.id in current_ids or not task.status.state.is_terminal]
