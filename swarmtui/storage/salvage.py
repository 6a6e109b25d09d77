"""Starts a new epoch (`recovery`) from what is still readable of a damaged log. Only a user may ask for this.

The state is the newest intact snapshot, if any, and the entries that follow it without a gap. So the cluster really had
that state once. Entries behind a gap are not used, because they depend on the lost ones.

The old files are copied aside first. The new snapshot is then written beside them, and only after that are they
deleted. After a crash at any point, a second attempt therefore finds the same state.
"""

import tempfile
from contextlib import closing
from pathlib import Path

import attrs

from swarmtui.objects.membership import TERMS_SKIPPED
from swarmtui.raft.configuration import Configuration, Member
from swarmtui.raft.effects import HardState, Write
from swarmtui.raft.entries import Entry
from swarmtui.raft.messages import SnapshotMark
from swarmtui.storage.directory_age import accept_as_current, last_seen
from swarmtui.storage.files import REAL, replace_file
from swarmtui.storage.log import RaftStorage
from swarmtui.storage.recovery import INDEXES_SKIPPED, SerializeState, index_and_term_bounds
from swarmtui.storage.segments import SEGMENT_BYTES_MIN, intact_records, segment_number
from swarmtui.storage.snapshots import SnapshotFiles
from swarmtui.util import file_status

COPY_PREFIX = "damaged-"  # not "raft-", because a node deletes such directories


@attrs.frozen
class ReadableLog:
    """The usable part of a damaged log, and the highest index and term that the whole log is known to have had."""

    snapshot: SnapshotMark | None
    entries: tuple[Entry, ...]
    highest_index: int
    highest_term: int

    @property
    def last_index(self) -> int:
        """The index up to which the log is usable, or 0."""
        return (self.snapshot.index if self.snapshot else 0) + len(self.entries)


def read_damaged_log(raft: Path, member_id: str) -> ReadableLog:
    """Read what is left in a Raft directory, without changing it. Raises NewerFormat or OSError."""
    seen = last_seen(raft.parent, member_id)
    if not file_status.is_directory(raft):
        return ReadableLog(None, (), seen.commit, seen.term)
    snapshots = SnapshotFiles(raft)
    snapshot = snapshots.newest_intact()
    by_index = _intact_entries(raft, member_id)
    index = snapshot.index if snapshot else 0
    term = snapshot.term if snapshot else 0
    entries = []
    # An entry of an earlier term was overwritten, by a record that is lost.
    while (entry := by_index.get(index + 1)) is not None and entry.term >= term:
        entries.append(entry)
        index = entry.index
        term = entry.term
    highest_index = max(seen.commit, snapshots.highest_index(), *by_index)
    highest_term = max(seen.term, term, *(entry.term for entry in by_index.values()))
    return ReadableLog(snapshot, tuple(entries), highest_index, highest_term)


def _intact_entries(raft: Path, member_id: str) -> dict[int, Entry]:
    """Return the readable entries by index, including compacted ones, which can stand in for a damaged snapshot."""
    entries: dict[int, Entry] = {}
    for number, path in _segments(raft):
        for record in intact_records(path, member_id, number):
            if record.reset is not None:
                entries.clear()
            if record.truncate is not None:
                entries = {index: entry for index, entry in entries.items() if index <= record.truncate}
            entries.update((entry.index, entry) for entry in record.entries)
    return entries


def _segments(raft: Path) -> list[tuple[int, Path]]:
    numbered = ((segment_number(path.name), path) for path in raft.iterdir())
    return sorted((number, path) for number, path in numbered if number is not None)


def copy_aside(raft: Path) -> Path | None:
    """Durably copy the log's files, if it has any, to a new directory beside it, and return that. Raises OSError."""
    files = [path for path in raft.glob("*") if file_status.is_file(path)]
    if not files:
        return None
    copy = Path(tempfile.mkdtemp(prefix=COPY_PREFIX, dir=raft.parent))
    for path in files:
        replace_file(copy / path.name, path.read_bytes())
    REAL.sync_directory(raft.parent)
    return copy


def replace_log(raft: Path, log: ReadableLog, member: Member, state: SerializeState, now: float) -> SnapshotMark:
    """Replace the damaged log with a new epoch, whose only voter is `member`. Raises StorageError or OSError."""
    index_by_now, term_by_now = index_and_term_bounds(now)
    index = max(log.highest_index + INDEXES_SKIPPED, index_by_now)
    term = max(log.highest_term + TERMS_SKIPPED, term_by_now)
    removed = log.snapshot.configuration.removed if log.snapshot else ()
    REAL.make_directory(raft)
    mark = SnapshotFiles(raft).save(index, term, Configuration(voters=(member,), removed=removed), state(index, term))
    for _, path in _segments(raft):
        REAL.unlink(path)
    RaftStorage.create(raft, member.id, None, segment_bytes=SEGMENT_BYTES_MIN)
    with closing(RaftStorage.open(raft, member.id)) as storage:  # which resets the new log to follow the snapshot
        storage.write(Write(sequence=1, hard_state=HardState(term, "", index), truncate_after=None, entries=()))
        storage.snapshots.discard_older()
    accept_as_current(raft.parent)
    return mark
