"""Decides which tasks may be dead although they are recorded as running.

Tasks end with their node. The records show that only once the leader has missed the node or, if the node is back before
then, once the node has reported. Until then these tasks are *unconfirmed*. `status` and the waits read them as
preparing, so they have neither started nor failed.
"""

from collections.abc import Iterable, Mapping

import attrs

from swarmtui.objects.records import Task
from swarmtui.objects.slots.lifecycle import is_running
from swarmtui.objects.states import TaskState
from swarmtui.wire.host_calls import NodePower, Power
from swarmtui.wire.node_calls import NodeReport, Records


def is_unconfirmed(task: Task, node: NodePower, report: NodeReport | None) -> bool:
    """Whether this task of the node may be dead. The node must have given its `report` before the task was read."""
    if not is_running(task) or node.power is Power.PAUSED:
        return False
    if node.power is not Power.RUNNING:
        return True
    if report is None:
        return task.status.timestamp < node.since  # which is also the time of a resume
    return report.is_behind and task.status.timestamp < report.started_at


def nodes_to_ask(records: Records, nodes: Iterable[NodePower]) -> list[str]:
    """Return the names of the running nodes whose tasks only their own report can confirm."""
    running_nodes = {node.node_id: node for node in nodes if node.power is Power.RUNNING}
    tasks = (record for record in records.records if isinstance(record, Task) and record.node_id in running_nodes)
    doubted_ids = {task.node_id for task in tasks if is_unconfirmed(task, running_nodes[task.node_id], None)}
    return [node.name for node in running_nodes.values() if node.node_id in doubted_ids]


def mark_unconfirmed(records: Records, nodes: Iterable[NodePower], reports: Mapping[str, NodeReport]) -> Records:
    """Return the records with the unconfirmed tasks of these nodes as preparing. `reports` is keyed by node name."""
    nodes_by_id = {node.node_id: node for node in nodes}

    def mark(task: Task) -> Task:
        node = nodes_by_id.get(task.node_id)
        if node is None or not is_unconfirmed(task, node, reports.get(node.name)):
            return task
        return _as_preparing(task, node)

    marked = (mark(record) if isinstance(record, Task) else record for record in records.records)
    return attrs.evolve(records, records=tuple(marked))


def _as_preparing(task: Task, node: NodePower) -> Task:
    why = f"{node.name} has not confirmed that it runs"
    status = attrs.evolve(
        task.status, state=TaskState.PREPARING, message=why, error=why, cause="", detail="", health="", paused_at=0.0
    )
    return attrs.evolve(task, status=status)
