"""Decides which nodes must stay visible when not all of them fit."""

from collections import Counter
from collections.abc import Collection, Iterable
from itertools import pairwise

from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, NodeRow
from swarmtui.console.model.node_condition import LOOKS, NodeCondition
from swarmtui.objects.states import Availability

NOT_KNOWN_YET = (NodeCondition.ASKING, NodeCondition.UNKNOWN)
TRANSIENT = (*NOT_KNOWN_YET, NodeCondition.PRE_CANDIDATE, NodeCondition.CANDIDATE)
NEW_ROLE_S = 30.0  # how long a node's role counts as new


def is_broken(node: NodeRow) -> bool:
    """Whether the node is cut off or does not respond. A node whose state is not known yet is not broken."""
    return node.cut_off or not (node.condition.is_responding or node.condition in NOT_KNOWN_YET)


def broken_state(node: NodeRow) -> str:
    """Return what is wrong with a node, such as `cut off` or `killed`, or "" if nothing is."""
    if not is_broken(node):
        return ""
    return "cut off" if node.condition.is_responding else LOOKS[node.condition].word.lower()


def changed_nodes(snapshot: ClusterSnapshot) -> frozenset[str]:
    """Return the nodes that a task has just left or reached, that take no new tasks, or whose role is new."""
    names = {name for move in snapshot.moves for name in (move.source, move.target)}
    for node in snapshot.nodes:
        if node.availability is not Availability.ACTIVE or _has_new_role(node, snapshot.now):
            names.add(node.name)
    return frozenset(names)


def _has_new_role(node: NodeRow, now: float) -> bool:
    """Whether the node has just come back, won or lost the leadership, or gained or lost its vote."""
    for (_, before, _), (ended_at, _, _) in pairwise(node.role_history):
        if now - ended_at < NEW_ROLE_S and before is not node.condition and before not in TRANSIENT:
            return True
    return False


def broken_first(nodes: Iterable[NodeRow], changed: Collection[str] = ()) -> list[NodeRow]:
    """Order the nodes: the broken ones by state, then the leader, then the `changed` ones, then the others.

    If no node is broken or changed, the order stays as it is.
    """
    ordered = list(nodes)
    if changed or any(map(is_broken, ordered)):
        ordered.sort(key=lambda node: (node.condition is not NodeCondition.LEADER, node.name not in changed))
        ordered.sort(key=lambda node: (not is_broken(node), broken_state(node)))
    return ordered


def broken_counts(nodes: Iterable[NodeRow]) -> dict[str, str]:
    """Return a count such as `6 cut off` for each state that a broken node is in."""
    return {state: f"{count} {state}" for state, count in Counter(map(broken_state, nodes)).items() if state}
