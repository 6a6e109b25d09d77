"""Runs the real storage code on in-memory files that can lose power.

Every operation is applied twice: to the model in `disk`, and to `RaftStorage` on simulated files. A power cut can
interrupt any write or sync of the current batch. The recovered storage must then equal the model after some prefix of
that batch, so no reported write is lost and none is half applied.
"""

from __future__ import annotations

import errno
import os
import random
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path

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

PATH = Path("/node/raft")
# The file operations that can fail.
WRITING_OPERATIONS = frozenset({"write", "sync", "create", "rename", "unlink", "sync directory"})
PROGRESS_SYNCED_SHARE = 0.5  # chance that the node's progress file is synced
PROGRESS_BEFORE_CRASH_SHARE = 0.5  # chance that the progress file is written just before a crash
PROGRESS_AFTER_BATCH_SHARE = 0.2  # chance that the progress file is written after a batch
CUT_START_SHARE = 0.2  # chance that the power fails while a node updates its start counter
START_STEPS = 20
EPOCH_STEPS = 60  # During --force-new-cluster, the power is cut after at most this many file operations.
STEPS_OF_A_WRITE = 2
GIVEN_UP_SHARE = 0.3  # chance that the process exits instead of retrying after the disk refuses an operation
PIECE_BYTES = 100  # size of the chunks in which a snapshot is saved


class PowerCut(Exception):
    """Raised to interrupt an operation on the simulated files."""


