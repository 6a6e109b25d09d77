"""Builds the rows of the node strip."""

from swarmtui.console.model.cluster_assessment import ClusterAssessment
from swarmtui.console.model.cluster_snapshot import NodeRow
from swarmtui.console.model.leaderships import Leaderships
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.node_knowledge import NodeKnowledge
from swarmtui.console.model.service_table import ServiceRows
from swarmtui.console.model.services import TaskRow
from swarmtui.objects.membership import node_of
from swarmtui.objects.records import Node
from swarmtui.util.natural_order import natural_sort_key

CONDITIONS_WITH_VOTES = (NodeCondition.LEADER, NodeCondition.CANDIDATE)


def node_rows(assessment: ClusterAssessment, table: ServiceRows, leaderships: Leaderships) -> tuple[NodeRow, ...]:
    """Return a row for each node, managers first."""
    records = {record.id: record for record in table.context.nodes}
    nodes = sorted(assessment.nodes.values(), key=lambda node: (not node.is_manager, natural_sort_key(node.name)))
    return tuple(
        _node_row(node, records.get(node.id), table.tasks_by_node.get(node.name, ()), assessment, leaderships)
        for node in nodes
    )


def _node_row(
    node: NodeKnowledge,
    record: Node | None,
    tasks: tuple[TaskRow, ...],
    assessment: ClusterAssessment,
    leaderships: Leaderships,
) -> NodeRow:
    condition = assessment.conditions[node.name]
    mark = node.mark
    votes = late_votes = frozenset[str]()
    if condition in CONDITIONS_WITH_VOTES:
        votes, late_votes = leaderships.votes_for(node.name, node.term, _reported_voters(node, assessment))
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
        reached=assessment.voters_reached_by(node) if node.is_manager and mark else frozenset(),
        votes=votes,
        late_votes=late_votes,
        electorate=leaderships.voters_in(node.term) if condition is NodeCondition.LEADER else (),
        timer=_timer(node, assessment) if condition.is_responding else None,
        stopped_timer_s=_stopped_timer_s(node, assessment),
        availability=node.availability,
        cut_off=node.name in assessment.cut_off_nodes,
        since=node.outage_began_at(condition),
        reason=_condition_reason(node, condition),
        address=node.address,
        pid=node.pid,
        tasks=tasks,
        record=record,
        role_history=node.role_history.with_change(
            node.condition_began_at(condition, assessment.now), assessment.history_condition(node.name), node.term
        ),
    )


def _timer(node: NodeKnowledge, assessment: ClusterAssessment) -> tuple[float, float] | None:
    """Return the election timer. A stopped one stays as it was reported."""
    return node.election_timer(assessment.now if assessment.timers_run else node.mark_at)


def _stopped_timer_s(node: NodeKnowledge, assessment: ClusterAssessment) -> float | None:
    if assessment.timers_run or node.mark is None or node.mark.timer_left_s is None:
        return None
    return node.mark.timer_left_s / assessment.pace  # `pace stop` slows the timers down before it stops them


def _reported_voters(node: NodeKnowledge, assessment: ClusterAssessment) -> list[str]:
    """Return the nodes whose status updates say that they voted for `node` in its current term."""
    marks = ((name, other.mark) for name, other in assessment.nodes.items() if other.mark is not None)
    return [name for name, mark in marks if mark.term == node.term and node_of(mark.vote) == node.id]


def _condition_reason(node: NodeKnowledge, condition: NodeCondition) -> str:
    if node.disk:
        return node.disk
    if condition.is_dead and node.power is not None and node.power.text:
        return node.power.text
    return node.link_reason
