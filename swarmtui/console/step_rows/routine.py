"""Finds the rows about entries that the user has not asked for.

A cluster writes many entries of its own, such as the states of tasks, and so do its programs. They would push the
user's write off the screen.
"""

import attrs

from swarmtui.steps.history import StepHistory
from swarmtui.steps.step import Cause, Message, MessageKind, NodeState, Step, StepEntry
from swarmtui.steps.words import entry_at

ENDS_READ = 8  # of a long run of entries, only this many at each end are described (`step_reports`)
# While no key is followed, a write is routine if so many of the known entries around it put the same key.
REPEATED_WRITES = 3
REPEATED_WITHIN = 32
_REPLICATION_CAUSES = frozenset({Cause.MESSAGE, Cause.WRITE, Cause.DISK, Cause.APPLY, Cause.HEARTBEAT})


@attrs.frozen
class RoutineJudge:
    """Judges what one step does."""

    history: StepHistory
    step: Step
    before: NodeState | None  # the node's state before the step
    followed_key: str  # whose writes the user follows; without one, any key that is written rarely
    is_in_passage: bool  # in a passage that the user has chosen, nothing is routine

    def is_plain_replication(self) -> bool:
        """Whether the step only copies routine entries. Most do, and this is much faster than making their rows."""
        step = self.step
        before = self.before
        after = step.state
        if before is None or after is None or step.rule or step.cause not in _REPLICATION_CAUSES:
            return False
        if before.role != after.role or before.terms != after.terms or before.members is not after.members:
            return False
        if step.received is not None and not self.is_message_routine(step.received):
            return False
        if not all(self.is_message_routine(message) for message in step.sent if message.is_lost):
            return False
        unapplied = range(before.applied + 1, after.last + 1)
        return before.last <= after.last and len(unapplied) <= ENDS_READ and self.are_entries_routine(unapplied)

    def are_entries_routine(self, indexes: range) -> bool:
        """Whether all these entries are routine."""
        state = self.step.state
        if state is None or self.is_in_passage:
            return False
        described = indexes if len(indexes) <= 2 * ENDS_READ else (*indexes[:ENDS_READ], *indexes[-ENDS_READ:])
        for index in described:
            entry = entry_at(index, state, self.history.entries)
            if entry is not None and self._is_of_interest(entry, state):
                return False
        return True

    def is_message_routine(self, message: Message) -> bool:
        """Whether the message only carries or confirms routine entries.

        The step is the receiver's if the message arrives, and the sender's if it is lost.
        """
        if message.kind == MessageKind.APPEND:
            refuses_or_changes_role = bool(self.step.rule)
            return not refuses_or_changes_role and self.are_entries_routine(message.indexes)
        if message.kind == MessageKind.APPEND_REPLY and message.is_accepted:
            return self.are_entries_routine(self._newly_confirmed(message))
        return message.kind in (MessageKind.READ, MessageKind.READ_REPLY) and not self.is_in_passage

    def is_arrival_routine(self, message: Message) -> bool:
        """Whether the message is routine, and so is what it does to its receiver."""
        if not self.is_message_routine(message):
            return False
        return message.kind != MessageKind.APPEND or not self._has_notable_effect()

    def _is_of_interest(self, entry: StepEntry, state: NodeState) -> bool:
        if entry.is_raft:
            return True
        if self.followed_key:
            return entry.key == self.followed_key
        return bool(entry.key) and not self._is_repeated(entry, state)

    def _is_repeated(self, entry: StepEntry, state: NodeState) -> bool:
        count = 0
        for distance in range(1, REPEATED_WITHIN + 1):
            earlier = entry_at(entry.index - distance, state, self.history.entries)
            later = self.history.entries.get((entry.index + distance, entry.term))
            count += sum(other is not None and other.key == entry.key for other in (earlier, later))
            if count >= REPEATED_WRITES:
                return True
        return False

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
