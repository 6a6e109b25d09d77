"""Runs the real storage code on in-memory files that can lose power.

Every operation is applied twice: to the model in `disk`, and to `RaftStorage` on simulated files. A power cut can
interrupt any write or sync of the current batch. The recovered storage must then equal the model after some prefix of
that batch, so no reported write is lost and none is half applied.

An "operation" is an item of a batch, such as a `Write`. A "step" is a single call to the file system, such as a sync.
Faults are injected by counting steps.
"""

import errno
import os
import random
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from typing import NamedTuple

import attrs

from swarmtui.raft.configuration import Configuration, Member
from swarmtui.raft.effects import InstallSnapshot, ReadChunk, Write, WriteChunk
from swarmtui.raft.entries import Entry
from swarmtui.raft.errors import InvariantViolation, require
from swarmtui.raft.inputs import ChunkOutcome, ChunkWritten, Input
from swarmtui.raft.log import Log, Restored
from swarmtui.raft.messages import SnapshotMark
from swarmtui.sim.hardware import simulated_files as simulated
from swarmtui.sim.hardware.disk import CrashKind, DropLog, Operation, SaveSnapshot, SimulatedDisk, checksum
from swarmtui.storage import recovery
from swarmtui.storage.directory_age import Seen, progress_path, record_progress, record_start
from swarmtui.storage.errors import DiskFailure, DiskRefuses, StorageError
from swarmtui.storage.log import RaftStorage
from swarmtui.storage.sending import SnapshotsBeingSent

NODE_DIRECTORY = Path("/node")
RAFT_DIRECTORY = NODE_DIRECTORY / "raft"
MARKER_DIRECTORY = NODE_DIRECTORY.parent  # holds the marker files that a restore of NODE_DIRECTORY leaves unchanged
WRITING_OPERATIONS = frozenset({"write", "sync", "create", "rename", "unlink", "sync directory"})  # these can fail
PROGRESS_SYNCED_SHARE = 0.5  # chance that the node's progress file is synced
PROGRESS_BEFORE_CRASH_SHARE = 0.5  # chance that the progress file is written just before a crash
PROGRESS_AFTER_BATCH_SHARE = 0.2  # chance that the progress file is written after a batch
POWER_CUT_AT_START_SHARE = 0.2  # chance that the power fails while a node updates its start counter
START_STEPS_MAX = 20  # that power cut comes after at most this many steps
EPOCH_STEPS_MAX = 60  # during --force-new-cluster, the power is cut after at most this many steps
CRASH_STEPS_PER_OPERATION = 12  # a crash comes after at most this many steps for each operation in the batch
STEPS_OF_A_WRITE = 2  # appending to the log takes two steps: a write and a sync
EXIT_ON_REFUSAL_SHARE = 0.3  # chance that the process exits instead of retrying after the disk refuses an operation
PIECE_BYTES = 100  # size of the chunks in which a snapshot is saved


class PowerCut(Exception):
    """Raised to interrupt an operation on the simulated files, when the power fails or the process ends."""


class Backup(NamedTuple):
    """A copy of a node's files, with what is needed to tell whether the node would detect its restoration."""

    progress: Seen  # the start count and the term when the copy was made
    last_index: int
    files: simulated.SimulatedFileSystem


