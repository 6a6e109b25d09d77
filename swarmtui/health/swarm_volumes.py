"""Compares a service on a Docker swarm with the labels of its local volumes (`objects.volume_pins`).

`docker stack deploy` drops a service's pins, and leaves the labels. That is a note until Docker moves a task that
writes, and a trouble from then on. A service that has its pins may wait for their node.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from swarmtui.health.notes import HealthNote
from swarmtui.health.troubles import Trouble, TroubleKind, Wording
from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.local_volumes import LocalVolume, is_in_service, volumes_to_pin
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.states import NodeState
from swarmtui.objects.volume_pins import (
    MOVE_RUNBOOK,
    RESTORE_RUNBOOK,
    has_volume,
    label_command,
    names_its_node,
    pin_command,
    pinned_keys,
    unlabel_command,
)
from swarmtui.placement.filters import is_available
from swarmtui.util.prose import join_names


def wrong_node_trouble(service: Service, tasks: Sequence[Task], nodes: Sequence[Node]) -> Trouble | None:
    """Return a trouble if a task writes to a volume on a node without its label. With a pin, Docker ends that."""
    unpinned = _find_unpinned(service, nodes)
    if not unpinned:
        return None
    keys = [volume.key for volume in unpinned]
    node_ids = {task.node_id for task in tasks if is_in_service(task)}
    for node in (node for node in nodes if node.id in node_ids):
        left = [volume for volume in unpinned if volume.is_written and not has_volume(node, volume.key)]
        if not left:
            continue
        homes = [home for home in nodes if has_volume(home, left[0].key)]
        titles = join_names(volume.title for volume in left)
        detail = f"writes to a copy of {titles} on {node.name}, but its data is on {_join_nodes(homes)}"
        if any(meets_placement(home, service.spec.task_template.placement) for home in homes):
            advice = advise_return(service.name, keys, homes, node)
        else:
            advice = f"its constraints exclude that node, so correct them; {_advise_adoption(keys, homes, node)}"
        return Trouble(service.name, TroubleKind.WRONG_NODE, detail, advice, Wording.DID)
    return None


def advise_return(service_name: str, keys: Sequence[str], homes: Sequence[Node], stray: Node) -> str:
    """Say how to choose between the copies on the labelled `homes` and that on the `stray` node."""
    command = pin_command(*keys, service_name=service_name)
    return (
        f"to return it to {_join_nodes(homes)}, and keep both copies, use: {command}; "
        f"{_advise_adoption(keys, homes, stray)}"
    )


def _advise_adoption(keys: Sequence[str], homes: Sequence[Node], stray: Node) -> str:
    addition = label_command(*keys, node_name=stray.name)
    old_keys = [key for key in keys if has_volume(homes[0], key)]
    removal = unlabel_command(*old_keys, node_name=homes[0].name)
    return (
        f"if the copy on {stray.name} is the right one, label it with: {addition}; "
        f"then remove the other label with: {removal}"
    )


def missing_pin_note(service: Service, tasks: Sequence[Task], nodes: Sequence[Node]) -> HealthNote | None:
    """Return a note if nothing keeps the service on its labelled node. Docker does not move the tasks of a job."""
    unpinned = _find_unpinned(service, nodes)
    if not unpinned or service.is_job or names_its_node(service.spec) or wrong_node_trouble(service, tasks, nodes):
        return None
    homes = [node for node in nodes if any(has_volume(node, volume.key) for volume in unpinned)]
    command = pin_command(*(volume.key for volume in unpinned), service_name=service.name)
    text = (
        f"{service.name}: no constraint keeps it with {join_names(volume.title for volume in unpinned)} "
        f"on {_join_nodes(homes)}, as after docker stack deploy; to pin it, use: {command}"
    )
    return HealthNote(service.name, port=0, text=text)


def explain_wait_for_volume(trouble: Trouble, service: Service, nodes: Sequence[Node]) -> Trouble | None:
    """Return the trouble of a stuck service with its cause and the next step, if its volumes leave it no node."""
    placement = service.spec.task_template.placement
    keys = pinned_keys(placement.constraints)
    homes = [node for node in nodes if meets_placement(node, placement)]
    if names_its_node(service.spec):  # it needs no pin
        unpinned = _find_unpinned(service, nodes)
        keys += [volume.key for volume in unpinned if any(has_volume(node, volume.key) for node in homes)]
    if not keys or any(map(is_available, homes)):
        return None
    restore = f"if it is gone for good, follow {RESTORE_RUNBOOK}"
    if lost := [key for key in keys if not any(has_volume(node, key) for node in nodes)]:
        detail = f"waits for its volume {lost[0]}, whose label no node has"
        return replace(trouble, detail=detail, see=f"label its node with: {label_command(*lost)}; {restore}")
    if not homes:
        detail = f"no node has its volume {', '.join(keys)} and meets its other constraints"
        return replace(trouble, detail=detail, see=f"change those, or follow {MOVE_RUNBOOK}")
    node = next((node for node in homes if node.status.state is NodeState.READY), homes[0])
    condition = f"is {node.status.state}"
    if node.status.state is NodeState.READY:
        condition = f"is set to {node.spec.availability}"
        step = f"allow its tasks with: swarmtui activate {node.name}; or follow {MOVE_RUNBOOK}"
    elif rejoined := _find_rejoined(node, nodes):
        command = label_command(*keys, node_name=rejoined.name)
        step = (
            f"a machine of that name has joined as {rejoined.name}; "
            f"if it still has the data, label it with: {command}; otherwise follow {RESTORE_RUNBOOK}"
        )
    else:
        step = f"start {node.name}; {restore}"
    detail = f"waits for {node.name}, which has its volume {', '.join(keys)} and {condition}"
    return replace(trouble, detail=detail, see=step)


def _find_unpinned(service: Service, nodes: Sequence[Node]) -> list[LocalVolume]:
    """Return the service's volumes that have a label, but no pin."""
    pins = pinned_keys(service.spec.task_template.placement.constraints)
    volumes = {volume.key: volume for volume in volumes_to_pin(service.spec, nodes) if volume.key not in pins}
    return [volume for key, volume in volumes.items() if any(has_volume(node, key) for node in nodes)]


def _find_rejoined(dead: Node, nodes: Sequence[Node]) -> Node | None:
    """A machine that leaves the swarm and joins again gets a new record, without its labels."""
    ready = (node for node in nodes if node.status.state is NodeState.READY)
    return next((node for node in ready if node.description.hostname == dead.description.hostname), None)


def _join_nodes(nodes: Sequence[Node]) -> str:
    return join_names(node.name for node in nodes)
