"""Says which tasks a change moves off their nodes. No I/O."""

from collections import defaultdict
from collections.abc import Collection, Iterator

import attrs

from swarmtui.commands.framework.docker_text import counted
from swarmtui.commands.framework.effects import TargetView
from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.one_off import is_one_off
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.slots.lifecycle import is_runnable
from swarmtui.objects.specs import ReplicatedMode
from swarmtui.objects.states import NodeState, TaskState
from swarmtui.objects.volume_pins import pinned_keys
from swarmtui.placement.filters import explain, first_failed_filter, is_available
from swarmtui.placement.node_usage import cluster_usage, holds_reservations, is_active


def node_change_warnings(changed: Collection[Node], view: TargetView) -> Iterator[str]:
    """Name the services whose constraints the `changed` nodes no longer meet. Those are given as they will be."""
    for service in view.services:
        placement = service.spec.task_template.placement
        in_use = _nodes_in_use(service, view)
        if unfit := [node.name for node in changed if node.id in in_use and not meets_placement(node, placement)]:
            yield f"this stops the tasks of {service.name} on {_join(unfit)}, because of its placement constraints"


def describe_waits_for_volumes(drained: Collection[str], view: TargetView) -> Iterator[tuple[str, str]]:
    """Yield the name of each service that only the drained nodes have the data for, and a line that says so."""
    for service in view.services:
        placement = service.spec.task_template.placement
        keys = pinned_keys(placement.constraints)
        homes = [node for node in view.nodes if keys and meets_placement(node, placement)]
        is_running_there = not _nodes_in_use(service, view).isdisjoint(node.id for node in homes)
        if is_running_there and not is_one_off(service) and all(node.name in drained for node in homes):
            names = _join([node.name for node in homes])
            yield service.name, f"{service.name} will be down and wait for {names}, which has its volume {_join(keys)}"


def running_job_warnings(drained: Collection[str], view: TargetView) -> list[str]:
    """Name the jobs that run on the drained nodes. Docker's drain neither stops nor moves their tasks."""
    node_names = {node.id: node.name for node in view.nodes if node.status.state is not NodeState.DOWN}
    places = defaultdict(set)
    for task in _job_tasks_on(drained, view):
        if task.node_id in node_names:
            places[task.service_name].add(node_names[task.node_id])
    return [
        f"the job {name} keeps running on {_join(names)} until it ends, because Docker does not stop a job"
        for name, names in sorted(places.items())
    ]


def without_jobs_on(drained: Collection[str], view: TargetView) -> TargetView:
    """Return the view without the tasks that a drain of these nodes leaves alone."""
    job_task_ids = {task.id for task in _job_tasks_on(drained, view)}
    return attrs.evolve(view, tasks=tuple(task for task in view.tasks if task.id not in job_task_ids))


def _job_tasks_on(node_names: Collection[str], view: TargetView) -> list[Task]:
    node_ids = {node.id for node in view.nodes if node.name in node_names}
    on_nodes = (task for task in view.tasks if task.node_id in node_ids)
    return [task for task in on_nodes if task.job_iteration and is_runnable(task) and holds_reservations(task)]


def no_room_warnings(drained: Collection[str], view: TargetView, already_named: Collection[str]) -> Iterator[str]:
    """Name the services with replicas on the drained nodes that fit on no other node, except the `already_named` ones.

    This is an estimate, because Docker may place the tasks in another order.
    """
    remaining_usage = cluster_usage(
        (node for node in view.nodes if node.name not in drained and is_available(node)), view.tasks
    )
    drained_ids = {node.id for node in view.nodes if node.name in drained}
    replaced = (service for service in view.services if not is_one_off(service))
    replicated = {service.id: service for service in replaced if isinstance(service.mode, ReplicatedMode)}
    reasons: dict[str, list[str]] = defaultdict(list)
    for task in view.tasks:
        if task.node_id not in drained_ids or task.service_id not in replicated or not is_active(task):
            continue
        task = attrs.evolve(task, spec=replicated[task.service_id].spec.task_template)  # that of its replacement
        refusals = {usage: first_failed_filter(usage, task) for usage in remaining_usage.nodes.values()}
        if fitting := [usage for usage, refusal in refusals.items() if refusal is None]:
            chosen = min(fitting, key=lambda usage: (usage.active_task_count(task.service_id), usage.active))
            remaining_usage.put(attrs.evolve(task, node_id=chosen.node.id))
        elif refusals and task.service_name not in already_named:
            reasons[task.service_name].append(explain(filter(None, refusals.values())))
    for name, task_reasons in sorted(reasons.items()):
        yield f"no other node can take {counted(len(task_reasons), 'task')} of {name}: {task_reasons[-1]}"


def _nodes_in_use(service: Service, view: TargetView) -> set[str]:
    tasks = (task for task in view.tasks if task.service_id == service.id)
    return {task.node_id for task in tasks if task.desired_state <= TaskState.RUNNING}


def _join(names: Collection[str]) -> str:
    return ", ".join(sorted(names))
