"""Keeps the rows that are not routine from one frame to the next, so that no number of other steps pushes them out.

Each step is judged once, or again if a late report puts another before it. The routine steps between two kept ones
become one folded row. Kept rows outlast their steps, which a long history drops.

A `number` is a step's position plus the count of the dropped steps, so dropping does not change it. The `positions` of
the rows in this module are such numbers.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Collection, Iterable, Sequence
from operator import attrgetter
from typing import NamedTuple

import attrs

from swarmtui.console.step_rows.merging import MergedRows
from swarmtui.console.step_rows.of_step import Past, rows_of_step
from swarmtui.console.step_rows.routine import RoutineJudge
from swarmtui.console.step_rows.row import Repeats, Row, RowKind
from swarmtui.steps.history import StepHistory
from swarmtui.steps.step import Power, Step
from swarmtui.steps.words import entry_at

KEPT_MAX = 20_000
SHOWN_MAX = 300  # the rows of so many steps fill any screen, if none of them repeats another
MERGED_AT_ONCE = 64  # the merged rows are saved in such units, so that stepping back rarely makes them again

_NUMBER = attrgetter("number")


class KeptStep(NamedTuple):
    number: int
    step: Step
    rows: Sequence[Row]
    is_repetition: bool  # whether its rows only count another round, as those of a pre-vote do
    fold: Row | None  # for the routine steps just before it


@attrs.define
class _Merged:
    """The merged rows of `count` kept steps, from `first` to `last`."""

    first: KeptStep | None = None
    last: KeptStep | None = None
    count: int = 0
    names: Collection[str] = ()
    rows: MergedRows = attrs.field(factory=MergedRows)


class KeptRows:
    """Call `extend` before the other methods. It begins again if it is given another history or key."""

    def __init__(self) -> None:
        self._begin(Past(StepHistory(), folds=True, key=""))

    def _begin(self, past: Past) -> None:
        self._past = past
        self._kept: list[KeptStep] = []
        self._judged = 0  # the number of the next step to judge
        self._added = past.history.added
        self._merged = _Merged()

    def extend(self, history: StepHistory, key: str, position: int) -> None:
        """Judge the steps up to this position."""
        if history is not self._past.history or key != self._past.key:
            self._begin(Past(history, folds=True, key=key))
        first = max(0, min(self._judged - history.dropped, history.first_changed_since(self._added)))
        self._added = history.added
        del self._kept[bisect_left(self._kept, history.dropped + first, key=_NUMBER) :]
        down = history.halted_at(first - 1)
        for next_position in range(first, position + 1):
            step = history.steps[next_position]
            down = down_after(step, down)
            if not RoutineJudge(
                history, step, history.state_before(step), key, is_in_passage=False
            ).is_plain_replication():
                self._keep_unless_routine(step, history.dropped + next_position, down)
        self._judged = history.dropped + max(first, position + 1)
        del self._kept[:-KEPT_MAX]

    def _keep_unless_routine(self, step: Step, number: int, down: frozenset[str]) -> None:
        rows = placed(rows_of_step(self._past, step, is_current=False), number, down)
        notable = [row for row in rows if not row.is_routine]
        if notable:
            is_repetition = all(row.repeats is not Repeats.NEVER for row in notable)
            fold = self._fold(self._kept[-1].number if self._kept else -1, number - 1)
            self._kept.append(KeptStep(number, step, rows, is_repetition, fold))

    def _fold(self, after: int, last: int) -> Row | None:
        """Return a row for the steps between these numbers, if they have committed anything."""
        history = self._past.history
        position = last - history.dropped
        if last <= after or position < 0:
            return None
        earlier = history.states_at(max(-1, after - history.dropped))
        newest = max(history.states_at(position).values(), key=attrgetter("commit"), default=None)
        if newest is None or newest.commit <= max((state.commit for state in earlier.values()), default=0):
            return None
        entry = entry_at(newest.commit, newest, history.entries)
        detail = f"other entries up to {newest.commit}"
        if entry is not None and entry.key:
            detail = f"other entries, last put {entry.key} = {entry.value}"
        row = Row(RowKind.FOLDED, "", detail, positions=[last], down=history.halted_at(position))
        return attrs.evolve(row, rounds=last - after, repeats=Repeats.UNTIL_OTHER_ROW)

    def steps_until(self, position: int) -> Sequence[KeptStep]:
        """Return the last kept steps up to this position, oldest first."""
        end = bisect_right(self._kept, self._past.history.dropped + position, key=_NUMBER)
        first = end
        count = 0
        while first > 0 and (count < SHOWN_MAX or first % MERGED_AT_ONCE):
            first -= 1
            count += not self._kept[first].is_repetition
        return self._kept[first:end]

    def positions(self) -> set[int]:
        """Return those of all steps that are kept."""
        return {kept.number - self._past.history.dropped for kept in self._kept}

    def rows_until(self, position: int, past: Past, current: int | None, names: Collection[str]) -> list[Row]:
        """Return the merged rows up to this position. `current` is the selected one, and `names` are the managers."""
        dropped = past.history.dropped
        steps = self.steps_until(position)

        def needs_other_rows(kept: KeptStep) -> bool:
            return kept.number - dropped == current or any(message.key in past.overdue for message in kept.step.sent)

        recent = max(0, len(steps) - MERGED_AT_ONCE)
        saved_count = recent - recent % MERGED_AT_ONCE
        merged = self._saved(steps[:saved_count], names).copy()
        for kept in steps[saved_count:]:
            rows = kept.rows
            if needs_other_rows(kept):
                new_rows = rows_of_step(past, kept.step, is_current=kept.number - dropped == current)
                rows = placed(new_rows, kept.number, kept.rows[0].down)
            _merge(merged, kept, rows, names)
        _add_fold(merged, self._fold(steps[-1].number if steps else -1, dropped + position))
        return [attrs.evolve(row, positions=[number - dropped for number in row.positions]) for row in merged.rows]

    def _saved(self, steps: Sequence[KeptStep], names: Collection[str]) -> MergedRows:
        """Return the merged rows of these steps, by extending the last result if they begin with its steps."""
        saved = self._merged
        has_same_start = 0 < saved.count <= len(steps) and steps[0] is saved.first
        if not (has_same_start and steps[saved.count - 1] is saved.last and names == saved.names):
            saved = _Merged()
        for kept in steps[saved.count :]:
            _merge(saved.rows, kept, kept.rows, names)
        self._merged = _Merged(steps[0], steps[-1], len(steps), names, saved.rows) if steps else _Merged()
        return saved.rows


def _merge(merged: MergedRows, kept: KeptStep, rows: Iterable[Row], names: Collection[str]) -> None:
    _add_fold(merged, kept.fold)
    if not is_of_worker(kept.step, names):
        merged.add_step(kept.step, (row.copy() for row in rows))


def _add_fold(merged: MergedRows, fold: Row | None) -> None:
    if fold is None:
        return
    row = fold.copy()
    if merged.rows and merged.rows[-1].kind is RowKind.FOLDED:
        row.rounds += merged.rows.pop().rounds
    row.text = f"{row.rounds:,} steps" if row.rounds > 1 else "1 step"
    merged.rows.append(row)


def is_of_worker(step: Step, managers: Collection[str]) -> bool:
    return bool(step.node) and step.state is None and step.node not in managers


def placed(rows: list[Row], position: int, down: frozenset[str]) -> list[Row]:
    """Note in a step's rows where it is, and which nodes do not run then."""
    for row in rows:
        row.positions = [position]
        row.down = down
    return rows


def down_after(step: Step, down: frozenset[str]) -> frozenset[str]:
    """A node that receives a message runs, even if the host reports a moment later that it has resumed it."""
    if step.power == Power.RUNNING or (step.received is not None and step.node in down):
        return down - {step.node}
    return down | {step.node} if step.power else down
