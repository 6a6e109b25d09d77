"""Chooses the manager to read records from: the leader with a quorum, or else the most up-to-date one."""

from __future__ import annotations

from collections.abc import Mapping

from swarmtui.wire.node_calls import Mark


def best_source(marks: Mapping[str, Mark]) -> str:
    """Return the manager to read records from, given each responding node's latest mark, or "" if there is none."""
    managers = {node: mark for node, mark in marks.items() if mark.last}
    return max(managers, key=lambda node: (managers[node].holds_quorum, managers[node].applied, node), default="")


def should_switch_source(mine: Mark | None, best: Mark | None) -> bool:
    """Whether to switch sources because the current one is silent, behind or on the minority side of a partition.

    Being one entry behind is enough, because an idle cluster may never write another.
    """
    if mine is None or best is None:
        return mine is None
    is_on_the_wrong_side = best.holds_quorum and best.term > mine.term
    return best.applied > mine.applied or is_on_the_wrong_side
