"""Records a node's role over the last sixty seconds, for the small timeline in the node table.

Only changes are stored. They are drawn in buckets aligned to the clock, so the timeline scrolls by whole cells and
never flickers.
"""

from __future__ import annotations

import attrs

from swarmtui.console.model.node_condition import NodeCondition

HISTORY_SECONDS = 60.0
MARGIN_SECONDS = 10.0  # history kept in addition to HISTORY_SECONDS
CHANGES_MAX = 500  # per node; the oldest changes are dropped first


@attrs.frozen
class RoleCell:
    """One cell of a node's role history. `condition` is None if unknown. `begins` is true if it starts here."""

    condition: NodeCondition | None
    term: int = 0
    begins: bool = False


UNKNOWN_CELL = RoleCell(None)
# A bucket shows its most important change, so that a crash or a candidacy of 80 ms stays visible.
_IMPORTANCE = {
    NodeCondition.KILLED: 9,
    NodeCondition.EXITED: 9,
    NodeCondition.DOWN: 9,
    NodeCondition.STOPPED: 8,
    NodeCondition.CANDIDATE: 7,
    NodeCondition.PRE_CANDIDATE: 6,
    NodeCondition.PAUSED: 5,
}


ConditionChanges = tuple[tuple[float, NodeCondition, int], ...]
"""(start time, condition, term) for each change, oldest first."""


class RoleHistory:
    """The changes of one node's condition and term. `changes` is replaced, never mutated, so it can be shared."""

    def __init__(self) -> None:
        self.changes: ConditionChanges = ()
        self._first_seen_at = 0.0  # when the console first observed the node

    def backfill(self, moment: float, condition: NodeCondition, term: int) -> None:
        """Insert a past change. Do nothing unless it happened before the console first saw the node."""
        if not self.changes or moment >= self._first_seen_at:
            return
        if (moment, condition, term) in self.changes:
            return  # every host report repeats the same change
        later = next(
            position for position, change in enumerate(self.changes) if change[0] >= min(moment, self._first_seen_at)
        )
        self.changes = (*self.changes[:later], (moment, condition, term), *self.changes[later:])

    def record(self, now: float, condition: NodeCondition, term: int) -> None:
        """Record the node's condition from `now` on, if it has changed. The past is never rewritten."""
        if not self.changes:
            self._first_seen_at = now
        self.changes = self.with_change(now, condition, term)

    def with_change(self, now: float, condition: NodeCondition, term: int) -> ConditionChanges:
        """Return a copy of `changes` with this condition appended if it is new. The history is unchanged."""
        if self.changes:
            last = self.changes[-1]
            if last[1] is condition and last[2] == term:
                return self.changes
            now = max(now, last[0])
        recent = self.changes[-CHANGES_MAX + 1 :]
        oldest = 0
        while oldest + 1 < len(recent) and recent[oldest + 1][0] < now - HISTORY_SECONDS - MARGIN_SECONDS:
            oldest += 1
        return (*recent[oldest:], (now, condition, term))


def role_cells(changes: ConditionChanges, now: float, width: int) -> list[RoleCell]:
    """Divide the last HISTORY_SECONDS into `width` buckets, the newest last."""
    if width <= 0:
        return []
    step = HISTORY_SECONDS / width
    last_bucket = int(now / step)
    cells: list[RoleCell] = []
    position = 0
    current = UNKNOWN_CELL
    for bucket in range(last_bucket - width + 1, last_bucket + 1):
        end = (bucket + 1) * step
        shown = attrs.evolve(current, begins=False) if current.begins else current
        shown_weight = -1
        while position < len(changes) and changes[position][0] < end:
            moment, condition, term = changes[position]
            if condition is NodeCondition.ASKING and current.condition is not None:
                position += 1  # keep the previous condition while reconnecting
                continue
            began_here = moment >= bucket * step and condition is not current.condition
            current = RoleCell(condition, term, began_here)
            weight = _IMPORTANCE.get(condition, 0)
            if weight >= shown_weight or not began_here:
                shown = current
                shown_weight = weight if began_here else -1
            position += 1
        cells.append(shown)
    return cells
