"""Builds the rows of the node strip."""

from __future__ import annotations

from swarmtui.console.model.cluster_assessment import Situation
from swarmtui.console.model.cluster_snapshot import NodeRow
from swarmtui.console.model.leaderships import Leaderships
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.node_knowledge import NodeKnowledge
from swarmtui.console.model.service_table import ServiceRows
from swarmtui.console.model.services import TaskRow
from swarmtui.objects.membership import node_of
from swarmtui.objects.records import Node

ELECTED = (NodeCondition.LEADER, NodeCondition.CANDIDATE)


def node_rows(situation: Situation, table: ServiceRows, leaderships: Leaderships) -> tuple[NodeRow, ...]:
    """Return a row for each node, managers first."""
    records = {record.id: record for record in table.context.nodes}
    nodes = sorted(situation.nodes.values(), key=lambda node: (not node.is_manager, len(node.name), node.name))
    return tuple(
        _node_row(node, records.get(node.id), table.tasks_by_node.get(node.name, ()), situation, leaderships)
        for node in nodes
    )


def _node_row(
    node: NodeKnowledge, record: Node | None, tasks: tuple[TaskRow, ...], situation: Situation, leaderships: Leaderships
) -> NodeRow:
    condition = situation.conditions[node.name]
    mark = node.mark
    return NodeRow(
        id=node.id,
        name=node.name,
        is_manager=node.is_manager,
        condition=condition,
        term=node.term,
        commit=mark.commit if mark else 0,
        applied=mark.applied if mark else 0,
        first=mark.first if mark else 0,
        last=mark.last if mark else 0,
        reached=situation.voters_reached_by(node) if node.is_manager and mark else frozenset(),
        votes=_votes(node, situation, leaderships) if condition in ELECTED else frozenset(),
        electorate=leaderships.voters_in(node.term) if condition is NodeCondition.LEADER else (),
        timer=node.election_timer(situation.now) if condition.is_responding else None,
        availability=node.availability,
        cut_off=node.name in situation.cut_off_nodes,
        since=node.outage_began_at(condition),
        reason=_condition_reason(node, condition),
        address=node.address,
        pid=node.pid,
        tasks=tasks,
        record=record,
        lane=node.lane.with_change(
            node.condition_began_at(condition, situation.now), situation.history_condition(node.name), node.term
        ),
    )


def _votes(node: NodeKnowledge, situation: Situation, leaderships: Leaderships) -> frozenset[str]:
    """Return the nodes that voted for `node` in its current term, according to status updates and events."""
    marks = ((name, other.mark) for name, other in situation.nodes.items() if other.mark is not None)
    voters = (name for name, mark in marks if mark.term == node.term and node_of(mark.vote) == node.id)
    return frozenset((*voters, *leaderships.votes_for(node.name, node.term))) - leaderships.late_voters(node.term)


def _condition_reason(node: NodeKnowledge, condition: NodeCondition) -> str:
    if node.disk:
        return node.disk
    if condition.is_dead and node.power is not None and node.power.text:
        return node.power.text
    return node.link_reason
