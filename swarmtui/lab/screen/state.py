"""The state of each node as the screen shows it, now and before the last change."""

from collections.abc import Mapping
from typing import NamedTuple

import attrs

from swarmtui.console.model.node_condition import CONDITION_OF_RAFT_ROLE, NodeCondition
from swarmtui.lab.cluster import LabCluster
from swarmtui.lab.node import LabNode
from swarmtui.lab.screen.view import LabView


@attrs.frozen
class ShownNode:
    """A node as the screen shows it. `terms` lists the term of each log entry.

    `next` and `match` are the leader's nextIndex and matchIndex for this node. For a node that is down, the values come
    from its disk, and `commit` is the last index that it applied.
    """

    condition: NodeCondition
    term: int
    vote: str
    commit: int
    value: str
    terms: tuple[int, ...]
    next: int | None
    match: int | None


class NodeChange(NamedTuple):
    """A node at `LabView.highlight_start` and at the current position."""

    before: ShownNode
    now: ShownNode


Changes = Mapping[str, NodeChange]  # by node ID; it includes the nodes that have not changed


def node_changes(view: LabView) -> Changes:
    before = _node_states(view.run.cluster_at(view.highlight_start), view.selected_node)
    return {id: NodeChange(before[id], now) for id, now in _node_states(view.run.cluster, view.selected_node).items()}


def shown_leader(cluster: LabCluster, selected: str) -> LabNode | None:
    """Return the leader whose nextIndex and matchIndex are shown: the selected node if it leads, else the newest."""
    leaders = [node for node in cluster.nodes.values() if node.is_leader]
    return max(leaders, key=lambda node: (node.id == selected, node.running_core.term), default=None)


def partition_sides(cluster: LabCluster) -> list[list[str]]:
    """Return the nodes on each side of the partition, the larger side first."""
    main_side = [id for id in cluster.nodes if id not in cluster.separated]
    separated_side = [id for id in cluster.nodes if id in cluster.separated]
    return sorted((side for side in (main_side, separated_side) if side), key=len, reverse=True)


def _node_states(cluster: LabCluster, selected: str) -> dict[str, ShownNode]:
    leader = shown_leader(cluster, selected)
    return {id: _node_state(node, leader) for id, node in cluster.nodes.items()}


def _node_state(node: LabNode, leader: LabNode | None) -> ShownNode:
    core = node.core
    ballot = node.core or node.disk.hard_state
    progress = leader.running_core.progress.get(node.id) if leader else None
    return ShownNode(
        condition=CONDITION_OF_RAFT_ROLE[core.role.kind.value] if core else NodeCondition.DOWN,
        term=ballot.term,
        vote=ballot.vote,
        commit=core.log.commit if core else node.machine.index,
        value=node.value if core else "",
        terms=tuple(entry.term for entry in node.entries),
        next=progress.next if progress else None,
        match=progress.match if progress else None,
    )