class StoredDisk(SimulatedDisk):
    """A SimulatedDisk that also runs the real storage, with log segments of `segment_bytes`.

    With `counts_starts` it also keeps a start counter and a progress file, which reveal that the directory was restored
    from a backup. `is_older` is set after such a restore.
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
        self.files.draw = rng.random
        initial_members = None if genesis is None else configuration
        RaftStorage.create(PATH, node_id, initial_members, file_ops=self.files, segment_bytes=segment_bytes)
        self.storage = self._open()
        self.counts_starts = counts_starts
        self.progress_at_start = Seen(member=node_id)
        self.durable_progress = self.progress_at_start  # the start count, term and commit index known to be durable
        self.backup: tuple[Seen, int, simulated.SimulatedFileSystem] | None = None
        self.is_older = False

    def _open(self) -> RaftStorage:
        return RaftStorage.open(
            PATH, self.node_id, introduction=self.genesis, file_ops=self.files, segment_bytes=self.segment_bytes
        )

    def finish_batch(self) -> list[Input]:
        self._store(self.working)
        reports = super().finish_batch()
        self._chunk_results.clear()
        if self.counts_starts and self.rng.random() < PROGRESS_AFTER_BATCH_SHARE:
            self._write_progress_file()
        return reports

    def _write_chunk(self, write: WriteChunk) -> Input:
        """Report the real storage's result for a chunk, and verify a snapshot that it reports as complete."""
        result = self._chunk_results.get(id(write))
        if result is None:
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
                if self.rng.random() < GIVEN_UP_SHARE:
                    raise PowerCut from None

    def _store(self, batch: list[Operation]) -> None:
        """Store a batch as a node's disk task does: consecutive Writes share one frame and one sync."""
        writes: list[Write] = []
        for operation in [*batch, None]:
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
        self.working = []
        self.waiting = []

    def _model_state_after_restart(self) -> object:
        """Return the state that the model would have after a restart.

        `restore` may discard the model's log, so the log is put back afterwards: the rest of the batch still needs it.
        """
        base = self.base
        entries = self.entries
        model_state = _comparable_state(super().restore())
        self.base = base
        self.entries = entries
        return model_state

    def _sync_model_from_storage(self, marks: list[SnapshotMark]) -> None:
        """Copy the compaction point and the surviving snapshot chunks from the real storage into the model.

        The model cannot predict either. A torn chunk is caught later by the snapshot's checksum.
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
            if self.storage.snapshots.read(mark, 0, 1) is None:
                del self.snapshots[mark]

    def _load_partial_snapshots(self, marks: list[SnapshotMark]) -> None:
        parts = {f"{mark.index:016d}-{mark.term}-{mark.checksum}.part": mark for mark in marks}
        part_names = [name for name in self.files.names(PATH) if name in parts]
        self.partial = {parts[name]: self.files.read(PATH / name)[: parts[name].size_bytes] for name in part_names}

    def _store_with_failure(self, batch: list[Operation], kind: CrashKind) -> None:
        steps_left = self.rng.randint(0, 12 * len(batch))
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
                self.files.on_step = None  # fail only once: a retried fsync falsely succeeds (fsyncgate)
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
        paths = [PATH / name for name in self.files.names(PATH)]
        path = self.rng.choice([path for path in paths if self.files.size(path)])
        self.files.flip_bit(path, self.rng.randrange(self.files.size(path)), self.rng.randrange(8))
        return True

    def reopen(self) -> None:
        """Reopen the storage, and check that damage is detected or harmless and that an older copy is refused."""
        self.storage = self._open()
        if self.counts_starts:
            self._record_start_with_faults()
            require(
                not self.is_older,
                "a directory that was put back is refused",
                node=self.node_id,
                seen=self.durable_progress,
            )
        newest = self.storage.restored.snapshot
        if newest is not None:
            for _ in self.storage.snapshots.open_chunks(newest):
                continue
        stored_state = _comparable_state(self.storage.restored)
        model_state = _comparable_state(super().restore())
        require(stored_state == model_state, "damage on a disk is noticed", found=stored_state, known=model_state)
        self._sync_model_from_storage([*self.partial])

    # ---- a new epoch ----

    def begin_epoch(self, member: Member, state: recovery.SerializeState) -> SnapshotMark:
        """Run `swarm init --force-new-cluster` on a stopped node's storage.

        If the power fails meanwhile, the command must either be complete, or have had no effect and work when repeated.
        """
        old_state = _comparable_state(self.storage.restored)

        def snapshot_chunks(index: int, term: int) -> Iterable[bytes]:
            data = b"".join(state(index, term))
            return [data[start : start + PIECE_BYTES] for start in range(0, len(data), PIECE_BYTES)]

        self._run_with_power_cut(lambda: recovery.begin_epoch(self.storage, member, snapshot_chunks), EPOCH_STEPS)
        mark = self.storage.restored.snapshot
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
        if self.rng.random() < CUT_START_SHARE:
            self._run_with_power_cut(self._record_start, START_STEPS)
        self._record_start()

    def _record_start(self) -> None:
        restored = self.storage.restored
        snapshot_index = restored.snapshot.index if restored.snapshot is not None else 0
        last_index = restored.entries[-1].index if restored.entries else snapshot_index
        commit = max(restored.hard_state.commit, snapshot_index)
        progress = Seen(member=self.node_id, term=restored.hard_state.term, commit=commit)
        self.durable_progress = self.progress_at_start = record_start(
            PATH.parent, PATH, progress, last_index, self.files
        )

    def _write_progress_file(self) -> None:
        """Save the term and commit index to the progress file. Until it is synced, a power cut may lose it."""
        progress = attrs.evolve(
            self.progress_at_start, term=self.hard_state.term, commit=min(self.hard_state.commit, self.last_index)
        )
        self.durable_progress = self.progress_at_start
        record_progress(PATH.parent, progress, self.files)
        if self.rng.random() < PROGRESS_SYNCED_SHARE:
            self.files.open(progress_path(PATH.parent)).sync()
            self.files.sync_directory(PATH.parent.parent)
            self.durable_progress = progress

    def take_backup(self) -> None:
        self.backup = (
            attrs.evolve(self.durable_progress, term=self.hard_state.term),
            self.last_index,
            self.files.copy(),
        )

    def restore_backup(self) -> bool:
        """Restore a stopped node's backup, but only if the node will detect the restore. Return whether it was done.

        A backup is detectable if it predates the node's last start or the last synced progress file.
        """
        if self.backup is None:
            return False
        backed_up, last_index, files = self.backup
        if (
            backed_up.starts == self.durable_progress.starts
            and backed_up.term >= self.durable_progress.term
            and last_index >= self.durable_progress.commit
        ):
            return False
        self.files.restore_from(files, PATH.parent)
        self.is_older = True
        return True

    def restore(self) -> Restored:
        return self.storage.restored if not self.working else super().restore()


def _comparable_state(restored: Restored) -> tuple[object, ...]:
    """Return the restored state in a form that does not depend on how far the log was compacted."""
    log = Log.restore(restored)
    snapshot_index = restored.snapshot.index if restored.snapshot else 0
    return (restored.hard_state, restored.snapshot, log.last, tuple(log.between(snapshot_index + 1, log.last)))
