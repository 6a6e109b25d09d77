"""Recovers from permanent quorum loss: one manager keeps its log and becomes the only voter, in a new *epoch*.

All its entries are kept, even uncommitted ones, because the lost majority may have acknowledged them. If it did not,
they look to a client like writes whose response was lost. Entries that only other managers had are gone. To keep the
new epoch from being confused with the old one:

- `INDEXES_SKIPPED` indexes are skipped. Versions are log indexes, and a version that a client read from the lost
  majority must not reappear with different content.
- `TERMS_SKIPPED` terms are skipped. Agents obey the highest (term, index) that they have seen, which may come from a
  leader that this manager never knew.
- Index and term also start above a bound derived from the clock (`index_and_term_bounds`), so that restoring the same
  backup twice gives different epochs.
- All other members are marked `removed`, so their messages are ignored.

The epoch starts with a snapshot of the state at the log's end, which the caller provides. Renaming that snapshot into
place is the commit point: before it the old log is untouched, and after it `RaftStorage.open` resets the log as for a
received snapshot. A crash therefore leaves either the old state or the new one.
"""

from collections.abc import Callable, Iterable

import attrs

from swarmtui.objects.membership import TERMS_SKIPPED
from swarmtui.raft.configuration import Configuration, Member, decode_configuration
from swarmtui.raft.effects import HardState, Write
from swarmtui.raft.entries import EntryKind
from swarmtui.raft.log import Restored
from swarmtui.raft.messages import SnapshotMark
from swarmtui.storage.errors import StorageError
from swarmtui.storage.log import RaftStorage

INDEXES_SKIPPED = 1_000_000_000  # covers a day of missed writes at 10,000 a second

FIRST_DAY_S = 1_767_225_600  # the start of 2026; no log is older
INDEXES_PER_SECOND = 100_000  # faster than any log grows on average
TERMS_PER_SECOND = 1  # more than any cluster's average rate of elections

SerializeState = Callable[[int, int], Iterable[bytes]]
"""A function that serializes the state after the log's last entry as a snapshot with the given index and term."""


class NoSurvivor(StorageError):
    """This manager cannot be made the only voter of a recovered cluster."""


def index_and_term_bounds(now: float) -> tuple[int, int]:
    """Return an index and a term that no log can have reached by `now`, or zeros if the clock is unset."""
    age_s = max(0.0, now - FIRST_DAY_S)
    return int(age_s * INDEXES_PER_SECOND), int(age_s * TERMS_PER_SECOND)


@attrs.frozen
class LogSummary:
    """A summary of one manager's log."""

    last_index: int
    last_term: int
    commit: int  # the highest index known to be committed
    term: int
    snapshot: int  # the newest snapshot's index, or 0
    configuration: Configuration  # the latest configuration, committed or not
    member_ids: tuple[str, ...]  # sorted IDs of all members that the log or snapshot mentions

    @property
    def rank(self) -> tuple[int, int]:
        """A key that orders logs by Raft's up-to-date rule."""
        return (self.last_term, self.last_index)


def summarize_log(restored: Restored) -> LogSummary:
    snapshot = restored.snapshot
    member_ids = {member.id for member in restored.configuration.members}
    configuration = restored.configuration
    for entry in restored.entries:
        if entry.kind is EntryKind.CONFIGURATION and (snapshot is None or entry.index > snapshot.index):
            configuration = decode_configuration(entry.data)
            member_ids |= {member.id for member in configuration.members}
    last = restored.entries[-1] if restored.entries else snapshot
    assert last is not None  # a log has its first entry or a snapshot
    return LogSummary(
        last_index=last.index,
        last_term=last.term,
        commit=max(restored.hard_state.commit, snapshot.index if snapshot is not None else 0),
        term=max(restored.hard_state.term, last.term),
        snapshot=snapshot.index if snapshot is not None else 0,
        configuration=configuration,
        member_ids=tuple(sorted(member_ids)),
    )


def plan_new_epoch(summary: LogSummary, member: Member) -> tuple[int, int, Configuration]:
    """Return the index, term and configuration that make `member` the cluster's only voter. Raises NoSurvivor."""
    before = summary.configuration
    if member.id in before.removed and before.member(member.id) is None:
        raise NoSurvivor(f"{member.name} was removed from the cluster and cannot be used to recover it")
    if before.member(member.id) is None:
        raise NoSurvivor(f"{member.name} is not a member of the configuration in its own log: {before}")
    removed_ids = (set(summary.member_ids) | set(before.removed)) - {member.id}
    configuration = Configuration(voters=(member,), removed=tuple(sorted(removed_ids)))
    return summary.last_index + INDEXES_SKIPPED, summary.term + TERMS_SKIPPED, configuration


def begin_epoch(storage: RaftStorage, member: Member, state: SerializeState, now: float = 0.0) -> SnapshotMark:
    """Durably make this log's manager the only voter. Raises NoSurvivor, DiskRefuses or DiskFailure."""
    index, term, configuration = plan_new_epoch(summarize_log(storage.restored), member)
    index_by_now, term_by_now = index_and_term_bounds(now)
    index = max(index, index_by_now)
    term = max(term, term_by_now)
    mark = storage.snapshots.save(index, term, configuration, state(index, term))
    # The recovery is now committed. If the process dies here, `open` does the remaining cleanup.
    storage.install(mark, ())
    storage.write(Write(sequence=1, hard_state=HardState(term, "", index), truncate_after=None, entries=()))
    storage.snapshots.discard_older()
    return mark
