"""Records a node's role over the last sixty seconds, for the small timeline in the node table.

Only changes are stored. They are drawn in buckets aligned to the clock, so the timeline scrolls by whole cells and
never flickers.
"""

from typing import NamedTuple

import attrs

from swarmtui.console.model.node_condition import NodeCondition

HISTORY_SECONDS = 60.0
MARGIN_SECONDS = 10.0  # kept in addition to HISTORY_SECONDS, because the first bucket is aligned to the clock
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


class ConditionChange(NamedTuple):
    began_at: float
    condition: NodeCondition
    term: int


ConditionChanges = tuple[ConditionChange, ...]  # the oldest first


class RoleHistory:
    """The changes of one node's condition and term. `changes` is replaced, never mutated, so it can be shared."""

    def __init__(self) -> None:
        self.changes: ConditionChanges = ()
        self._first_seen_at = 0.0  # when the console first observed the node

    def backfill(self, moment: float, condition: NodeCondition, term: int) -> None:
        """Insert a past change. Do nothing unless it happened before the console first saw the node."""
        if not self.changes or moment >= self._first_seen_at:
            return
        past = ConditionChange(moment, condition, term)
        if past in self.changes:
            return  # every host report repeats the same change
        later = next(position for position, change in enumerate(self.changes) if change.began_at >= moment)
        self.changes = (*self.changes[:later], past, *self.changes[later:])

    def record(self, now: float, condition: NodeCondition, term: int) -> None:
        """Record the node's condition from `now` on, if it has changed. The past is never rewritten."""
        if not self.changes:
            self._first_seen_at = now
        self.changes = self.with_change(now, condition, term)

    def with_change(self, now: float, condition: NodeCondition, term: int) -> ConditionChanges:
        """Return a copy of `changes` with this condition appended if it is new. The history is unchanged."""
        if self.changes:
            last = self.changes[-1]
            if last.condition is condition and last.term == term:
                return self.changes
            now = max(now, last.began_at)  # the changes stay in order, even if the clock is set back
        kept = _still_shown(self.changes[-CHANGES_MAX + 1 :], now)
        return (*kept, ConditionChange(now, condition, term))


def _still_shown(changes: ConditionChanges, now: float) -> ConditionChanges:
    """Drop the changes that had ended before the history begins. The one that was in force then is still needed."""
    history_begins_at = now - HISTORY_SECONDS - MARGIN_SECONDS
    oldest = 0
    while oldest + 1 < len(changes) and changes[oldest + 1].began_at < history_begins_at:
        oldest += 1
    return changes[oldest:]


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
        while position < len(changes) and changes[position].began_at < end:
            change = changes[position]
            position += 1
            if change.condition is NodeCondition.ASKING and current.condition is not None:
                continue  # keep the previous condition while reconnecting
            began_here = change.began_at >= bucket * step and change.condition is not current.condition
            current = RoleCell(change.condition, change.term, began_here)
            weight = _IMPORTANCE.get(change.condition, 0)
            if weight >= shown_weight or not began_here:
                shown = current
                shown_weight = weight if began_here else -1
        cells.append(shown)
    return cells
