"""Chooses a key's label for its target: `P resume` on a paused node, `R start` on a dead one.

The label is "" if the key does not apply to the target as it is now. The key bar then leaves the key out.
"""

from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.keys.table import Key
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, NodeRow
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.services import ServiceRow, ServiceState, TaskRow
from swarmtui.console.panes.services.program_list import uses_its_port
from swarmtui.objects.states import Availability

# The faults and repairs that are offered for a node, as labels by key ID.
RUNNING_NODE_LABELS = {"target.kill": "kill", "node.partition": "partition", "target.pause": "pause"}
LABELS_BY_CONDITION: dict[NodeCondition, dict[str, str]] = {
    NodeCondition.PAUSED: {"target.kill": "kill", "node.partition": "partition", "target.pause": "resume"},
    **{condition: {"target.restart": "start"} for condition in NodeCondition if condition.is_dead},
    NodeCondition.EXCLUDED: {},  # it is dead, but cannot be started
}


def key_label(key: Key, target: KeyTarget, snapshot: ClusterSnapshot) -> str:
    if target.kind == "node" and (node := snapshot.node(target.name)):
        return _node_label(key, node, snapshot)
    if target.kind == "service" and (service := snapshot.service(target.name)):
        return _service_label(key, service, snapshot)
    if target.kind == "task" and (task := snapshot.task(target.id)):
        return _task_label(key, task)
    return key.bar


def _node_label(key: Key, node: NodeRow, snapshot: ClusterSnapshot) -> str:
    if not key.changes:
        return key.bar
    if key.id == "node.role":
        return "demote" if node.is_manager else "promote"
    if key.id == "node.drain":
        return _drain_label(node, snapshot)
    labels = LABELS_BY_CONDITION.get(node.condition, RUNNING_NODE_LABELS)
    return labels.get(key.id, "")


def _drain_label(node: NodeRow, snapshot: ClusterSnapshot) -> str:
    if snapshot.quorum.health.stops_writes:
        return ""
    # A dead node of a Docker swarm can be drained, to keep tasks off it when it returns.
    if node.condition.is_dead and snapshot.capabilities.is_local:
        return ""
    return "drain" if node.availability is Availability.ACTIVE else "activate"


def _service_label(key: Key, service: ServiceRow, snapshot: ClusterSnapshot) -> str:
    is_stopped = service.state is ServiceState.STOPPED
    match key.id:
        case "target.restart" if is_stopped:
            return "start"
        case "target.stop" if is_stopped:
            return ""
        case "service.scale" if service.mode.startswith("global"):
            return ""
        case "service.browse" if not (service.address and uses_its_port(service, snapshot)):
            return ""
        case "service.attach" if not (service.reads_input and service.running):
            return ""
        case "node.partition" if not service.running:
            return ""
    return key.bar


def _task_label(key: Key, task: TaskRow) -> str:
    if key.id == "target.kill" and task.state.is_terminal:
        return ""
    return key.bar