class StoredDisk(SimulatedDisk):
    """A SimulatedDisk that also runs the real storage, with log segments of `segment_bytes`.

    With `counts_starts` it also keeps the marker files of `storage.directory_age`: a count of the node's starts, and a
    progress file with its term and commit index. From these, a starting node detects that its directory was restored
    from a backup. `is_restored_from_backup` is set after such a restore.
    """

    def __init__(
        self,
        configuration: Configuration,
        genesis: Entry | None,
        rng: random.Random,
        node_id: str,
        segment_bytes: int,
        counts_starts: bool = False,
    ) -> None:
        super().__init__(configuration, genesis, rng)
        self.node_id = node_id
        self.segment_bytes = segment_bytes
        self._chunk_results: dict[int, tuple[ChunkOutcome, int]] = {}  # the storage's results, by id of the WriteChunk
        self._is_writing_log = False  # true while log writes are being stored
        self.files = simulated.SimulatedFileSystem()
        self.files.draw_for_failed_sync = rng.random  # decides which sectors reach the disk when a sync fails
        initial_members = None if genesis is None else configuration
        RaftStorage.create(RAFT_DIRECTORY, node_id, initial_members, file_ops=self.files, segment_bytes=segment_bytes)
        self.storage = self._open()
        self.counts_starts = counts_starts
        self.progress_at_start = Seen(member=node_id)  # the start count, term and commit index at the last start
        self.durable_progress = self.progress_at_start  # the start count, term and commit index known to be durable
        self.backup: Backup | None = None
        self.is_restored_from_backup = False

    def _open(self) -> RaftStorage:
        return RaftStorage.open(
            RAFT_DIRECTORY,
            self.node_id,
            introduction=self.genesis,
            file_ops=self.files,
            segment_bytes=self.segment_bytes,
        )

    def finish_batch(self) -> list[Input]:
        """Apply the current batch to the real storage and then to the model, and return its reports."""
        self._store(self.working)
        reports = super().finish_batch()
        self._chunk_results.clear()
        if self.counts_starts and self.rng.random() < PROGRESS_AFTER_BATCH_SHARE:
            self._write_progress_file()
        return reports

    def _write_chunk(self, write: WriteChunk) -> Input:
        """Report the real storage's result for a chunk, and verify a snapshot that it reports as complete."""
        result = self._chunk_results.get(id(write))
        if result is None:  # `crash` is replaying the batch on the model alone
            return super()._write_chunk(write)
        outcome, next_offset = result
        self._load_partial_snapshots([write.mark])
        if outcome is ChunkOutcome.COMPLETE:
            data = self.storage.snapshots.read(write.mark, 0, write.mark.size_bytes) or b""
            require(checksum(data) == write.mark.checksum, "a complete snapshot is whole", mark=write.mark)
            self._keep_snapshot(write.mark, data)
        return ChunkWritten(write.mark, next_offset, outcome)

    def _retry_while_refused(self, action: Callable[[], None]) -> None:
        """Retry an operation that the disk refuses, as a node's disk task does, or occasionally crash instead."""
        while True:
            try:
                return action()
            except DiskRefuses:
                if self.rng.random() < EXIT_ON_REFUSAL_SHARE:
                    raise PowerCut from None

    def _store(self, batch: list[Operation]) -> None:
        """Store a batch as a node's disk task does: consecutive Writes share one frame and one sync."""
        writes: list[Write] = []
        for operation in [*batch, None]:  # the None at the end flushes the last Writes
            if type(operation) is Write:
                writes.append(operation)
                continue
            if writes:
                self._is_writing_log = True
                self._retry_while_refused(partial(self.storage.write_many, writes))
                self._is_writing_log = False
                writes = []
            if operation is not None:
                self._retry_while_refused(partial(self._store_operation, operation))

    def _store_operation(self, operation: Operation) -> None:
        snapshots = self.storage.snapshots
        if isinstance(operation, WriteChunk):
            self._chunk_results[id(operation)] = snapshots.receive(operation.mark, operation.offset, operation.data)
        elif isinstance(operation, InstallSnapshot):
            self.storage.install(operation.mark, operation.kept)
        elif isinstance(operation, SaveSnapshot):
            mark = operation.mark
            data = operation.data
            pieces = [data[start : start + PIECE_BYTES] for start in range(0, len(data), PIECE_BYTES)]
            saved = snapshots.save(mark.index, mark.term, mark.configuration, pieces)
            require(saved == mark, "a snapshot is stored as it was made", stored=saved, made=mark)
        elif isinstance(operation, DropLog):
            self.storage.compact(operation.index)
            snapshots.discard_older()
        else:
            assert isinstance(operation, ReadChunk)
            snapshots.read(operation.mark, operation.offset, operation.bytes_max)

    def crash(self, kind: CrashKind) -> None:
        """Crash partway through the batch, and check that the recovered storage holds a prefix of it."""
        batch = self.working
        if self.counts_starts and self.rng.random() < PROGRESS_BEFORE_CRASH_SHARE:
            self._write_progress_file()
        self._store_with_failure(batch, kind)
        if kind is CrashKind.POWER:
            self.files.lose_power(self.rng.random)
        else:
            self.files.kill_process()
        self._chunk_results.clear()
        self.storage = self._open()
        stored_state = _comparable_state(self.storage.restored)
        # Advance the model through the batch, one operation at a time, until it equals what the storage has recovered.
        model_states = [self._model_state_after_restart()]
        for operation in batch:
            if stored_state == model_states[-1]:
                break
            self._perform(operation)
            model_states.append(self._model_state_after_restart())
        require(
            stored_state == model_states[-1],
            "the disk holds some first part of what was written",
            found=stored_state,
            known=model_states,
        )
        partial_marks = [*self.partial, *[operation.mark for operation in batch if isinstance(operation, WriteChunk)]]
        self._sync_model_from_storage(partial_marks)
        self.sending = SnapshotsBeingSent()
        self.working = []
        self.waiting = []

    def _model_state_after_restart(self) -> object:
        """Return the state that the model would have after a restart.

        If a received snapshot does not match the log, `restore` discards the model's log. This method is only a query,
        and the caller may go on to apply more operations, so it puts the log back.
        """
        base = self.base
        entries = self.entries
        model_state = _comparable_state(super().restore())
        self.base = base
        self.entries = entries
        return model_state

    def _sync_model_from_storage(self, marks: list[SnapshotMark]) -> None:
        """Copy the compaction point and the surviving snapshot chunks from the real storage into the model.

        The model cannot predict either of them. `marks` are the snapshots that may have been received in part. If the
        crash has torn a chunk, the torn bytes are copied too, and the snapshot's checksum reveals that later.
        """
        restored = self.storage.restored
        if restored.entries:
            self.base = restored.entries[0].index - 1
            self.entries = list(restored.entries)
        elif self.newest is not None:
            self.base = self.newest.index
            self.entries = []
        self._load_partial_snapshots(marks)
        for mark in [*self.snapshots]:
            if self.storage.snapshots.read(mark, 0, 1) is None:  # the storage no longer has this snapshot
                del self.snapshots[mark]

    def _load_partial_snapshots(self, marks: list[SnapshotMark]) -> None:
        """Set the model's `partial` to the bytes that the real storage has received so far of these snapshots."""
        mark_by_name = {f"{mark.index:016d}-{mark.term}-{mark.checksum}.part": mark for mark in marks}
        received: dict[SnapshotMark, bytes] = {}
        for name in self.files.names(RAFT_DIRECTORY):
            if name in mark_by_name:
                mark = mark_by_name[name]
                received[mark] = self.files.read(RAFT_DIRECTORY / name)[: mark.size_bytes]
        self.partial = received

    def _store_with_failure(self, batch: list[Operation], kind: CrashKind) -> None:
        """Store the batch, but fail in the way that `kind` says after a random number of steps, if it takes as many."""
        steps_left = self.rng.randint(0, CRASH_STEPS_PER_OPERATION * len(batch))
        if kind is CrashKind.IO_ERROR:
            steps_left %= STEPS_OF_A_WRITE  # fail early, or most batches would finish before the error

        def on_step(operation: str, path: Path, length: int) -> None:
            nonlocal steps_left
            steps_left -= 1
            if steps_left >= 0:
                return
            if kind in (CrashKind.POWER, CrashKind.KILLED):
                raise PowerCut
            if operation in WRITING_OPERATIONS:
                # Fail only once. After a failed fsync, Linux lets the next one succeed although the data is lost.
                self.files.on_step = None
                number = errno.EIO if kind is CrashKind.IO_ERROR else errno.ENOSPC
                raise OSError(number, os.strerror(number), str(path))

        self.files.on_step = on_step
        try:
            self._store(batch)
        except PowerCut:
            pass
        except StorageError as error:
            if self._is_writing_log:
                self._check_writes_are_refused(error)
        finally:
            self.files.on_step = None

    def _check_writes_are_refused(self, failure: StorageError) -> None:
        """Check that the storage refuses further writes after a log failure, even though the disk works again."""
        self._is_writing_log = False
        try:
            self.storage.write(Write(0, None, None, ()))
        except DiskFailure:
            return
        raise InvariantViolation("a disk that failed once is not written again", failure=failure)

    def flip_a_bit(self) -> bool:
        paths = [RAFT_DIRECTORY / name for name in self.files.names(RAFT_DIRECTORY)]
        path = self.rng.choice([path for path in paths if self.files.size(path)])
        self.files.flip_bit(path, self.rng.randrange(self.files.size(path)), self.rng.randrange(8))
        return True

    def reopen(self) -> None:
        """Reopen the storage, and check that damage is detected or harmless and that an older copy is refused."""
        self.storage = self._open()
        if self.counts_starts:
            self._record_start_with_faults()
            require(
                not self.is_restored_from_backup,
                "a directory that was put back is refused",
                node=self.node_id,
                seen=self.durable_progress,
            )
        newest = self.storage.restored.snapshot
        if newest is not None:
            for _ in self.storage.snapshots.open_chunks(newest):  # reading to the end verifies the checksum
                continue
        stored_state = _comparable_state(self.storage.restored)
        model_state = _comparable_state(super().restore())
        require(stored_state == model_state, "damage on a disk is noticed", found=stored_state, known=model_state)
        self._sync_model_from_storage([*self.partial])

    # ---- a new epoch ----

    def begin_epoch(self, member: Member, state: recovery.SerializeState) -> SnapshotMark:
        """Run `swarm init --force-new-cluster` on a stopped node's storage, and return the new cluster's snapshot.

        `member` becomes the only voter, and `state` returns the snapshot's content. The first attempt ends with a power
        cut. After it, the command must either be complete, or have had no effect and work when it is repeated.
        """
        old_state = _comparable_state(self.storage.restored)

        def snapshot_chunks(index: int, term: int) -> Iterable[bytes]:
            data = b"".join(state(index, term))
            return [data[start : start + PIECE_BYTES] for start in range(0, len(data), PIECE_BYTES)]

        self._run_with_power_cut(lambda: recovery.begin_epoch(self.storage, member, snapshot_chunks), EPOCH_STEPS_MAX)
        mark = self.storage.restored.snapshot
        # A new epoch skips INDEXES_SKIPPED indexes, so a snapshot below that index is from the old cluster.
        if mark is None or mark.index < recovery.INDEXES_SKIPPED:
            stored_state = _comparable_state(self.storage.restored)
            require(stored_state == old_state, "an epoch is begun or not", found=stored_state, before=old_state)
            mark = recovery.begin_epoch(self.storage, member, snapshot_chunks)
            self.storage = self._open()
        data = self.storage.snapshots.read(mark, 0, mark.size_bytes)
        assert data is not None
        self.newest = mark
        self.snapshots = {mark: data}
        self.partial = {}
        self.base = mark.index
        self.entries = []
        self.hard_state = self.storage.restored.hard_state
        return mark

    def _run_with_power_cut(self, action: Callable[[], object], steps_max: int) -> None:
        """Run `action`, cut the power at a random file operation or after the last one, and reopen the storage."""
        steps_left = self.rng.randint(0, steps_max)

        def on_step(operation: str, path: Path, length: int) -> None:
            nonlocal steps_left
            steps_left -= 1
            if steps_left < 0:
                raise PowerCut

        self.files.on_step = on_step
        try:
            action()
        except PowerCut:
            pass
        finally:
            self.files.on_step = None
        self.files.lose_power(self.rng.random)
        self.storage = self._open()

    # ---- older copies ----

    def _record_start_with_faults(self) -> None:
        """Update the start counter, sometimes after a first attempt that loses power. Raises OlderDirectory."""
        if self.rng.random() < POWER_CUT_AT_START_SHARE:
            self._run_with_power_cut(self._record_start, START_STEPS_MAX)
        self._record_start()

    def _record_start(self) -> None:
        """Increment the start count as a starting node does. Raises OlderDirectory if a backup was restored."""
        restored = self.storage.restored
        snapshot_index = restored.snapshot.index if restored.snapshot is not None else 0
        last_index = restored.entries[-1].index if restored.entries else snapshot_index
        commit = max(restored.hard_state.commit, snapshot_index)
        progress = Seen(member=self.node_id, term=restored.hard_state.term, commit=commit)
        self.durable_progress = self.progress_at_start = record_start(
            NODE_DIRECTORY, RAFT_DIRECTORY, progress, last_index, self.files
        )

    def _write_progress_file(self) -> None:
        """Save the term and commit index to the progress file. Until it is synced, a power cut may lose it."""
        progress = attrs.evolve(
            self.progress_at_start, term=self.hard_state.term, commit=min(self.hard_state.commit, self.last_index)
        )
        self.durable_progress = self.progress_at_start  # the new file replaces the synced one, and may then be lost
        record_progress(NODE_DIRECTORY, progress, self.files)
        if self.rng.random() < PROGRESS_SYNCED_SHARE:
            self.files.open(progress_path(NODE_DIRECTORY)).sync()
            self.files.sync_directory(MARKER_DIRECTORY)
            self.durable_progress = progress

    def take_backup(self) -> None:
        self.backup = Backup(
            attrs.evolve(self.durable_progress, term=self.hard_state.term),
            self.last_index,
            self.files.copy(),
        )

    def restore_backup(self) -> bool:
        """Restore a stopped node's backup, but only if the node will detect the restore. Return whether it was done.

        A node detects a restore if the backup is behind the marker files, which lie outside the restored directory.
        Only markers that are sure to survive a power cut count: those of the last start and a synced progress file.
        """
        if self.backup is None:
            return False
        backup = self.backup
        is_detectable = (
            backup.progress.starts != self.durable_progress.starts
            or backup.progress.term < self.durable_progress.term
            or backup.last_index < self.durable_progress.commit
        )
        if not is_detectable:
            return False
        self.files.restore_from(backup.files, NODE_DIRECTORY)
        self.is_restored_from_backup = True
        return True

    def restore(self) -> Restored:
        """Return what the real storage found when it was last opened, or the model's state during a batch."""
        return self.storage.restored if not self.working else super().restore()


def _comparable_state(restored: Restored) -> tuple[object, ...]:
    """Return the restored state in a form that does not depend on how far the log was compacted."""
    log = Log.restore(restored)
    snapshot_index = restored.snapshot.index if restored.snapshot else 0
    return (restored.hard_state, restored.snapshot, log.last, tuple(log.between(snapshot_index + 1, log.last)))
