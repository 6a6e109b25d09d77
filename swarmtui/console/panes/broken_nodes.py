"""Decides which nodes must stay in sight when not all of them fit."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from swarmtui.console.model.node_condition import LOOKS, NodeCondition
from swarmtui.console.model.picture import NodeRow

NOT_KNOWN_YET = (NodeCondition.ASKING, NodeCondition.UNKNOWN)


def is_broken(node: NodeRow) -> bool:
    return node.cut_off or not (node.condition.is_responding or node.condition in NOT_KNOWN_YET)


def broken_state(node: NodeRow) -> str:
    """Return what is wrong with a node, such as `cut off` or `killed`, or "" if nothing is."""
    if not is_broken(node):
        return ""
    return "cut off" if node.condition.is_responding else LOOKS[node.condition].word.lower()


def broken_first(nodes: Iterable[NodeRow]) -> list[NodeRow]:
    """Put the broken nodes first, grouped by their state, and the leader after them if there are any."""
    ordered = list(nodes)
    if any(map(is_broken, ordered)):
        ordered.sort(key=lambda node: node.condition is not NodeCondition.LEADER)
        ordered.sort(key=lambda node: (not is_broken(node), broken_state(node)))
    return ordered


def broken_counts(nodes: Iterable[NodeRow]) -> dict[str, str]:
    """Return a count such as `6 cut off` for each state that a broken node is in."""
    return {state: f"{count} {state}" for state, count in Counter(map(broken_state, nodes)).items() if state}
