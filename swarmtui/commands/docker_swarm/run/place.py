"""Chooses the node for a one-off command. Each node has its own copy of a local volume, so the choice matters."""

from collections.abc import Collection

from msgspec import Struct

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.local_volumes import local_volumes, volumes_to_pin
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.specs import replicas_of
from swarmtui.objects.states import NodeState, TaskState
from swarmtui.objects.volume_pins import has_volume, label_command, volumes_of
from swarmtui.placement.filters import is_available


class RunPlace(Struct, frozen=True):
    """The task whose node and slot the command gets. If it is None, Docker chooses the node."""

    task: Task | None = None
    warning: str = ""
    pins: tuple[str, ...] = ()  # the keys of its volumes that a node has the label of


def choose_place(service: Service, nodes: Collection[Node], tasks: Collection[Task]) -> RunPlace:
    """Choose the newest task that has had a container, preferring one that runs. Raises CommandFailed."""
    local = local_volumes(service.spec)
    volumes = ", ".join(sorted(volume.source for volume in local))
    labelled_keys = {*volumes_of(node) for node in nodes}
    pins = tuple(volume.key for volume in volumes_to_pin(service.spec, nodes) if volume.key in labelled_keys)
    suitable = (node for node in nodes if meets_placement(node, service.spec.task_template.placement))
    allowed = {node.id: node for node in suitable if all(has_volume(node, key) for key in pins)}
    available_ids = {id for id, node in allowed.items() if is_available(node)}
    started = [task for task in tasks if task.service_id == service.id and task.status.container_id]
    if volumes and replicas_of(service.mode) == 0:  # Docker has deleted the last task, and keeps older ones
        started = []
    candidates = [task for task in started if task.node_id in (allowed if volumes else available_ids)]

    def preference(task: Task) -> tuple[bool, bool, float]:
        is_running = task.status.state is TaskState.RUNNING and task.desired_state <= TaskState.COMPLETE
        return is_running, is_running and task.node_id in available_ids, task.created_at

    if candidates:
        task = max(candidates, key=preference)
        node = allowed[task.node_id]
        if node.id not in available_ids:
            raise CommandFailed(f"{service.name} last used {volumes} on {_describe_unavailable(node)}")
        other_ids = {other.node_id for other in started} - {node.id}
        others = ", ".join(sorted(other.name for other in nodes if other.id in other_ids))
        if volumes and others:
            return RunPlace(task, f"using {volumes} on {node.name}; {service.name} also has a copy on {others}")
        return RunPlace(task)
    if pins and allowed and not available_ids:
        raise CommandFailed(f"{service.name} has {volumes} on {_describe_unavailable(next(iter(allowed.values())))}")
    if not available_ids:
        raise CommandFailed(f"no available node meets the constraints of {service.name}; see: swarmtui node ls")
    if not local or len(allowed) == 1:
        return RunPlace(pins=pins)
    if unlabelled := [volume for volume in volumes_to_pin(service.spec, nodes) if volume.key not in pins]:
        raise CommandFailed(
            f"no task of {service.name} shows which node has {unlabelled[0].title}; "
            f"label that node with: {label_command(unlabelled[0].key)}"
        )
    names = ", ".join(sorted(allowed[id].name for id in available_ids))
    return RunPlace(warning=f"using one of the separate copies of {volumes} on {names}", pins=pins)


def _describe_unavailable(node: Node) -> str:
    if node.status.state is not NodeState.READY:
        return f"{node.name}, which is {node.status.state}; start that node, and see: swarmtui node ls"
    return f"{node.name}, which takes no new tasks; allow them with: swarmtui activate {node.name}"
