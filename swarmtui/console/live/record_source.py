"""Chooses the manager to read records from: the leader with a quorum, or else the most up-to-date one."""

from __future__ import annotations

from collections.abc import Mapping

from swarmtui.wire.node_calls import Mark


def best_source(marks: Mapping[str, Mark]) -> str:
    """The manager to read from, "" while there is none. `marks` are the latest of those that are heard."""
    managers = {node: mark for node, mark in marks.items() if mark.last}
    return max(managers, key=lambda node: (managers[node].holds_quorum, managers[node].applied, node), default="")


def is_worth_leaving(mine: Mark | None, best: Mark | None) -> bool:
    """Whether to switch to the best one: mine is silent, behind, or on the wrong side of a partition.
    One entry behind is enough, because a quiet cluster may write no more."""
    if mine is None or best is None:
        return mine is None
    is_on_the_wrong_side = best.holds_quorum and best.term > mine.term
    return best.applied > mine.applied or is_on_the_wrong_side
