"""Finds the rows about entries that the user has not asked for, and folds each run of them into one row.

A cluster writes many entries of its own, such as the states of tasks. They would push the user's write off the screen.
"""

from collections.abc import Sequence
from itertools import groupby

import attrs

from swarmtui.console.raft_screen.rows.row import Row, RowKind
from swarmtui.steps.history import StepHistory
from swarmtui.steps.step import Message, MessageKind, NodeState, Step, StepEntry
from swarmtui.steps.words import entry_at

FOLDED_ROWS_MIN = 2
ENDS_READ = 8  # of a long run of entries, only this many at each end are described (`step_reports`)


@attrs.frozen
class RoutineJudge:
    """Judges what one step does."""

    history: StepHistory
    step: Step
    before: NodeState | None  # the node's state before the step
    followed_key: str  # whose writes the user follows; without one, any key is of interest
    is_in_passage: bool  # in a passage that the user has chosen, nothing is routine

    def are_entries_routine(self, indexes: range) -> bool:
        """Whether all these entries are routine."""
        state = self.step.state
        if state is None or self.is_in_passage:
            return False
        described = {*indexes[:ENDS_READ], *indexes[-ENDS_READ:]}
        entries = (entry_at(index, state, self.history.entries) for index in described)
        return not any(map(self._is_of_interest, filter(None, entries)))

    def is_message_routine(self, message: Message) -> bool:
        """Whether the message only carries or confirms routine entries.

        The step is the receiver's if the message arrives, and the sender's if it is lost.
        """
        if message.kind == MessageKind.APPEND:
            refuses_or_changes_role = bool(self.step.rule)
            return not refuses_or_changes_role and self.are_entries_routine(message.indexes)
        if message.kind == MessageKind.APPEND_REPLY and message.is_accepted:
            return self.are_entries_routine(self._newly_confirmed(message))
        return False

    def is_arrival_routine(self, message: Message) -> bool:
        """Whether the message is routine, and so is what it does to its receiver."""
        if not self.is_message_routine(message):
            return False
        return message.kind != MessageKind.APPEND or not self._has_notable_effect()

    def _is_of_interest(self, entry: StepEntry) -> bool:
        if entry.is_raft:
            return True
        if self.followed_key:
            return entry.key == self.followed_key
        return bool(entry.key)

    def _newly_confirmed(self, reply: Message) -> range:
        """Return the entries that a reply adds to the leader's matchIndex. If that is unknown, return only the last."""
        first = reply.index
        if self.before is not None and (progress := self.before.progress_of(reply.source)):
            _, match_index = progress
            first = match_index + 1
        return range(first, reply.index + 1)

    def _has_notable_effect(self) -> bool:
        """Whether the step discards entries, or learns that one of interest is committed."""
        after = self.step.state
        if self.before is None or after is None:
            return False
        committed = range(self.before.commit + 1, after.commit + 1)
        return bool(self.before.entries_missing_from(after)) or not self.are_entries_routine(committed)


def with_routine_folded(rows: Sequence[Row], current: int | None) -> list[Row]:
    """A run stays open if it has the selected step, which is at the position `current`."""
    folded: list[Row] = []
    for is_routine, group in groupby(rows, lambda row: row.is_routine):
        run = list(group)
        positions = sorted({*row.positions for row in run})
        if not is_routine or len(run) < FOLDED_ROWS_MIN or current in positions:
            folded += run
            continue
        commit = max(row.commit for row in run)
        text = f"{len(positions)} steps" if len(positions) > 1 else "1 step"
        detail = f"other entries, committed up to {commit}" if commit else "other entries and heartbeats"
        folded.append(Row(RowKind.FOLDED, text, detail, positions=positions, down=run[-1].down))
    return folded
