"""Describes the service of a one-off command on a Docker swarm. No advice may make it run again."""

from collections.abc import Sequence

from swarmtui.health.notes import HealthNote
from swarmtui.objects.counting import down_nodes
from swarmtui.objects.one_off import LOST_CONTAINER_CODE, leftover_advice, own_exit_code
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.states import TaskState


def one_off_note(service: Service, tasks: Sequence[Task], nodes: Sequence[Node]) -> HealthNote:
    """Return the note on a command that still runs, or whose service was left behind."""
    name = service.name
    task = max(tasks, key=lambda task: task.created_at, default=None)
    if task is None or not (task.status.state.is_terminal or task.node_id in down_nodes(nodes)):
        state = "is running" if task is not None and task.status.state is TaskState.RUNNING else "has not started"
        return HealthNote(name, 0, f"{name}: a one-off command that {state}; see: swarmtui logs {name}")
    return HealthNote(name, 0, f"{name}: a one-off command {_describe_end(task)}; {leftover_advice(name)}")


def _describe_end(task: Task) -> str:
    if not task.status.state.is_terminal:
        return "whose node is down"
    exit_code = own_exit_code(task.status)
    if exit_code == LOST_CONTAINER_CODE:
        return f"that exited with {exit_code}, or whose node has restarted"
    return "that did not finish" if exit_code is None else f"that exited with {exit_code}"
