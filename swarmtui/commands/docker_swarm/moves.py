"""Says which tasks a change moves off their nodes, and which volumes stay behind. No I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator

import attrs

from swarmtui.commands.framework.docker_text import counted
from swarmtui.commands.framework.effects import TargetView
from swarmtui.objects.constraints import meets_placement, node_attribute
from swarmtui.objects.one_off import is_one_off
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.slots.lifecycle import is_runnable
from swarmtui.objects.specs import ReplicatedMode, TaskSpec
from swarmtui.objects.states import Availability, MountType, NodeState, TaskState
from swarmtui.placement.filters import explain, first_failed_filter, is_available
from swarmtui.placement.node_usage import cluster_usage, holds_reservations, is_active


def constraint_change_warnings(
    name: str, old: TaskSpec, new: TaskSpec, in_use: Collection[str], nodes: Collection[Node]
) -> Iterator[str]:
    """Warn if new constraints may move a service's tasks away from the nodes that hold its volumes.

    `in_use` holds the IDs of the nodes on which the service has tasks.
    """
    volumes = local_volumes(old) & local_volumes(new)
    before = {node.id for node in nodes if meets_placement(node, old.placement)}
    after = {node.id for node in nodes if meets_placement(node, new.placement)}
    used_names = {node.id: node.name for node in nodes if node.id in in_use}
    if not volumes or not used_names or not after or before == after:
        return
    if vacated := [used_names[id] for id in used_names.keys() - after]:
        yield f"{name} must leave {_join(vacated)}; {_describe_volumes(volumes)}"
    elif after - before - used_names.keys():  # the new constraints admit nodes that the service has not been using
        yield (
            f"new tasks of {name} may start on other nodes than {_join(used_names.values())}; "
            f"{_describe_volumes(volumes)}"
        )


def replacement_warning(
    name: str, old: TaskSpec, new: TaskSpec, data_node_ids: Collection[str], replicas: int, nodes: Collection[Node]
) -> str:
    """Warn if the replacement of a task may start on a node that lacks its data, or return "".

    Docker places it like any new task, without regard to its volumes. `data_node_ids` are the nodes that may have the
    data. Nodes that the new constraints exclude are left to `constraint_change_warnings`.
    """
    volumes = local_volumes(old) & local_volumes(new)
    data_nodes = [node for node in nodes if node.id in data_node_ids]
    allowed = [node for node in nodes if meets_placement(node, new.placement)]
    if not volumes or not data_nodes or any(node not in allowed for node in data_nodes):
        return ""
    has_other_node = any(is_available(node) and node not in data_nodes for node in allowed)
    if not has_other_node and len(data_nodes) <= replicas:
        return ""
    names = _join([node.name for node in data_nodes])
    if len(data_nodes) == 1:
        advice = f'to keep it on {names}, add the placement constraint "{_constraint_for(data_nodes[0], nodes)}"'
    else:
        advice = 'label the nodes with its data, and add a placement constraint such as "node.labels.data == yes"'
    places = f"other nodes than {names}" if has_other_node else f"any of {names}"
    return f"new tasks of {name} may start on {places}; {_describe_volumes(volumes)}; {advice}"


def _constraint_for(node: Node, nodes: Collection[Node]) -> str:
    """Return a constraint that only this node meets."""
    hostnames = [node_attribute(other, "node.hostname") for other in nodes]
    hostname = node_attribute(node, "node.hostname")
    return f"node.hostname == {hostname}" if hostnames.count(hostname) == 1 else f"node.id == {node.id}"


def rollback_warnings(service: Service, view: TargetView) -> Iterator[str]:
    if service.previous_spec is not None:
        old = service.spec.task_template
        new = service.previous_spec.task_template
        yield from constraint_change_warnings(service.name, old, new, _nodes_in_use(service, view), view.nodes)


def node_change_warnings(changed: Collection[Node], view: TargetView) -> Iterator[str]:
    """Warn about the services that must leave the `changed` nodes, which are given as they will be after the change.

    A service must leave a node that no longer meets its constraints. Every service must leave a drained node, so for a
    drain only the services that leave a volume behind are named.
    """
    for service in view.services:
        spec = service.spec.task_template
        in_use = _nodes_in_use(service, view)
        used_nodes = [node for node in changed if node.id in in_use]
        volumes = local_volumes(spec)
        if unfit := [node.name for node in used_nodes if not meets_placement(node, spec.placement)]:
            yield f"this stops the tasks of {service.name} on {_join(unfit)}, because of its placement constraints"
        drained = [node.name for node in used_nodes if node.spec.availability is Availability.DRAIN]
        vacated = {*unfit, *drained}
        if volumes and vacated and not is_one_off(service):
            yield f"{service.name} must leave {_join(vacated)}; {_describe_volumes(volumes)}"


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
    replicated_ids = {service.id for service in replaced if isinstance(service.mode, ReplicatedMode)}
    reasons: dict[str, list[str]] = defaultdict(list)
    for task in view.tasks:
        if task.node_id not in drained_ids or task.service_id not in replicated_ids or not is_active(task):
            continue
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


def local_volumes(spec: TaskSpec) -> set[str]:
    """Return the named volumes that exist separately on each node. Another driver, or driver options, may share one."""
    volumes = (mount for mount in spec.container_spec.mounts if mount.type is MountType.VOLUME and mount.source)
    return {mount.source for mount in volumes if mount.driver in ("", "local") and not mount.driver_opts}


def _describe_volumes(volumes: Collection[str]) -> str:
    noun = "volume" if len(volumes) == 1 else "volumes"
    return f"the data in {noun} {_join(volumes)} is not copied to other nodes"


def _join(names: Collection[str]) -> str:
    return ", ".join(sorted(names))
