"""Records a node's role over the last sixty seconds, for its lane in the node strip.

Only changes are kept. A lane of any width is cut from them into buckets that are aligned to the clock, so that a lane
moves by whole cells and never flickers between two readings of the same past.
"""

from __future__ import annotations

import attrs

from swarmtui.console.model.node_condition import NodeCondition

LANE_SECONDS = 60.0
MARGIN_SECONDS = 10.0  # kept beyond what is shown
LANE_CHANGES_MAX = 500  # of one node; beyond it the oldest are forgotten early


@attrs.frozen
class LaneCell:
    """One bucket: what the node was, and in which term. `begins`: it became so in this bucket. None: unknown."""

    condition: NodeCondition | None
    term: int = 0
    begins: bool = False


NOTHING = LaneCell(None)
# Within one bucket the rarer thing is shown: a death or a candidacy of 80 ms must not vanish between two seconds.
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
"""Since when a node has been what, in which term: the oldest first."""


class Lane:
    """The changes of one node's condition and term. `changes` is replaced, never altered, so a picture may keep it."""

    def __init__(self) -> None:
        self.changes: Changes = ()
        self._came = 0.0  # when it was first seen with our own eyes

    def recall(self, moment: float, condition: NodeCondition, term: int) -> None:
        """It was this before we came: told by an event of the past. What was seen since then is not touched."""
        if not self.changes or moment >= self._came:
            return
        if (moment, condition, term) in self.changes:
            return  # the host says it with every report
        later = next(position for position, change in enumerate(self.changes) if change[0] >= min(moment, self._came))
        self.changes = (*self.changes[:later], (moment, condition, term), *self.changes[later:])

    def note(self, now: float, condition: NodeCondition, term: int) -> None:
        """The node is this from `now` on; the same as before costs nothing. A later finding never rewrites the past."""
        if not self.changes:
            self._came = now
        self.changes = self.as_of(now, condition, term)

    def as_of(self, now: float, condition: NodeCondition, term: int) -> Changes:
        """The changes if that were noted."""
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
    """The LANE_SECONDS up to now in `width` buckets, the newest last."""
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
                position += 1  # asking changes nothing about what a node is
                continue
            began_here = moment >= bucket * step and condition is not current.condition
            current = LaneCell(condition, term, began_here)
            weight = _WEIGHT.get(condition, 0)
            if weight >= shown_weight or not began_here:
                shown, shown_weight = current, weight if began_here else -1
            position += 1
        cells.append(shown)
    return cells
