"""A simulated disk that tracks durable and pending writes.

Reads and writes wait in one queue, as they do for the real storage thread. The disk takes the whole queue as a batch.
After one sync, the batch is durable and the node is told so. A crash loses the queue, but a random prefix of the
current batch becomes durable without the node being told.
"""

import enum
import hashlib
import random

import attrs

from swarmtui.raft.configuration import Configuration
from swarmtui.raft.effects import HardState, InstallSnapshot, ReadChunk, Write, WriteChunk
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.errors import require
from swarmtui.raft.inputs import ChunkOutcome, ChunkRead, ChunkWritten, Input, SnapshotInstalled, SnapshotTaken, Written
from swarmtui.raft.log import Restored
from swarmtui.raft.members import Members
from swarmtui.raft.messages import SnapshotMark
from swarmtui.storage.sending import SnapshotsBeingSent


@attrs.frozen
class SaveSnapshot:
    """A request to store the node's own snapshot."""

    mark: SnapshotMark
    data: bytes


@attrs.frozen
class DropLog:
    """A request to compact the log up to `index`. The storage may drop fewer entries."""

    index: int


class CrashKind(enum.StrEnum):
    """The cause of a node's crash."""

    POWER = "power"  # unsynced writes may be lost
    KILLED = "killed"  # the next process sees all writes, synced or not
    IO_ERROR = "I/O error"  # one write or sync fails and is not retried
    NO_SPACE = "no space"


Operation = Write | InstallSnapshot | WriteChunk | ReadChunk | SaveSnapshot | DropLog


