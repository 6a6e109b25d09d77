"""Recognises an update that has stalled on a Docker swarm.

Docker's updater waits until each new task runs or fails. A task whose node has died does neither, so the updater goes
on waiting, even after the task has been replaced. A stall ends no command's wait, because the node may return.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from swarmtui.health.troubles import Trouble, TroubleKind, Wording
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.slots.lifecycle import has_ended, is_running
from swarmtui.objects.states import NodeState, TaskState
from swarmtui.objects.updates import active_update_config

STALLED_AFTER_S = 30.0  # besides the update's `delay`


def stalled_update_trouble(
    service: Service, tasks: Iterable[Task], nodes: Sequence[Node], now: float
) -> Trouble | None:
    """Return a trouble if the service's update or rollback has stalled. `now` is by the manager's clock."""
    update = service.update_status
    if update is None or not update.state.is_under_way:
        return None
    down_names = {node.id: node.name for node in nodes if node.status.state is NodeState.DOWN}
    service_tasks = [task for task in tasks if task.service_id == service.id]
    lost_tasks = [task for task in service_tasks if task.node_id in down_names and _is_new_and_unstarted(task, service)]
    other_tasks = [task for task in service_tasks if task.node_id not in down_names]
    old_count = sum(is_running(task) and not matches_spec(task, service) for task in other_tasks)
    if not lost_tasks or not old_count or any(map(_is_starting_or_stopping, other_tasks)):
        return None
    # Unlike the time in a task's status, `updated_at` is by the manager's clock.
    progressed_at = max(update.started_at, *(task.updated_at for task in other_tasks))
    if now - progressed_at < active_update_config(service).delay_ns / SECOND_NS + STALLED_AFTER_S:
        return None
    node = down_names[lost_tasks[0].node_id]
    noun = "rollback" if update.state.is_rollback else "update"
    remaining = "1 task has" if old_count == 1 else f"{old_count} tasks have"
    detail = f"the {noun} has stalled, waiting for a task on {node}, which is down; {remaining} not been replaced"
    advice = (
        f"start {node}, after which Docker counts that task as failed; "
        f"or, although that overwrites the spec to roll back to, use: swarmtui service update --force {service.name}"
    )
    return Trouble(service.name, TroubleKind.STALLED, detail, advice, Wording.NAMED)


def _is_new_and_unstarted(task: Task, service: Service) -> bool:
    return task.status.state < TaskState.RUNNING and matches_spec(task, service)


def _is_starting_or_stopping(task: Task) -> bool:
    is_abandoned = not task.node_id and task.desired_state > TaskState.RUNNING  # no node will ever report its end
    return not (is_running(task) or has_ended(task) or is_abandoned)
