"""Says why a service on a Docker swarm waits for the node that has its local volume."""

from collections.abc import Sequence

from msgspec.structs import replace

from swarmtui.health.troubles import Trouble
from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.records import Node, Service
from swarmtui.objects.states import NodeState
from swarmtui.objects.volume_pins import MOVE_RUNBOOK, has_volume, label_command, pinned_keys
from swarmtui.placement.filters import is_available


def explain_wait_for_volume(trouble: Trouble, service: Service, nodes: Sequence[Node]) -> Trouble | None:
    """Return the trouble of a stuck service with its cause and the next step, if its pins leave it no node."""
    placement = service.spec.task_template.placement
    keys = pinned_keys(placement.constraints)
    homes = [node for node in nodes if meets_placement(node, placement)]
    if not keys or any(map(is_available, homes)):
        return None
    move = f"follow {MOVE_RUNBOOK}"
    if lost := [key for key in keys if not any(has_volume(node, key) for node in nodes)]:
        detail = f"waits for its volume {lost[0]}, whose label no node has"
        return replace(trouble, detail=detail, see=f"label its node with: {label_command(lost[0])}; or {move}")
    if not homes:
        detail = f"no node has its volume {', '.join(keys)} and meets its other constraints"
        return replace(trouble, detail=detail, see=f"change those, or {move}")
    node = homes[0]
    if node.status.state is NodeState.READY:
        condition = f"is set to {node.spec.availability}"
        step = f"allow its tasks with: swarmtui activate {node.name}"
    else:
        condition = f"is {node.status.state}"
        step = f"start {node.name}"
    detail = f"waits for {node.name}, which has its volume {', '.join(keys)} and {condition}"
    return replace(trouble, detail=detail, see=f"{step}; or {move}")