def checksum(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


class SimulatedDisk:
    """A model of a node's storage. `entries` starts at index `base + 1`.

    `snapshots` keeps the two latest, and those that are being sent.
    """

    def __init__(self, configuration: Configuration, genesis: Entry | None, rng: random.Random) -> None:
        """Create the disk. `genesis` is the cluster's first log entry, or None for a joining node, which has no log."""
        self.rng = rng
        self.hard_state = HardState() if genesis is None else HardState(1, "", 1)
        self.genesis = configuration  # the members to assume until the log or a snapshot names others
        self.base = 0
        self.entries: list[Entry] = [] if genesis is None else [genesis]
        self.snapshots: dict[SnapshotMark, bytes] = {}
        self.newest: SnapshotMark | None = None  # the snapshot with the highest index
        self.sending = SnapshotsBeingSent()
        self.partial: dict[SnapshotMark, bytes] = {}  # the bytes so far of a snapshot that is being received
        self.waiting: list[Operation] = []  # the queue
        self.working: list[Operation] = []  # the current batch

    # ---- queries for the invariant checks ----

    @property
    def last_index(self) -> int:
        return self.base + len(self.entries)

    def has_entry(self, index: int, term: int) -> bool:
        """Whether the entry is durable on this disk, in the log or in a snapshot."""
        if self.base < index <= self.last_index:
            return self.entries[index - self.base - 1].term == term
        return self.newest is not None and index <= self.newest.index

    def configurations(self) -> list[Configuration]:
        """Return the current and the previous configuration according to this disk."""
        members = Members(self.newest.configuration if self.newest else self.genesis, 0)
        members.append(entry for entry in self.entries if entry.kind is EntryKind.CONFIGURATION)
        return [members.current, members.previous]

    # ---- batches, crashes and restarts ----

    def take_batch(self) -> bool:
        """Start a batch with all queued operations. Return False if there are none or the disk is busy."""
        if self.working or not self.waiting:
            return False
        self.working = self.waiting
        self.waiting = []
        return True

    def finish_batch(self) -> list[Input]:
        """Make the current batch durable and return its completion reports in order."""
        batch = self.working
        self.working = []
        reports: list[Input] = []
        for operation in batch:
            report = self._perform(operation)
            if report is not None:
                reports.append(report)
        return reports

    def crash(self, kind: CrashKind) -> None:
        """Keep a random prefix of the current batch, and lose the rest and the queue."""
        durable_count = self.rng.randint(0, len(self.working))
        for operation in self.working[:durable_count]:
            self._perform(operation)
        self.working = []
        self.waiting = []
        self.sending = SnapshotsBeingSent()

    def flip_a_bit(self) -> bool:
        """Corrupt one stored bit. Return False if that is impossible, as in this model, which stores no bytes."""
        return False

    def reopen(self) -> None:
        """Open the disk at startup. Raises StorageError if it is damaged or an older copy."""

    def restore(self) -> Restored:
        """Return the state that a starting node finds, including any entries from before the snapshot.

        A snapshot that was fully received but not installed replaces the log, unless the log continues it.
        """
        newest = self.newest
        if newest is not None and (newest.index > self.last_index or not self._log_matches_snapshot(newest)):
            self.base = newest.index
            self.entries = []
        configuration = newest.configuration if newest else self.genesis
        return Restored(
            hard_state=self.hard_state, snapshot=newest, configuration=configuration, entries=tuple(self.entries)
        )

    def _log_matches_snapshot(self, mark: SnapshotMark) -> bool:
        position = mark.index - self.base - 1
        return position < 0 or self.entries[position].term == mark.term

    # ---- operations ----

    def _perform(self, operation: Operation) -> Input | None:
        """Apply one operation to the durable state, and return the report for the node, if the operation has one."""
        match operation:
            case Write():
                self._write(operation)
                return Written(operation.sequence)
            case ReadChunk():
                return self._read_chunk(operation)
            case WriteChunk():
                return self._write_chunk(operation)
            case InstallSnapshot():
                return self._install_snapshot(operation)
            case SaveSnapshot():
                self._keep_snapshot(operation.mark, operation.data)
                return SnapshotTaken(operation.mark)
            case DropLog():
                self._drop_log(operation)
                return None

    def _write(self, write: Write) -> None:
        if write.truncate_after is not None and write.truncate_after < self.last_index:
            require(write.truncate_after >= self.base, "the log on disk is truncated behind its base", write=write)
            del self.entries[write.truncate_after - self.base :]
        if write.entries:
            first = write.entries[0]
            last = self.last_index
            require(first.index == last + 1, "entries on disk follow one another", last=last, first=first)
            self.entries.extend(write.entries)
        if write.hard_state is not None:
            self.hard_state = write.hard_state

    def _drop_log(self, drop: DropLog) -> None:
        """Drop a random number of the entries that may go, because the real storage drops only whole files."""
        if drop.index > self.base:
            self._compact(self.rng.randint(self.base, drop.index))

    def _compact(self, index: int) -> None:
        if index > self.base:
            del self.entries[: index - self.base]
            self.base = index

    def _keep_snapshot(self, mark: SnapshotMark, data: bytes) -> None:
        # It is not the newest if a new leader sent a snapshot older than the one waiting to be installed.
        if self.newest is None or mark.index > self.newest.index:
            for old_mark in list(self.snapshots):
                if old_mark != self.newest and old_mark.index not in self.sending:
                    del self.snapshots[old_mark]
            self.newest = mark
        self.snapshots[mark] = data

    def _read_chunk(self, read: ReadChunk) -> Input:
        data = self.snapshots.get(read.mark)
        if data is None:
            return ChunkRead(read.peer, read.mark, read.offset, b"", missing=True)
        chunk = data[read.offset : read.offset + read.bytes_max]
        self.sending.record_read(read.mark, read.offset + len(chunk))
        return ChunkRead(read.peer, read.mark, read.offset, chunk)

    def _write_chunk(self, write: WriteChunk) -> Input:
        mark = write.mark
        if mark in self.snapshots:
            return ChunkWritten(mark, mark.size_bytes, ChunkOutcome.COMPLETE)
        received = self.partial.get(mark, b"")
        if write.offset == len(received):
            received += write.data
            self.partial = {mark: received}
        if len(received) < mark.size_bytes:
            return ChunkWritten(mark, len(received), ChunkOutcome.STORED)
        self.partial = {}
        if checksum(received) != mark.checksum:
            return ChunkWritten(mark, 0, ChunkOutcome.DAMAGED)
        self._keep_snapshot(mark, received)  # the snapshot is complete, so it survives a restart
        return ChunkWritten(mark, len(received), ChunkOutcome.COMPLETE)

    def _install_snapshot(self, install: InstallSnapshot) -> Input:
        self.base = install.mark.index
        self.entries = list(install.kept)
        return SnapshotInstalled(install.mark)
