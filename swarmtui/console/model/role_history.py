"""Records a node's role over the last sixty seconds, for its lane (a small timeline) in the node table.

Only changes are stored. They are drawn in buckets aligned to the clock, so a lane scrolls by whole cells and its past
never flickers.
"""

from __future__ import annotations

import attrs

from swarmtui.console.model.node_condition import NodeCondition

LANE_SECONDS = 60.0
MARGIN_SECONDS = 10.0  # history kept in addition to LANE_SECONDS
LANE_CHANGES_MAX = 500  # per node; the oldest changes are dropped first


@attrs.frozen
class LaneCell:
    """One cell of a node's role history. `condition` is None if unknown. `begins` is true if it starts here."""

    condition: NodeCondition | None
    term: int = 0
    begins: bool = False


NOTHING = LaneCell(None)
# A bucket shows its most important change, so that a crash or a candidacy of 80 ms stays visible.
_WEIGHT = {
    NodeCondition.KILLED: 9,
    NodeCondition.EXITED: 9,
    NodeCondition.DOWN: 9,
    NodeCondition.STOPPED: 8,
    NodeCondition.CANDIDATE: 7,
    NodeCondition.PRE_CANDIDATE: 6,
    NodeCondition.PAUSED: 5,
}


Changes = tuple[tuple[float, NodeCondition, int], ...]
"""(start time, condition, term) for each change, oldest first."""


class Lane:
    """The changes of one node's condition and term. `changes` is replaced, never mutated, so a picture can share it."""

    def __init__(self) -> None:
        self.changes: Changes = ()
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

    def with_change(self, now: float, condition: NodeCondition, term: int) -> Changes:
        """Return a copy of `changes` with this condition appended if it is new. The lane is not modified."""
        if self.changes:
            last = self.changes[-1]
            if last[1] is condition and last[2] == term:
                return self.changes
            now = max(now, last[0])
        kept = self.changes[-LANE_CHANGES_MAX + 1 :]
        oldest = 0
        while oldest + 1 < len(kept) and kept[oldest + 1][0] < now - LANE_SECONDS - MARGIN_SECONDS:
            oldest += 1
        return (*kept[oldest:], (now, condition, term))


def lane_cells(changes: Changes, now: float, width: int) -> list[LaneCell]:
    """Divide the last LANE_SECONDS into `width` buckets, the newest last."""
    if width <= 0:
        return []
    step = LANE_SECONDS / width
    last_bucket = int(now / step)
    cells: list[LaneCell] = []
    position, current = 0, NOTHING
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
            current = LaneCell(condition, term, began_here)
            weight = _WEIGHT.get(condition, 0)
            if weight >= shown_weight or not began_here:
                shown, shown_weight = current, weight if began_here else -1
            position += 1
        cells.append(shown)
    return cells
