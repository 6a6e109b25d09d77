"""Recognises an update that has stalled on a Docker swarm.

Docker's updater waits until each new task runs or fails. A task whose node has died does neither, so the updater goes
on waiting, even after the task has been replaced. A stall ends no command's wait, because the node may return.

An update under way has stalled if old tasks still run, a new task that never ran is on a node that is down, and no
other task has been starting or stopping for the update's `delay` plus STALLED_AFTER_S.

A write of the same spec erases the update's status, but does not restart the updater. Such an update gets only a note.
"""

from collections.abc import Iterable, Sequence

from swarmtui.health.convergence import Convergence
from swarmtui.health.notes import HealthNote
from swarmtui.health.troubles import Trouble, TroubleKind, Wording
from swarmtui.objects.counting import down_nodes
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
    if not lost_tasks or not old_count or _may_be_advancing(service, other_tasks, update.started_at, now):
        return None
    node = down_names[lost_tasks[0].node_id]
    noun = "rollback" if update.state.is_rollback else "update"
    remaining = "1 task has" if old_count == 1 else f"{old_count} tasks have"
    detail = f"the {noun} has stalled, waiting for a task on {node}, which is down; {remaining} not been replaced"
    advice = f"start {node}, after which Docker counts that task as failed; or, {_force_advice(service)}"
    return Trouble(service.name, TroubleKind.STALLED, detail, advice, Wording.NAMED)


def unreported_update_note(
    service: Service, convergence: Convergence, tasks: Iterable[Task], nodes: Sequence[Node], now: float
) -> HealthNote | None:
    """Return a note if some of the service's `tasks` are old, no update is reported, and nothing replaces them."""
    if service.update_status is not None or not convergence.outdated:
        return None
    down_ids = down_nodes(nodes)
    reachable_tasks = [task for task in tasks if task.node_id not in down_ids]
    if _may_be_advancing(service, reachable_tasks, service.updated_at, now):
        return None
    text = f"{describe_unreported_update(convergence)}; to replace the old tasks, {_force_advice(service)}"
    return HealthNote(service.name, port=0, text=text)


def describe_unreported_update(convergence: Convergence) -> str:
    counts = f"{convergence.running}/{convergence.wanted}"
    return f"{convergence.service}: {counts} updated, but Docker reports no update in progress"


def repeated_deploy_warning(service: Service) -> str:
    """Return the warning for a deploy that does not change a service whose update has stalled."""
    text = f"the update of {service.name} has stalled, and deploying the same spec replaces no task"
    if service.update_status is None:
        return f"{text}; to replace the old tasks, use: swarmtui service update --force {service.name}"
    return f"{text}; for the remedies, see: swarmtui status"


def _force_advice(service: Service) -> str:
    return f"although that overwrites the spec to roll back to, use: swarmtui service update --force {service.name}"


def _may_be_advancing(service: Service, tasks: Sequence[Task], began_at: float, now: float) -> bool:
    if any(map(_is_starting_or_stopping, tasks)):
        return True
    # Unlike the time in a task's status, `updated_at` is by the manager's clock.
    progressed_at = max([began_at, *(task.updated_at for task in tasks)])
    return now - progressed_at < active_update_config(service).delay_ns / SECOND_NS + STALLED_AFTER_S


def _is_new_and_unstarted(task: Task, service: Service) -> bool:
    return task.status.state < TaskState.RUNNING and matches_spec(task, service)


def _is_starting_or_stopping(task: Task) -> bool:
    is_abandoned = not task.node_id and task.desired_state > TaskState.RUNNING  # no node will ever report its end
    return not (is_running(task) or has_ended(task) or is_abandoned)
