"""The Raft log on disk: entries are durable when `write` returns, and `open` recovers them."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path

import attrs

from swarmtui.raft.configuration import Configuration, InvalidConfiguration, decode_configuration, encode_configuration
from swarmtui.raft.effects import HardState, Write
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.log import Restored
from swarmtui.raft.messages import SnapshotMark
from swarmtui.storage.errors import DamagedLog, DiskFailure, DiskRefuses, ForeignDirectory, OutOfSequence, wrap_os_error
from swarmtui.storage.files import REAL, File, FileOps
from swarmtui.storage.frames import encode_frame, frame_size
from swarmtui.storage.records import LogRecord, ReplayedLog, encode_record
from swarmtui.storage.segments import (
    FILE_HEAD_BYTES,
    SEGMENT_BYTES,
    SEGMENT_BYTES_MIN,
    SEGMENT_FRAMES_MAX,
    TEMPORARY,
    ParsedSegment,
    Segment,
    encode_file_head,
    read_log,
    segment_name,
    segment_number,
    segment_seed,
)
from swarmtui.storage.snapshots import SnapshotFiles

FILLED_AHEAD_BYTES = 256 * 1024  # zeros to write ahead of the frames; see `_write_frame`
GENESIS_TERM = 1  # the term of a new cluster's first entry


@attrs.define
class Tail:
    """The open, newest segment and the position of its next frame."""

    file: File
    offset: int
    size: int
    frame_count: int  # how many frames it has, which is also the next frame's number
    chain: int  # the last frame's header checksum, which the next frame records (see `frames`)
    seed: int  # the segment's seed for header checksums
    filled: int = 0  # the offset up to which blocks have been written, not just allocated


class RaftStorage:
    """One manager's log and snapshots. `restored` is Raft's initial state, and `notes` lists recovery's repairs.

    After a DiskFailure, every write raises it again. After DiskRefuses, the caller must retry the same write first.
    Part of it may be on disk, and overwriting that part with other bytes would look like corruption.
    """

    def __init__(self, path: Path, node_id: str, files: FileOps, segment_bytes: int) -> None:
        self.path = path
        self.segment_bytes = segment_bytes
        self.node_id = node_id
        self.files = files
        self.notes: list[str] = []
        self.failure: DiskFailure | None = None
        self.snapshots = SnapshotFiles(path, files=files)
        self.discarded = self.snapshots.discarded
        self._segments: list[Segment] = []
        self._tail: Tail | None = None
        self._hard_state = HardState()
        self._last_index = 0  # the index of the last entry on disk
        self._compacted_index = 0  # the entries up to this index are compacted
        self._compacted_index_on_disk = 0  # the last `_compacted_index` that was recorded on disk
        self._introduction: Configuration | None = None  # see `open`
        self.restored: Restored

    # ---- creation and recovery

    @classmethod
    def create(
        cls,
        path: Path,
        node_id: str,
        configuration: Configuration | None,
        *,
        file_ops: FileOps = REAL,
        segment_bytes: int = SEGMENT_BYTES,
    ) -> None:
        """Durably create a manager's log.

        In a new cluster, `configuration` becomes the committed entry 1 of term 1. A joining manager passes None and
        gets an empty log for the leader to fill.
        """
        storage = cls(path, node_id, file_ops, segment_bytes)
        try:
            file_ops.make_directory(path)
            if any(segment_number(name) is not None for name in file_ops.names(path)):
                raise ForeignDirectory(path, "it already contains a log")
            storage._open_segment(1, 0)
            if configuration is not None:
                genesis = Entry(1, GENESIS_TERM, EntryKind.CONFIGURATION, encode_configuration(configuration))
                storage._append([LogRecord(hard_state=HardState(GENESIS_TERM, "", 1), entries=(genesis,))])
            file_ops.sync_directory(path.parent)
        except OSError as error:
            raise DiskFailure("creation", path, error) from error
        finally:
            storage.close()

    @classmethod
    def open(
        cls,
        path: Path,
        node_id: str,
        *,
        introduction: Configuration | None = None,
        file_ops: FileOps = REAL,
        segment_bytes: int = SEGMENT_BYTES,
    ) -> RaftStorage:
        """Open and recover a log. Raises DirectoryMissing, DamagedLog, DamagedSnapshot, NewerFormat or DiskFailure.

        `introduction` is the configuration to use while the log is empty. It excludes this manager, which therefore
        neither votes nor campaigns until the log makes it a member.
        """
        storage = cls(path, node_id, file_ops, segment_bytes)
        storage._introduction = introduction
        try:
            storage._recover()
        except OSError as error:
            storage.close()
            raise DiskFailure("recovery", path, error) from error
        except BaseException:
            storage.close()
            raise
        return storage

    def _recover(self) -> None:
        replayed, self._segments, newest = read_log(self.files, self.path, self.node_id)
        self._open_tail(newest)
        replayed.drop_compacted()
        self._hard_state = replayed.hard_state
        self._last_index = replayed.last
        self._compacted_index = self._compacted_index_on_disk = replayed.head
        self.restored = self._restore(replayed)

    def _open_tail(self, parsed: ParsedSegment) -> None:
        """Open the newest segment for appending, erase any torn frame, and sync what was recovered."""
        segment = self._segments[-1]
        file = self.files.open(segment.path)
        self._tail = Tail(file, parsed.end, segment.size, len(parsed.frames), parsed.chain, parsed.seed)
        if parsed.torn is not None:
            file.write_at(bytes(parsed.dirty_end - parsed.end), parsed.end)
            self.notes.append(
                f"{segment.path.name}: truncated at byte {parsed.end} {parsed.torn}; it was never acknowledged"
            )
        file.sync()
        self.files.sync_directory(self.path)

    def _restore(self, replayed: ReplayedLog) -> Restored:
        """Combine the newest snapshot and the recovered entries into Raft's initial state."""
        mark = self.snapshots.newest()
        entries = tuple(replayed.entries)
        path = self._segments[0].path
        if mark is None:
            has_never_had_entries = not entries and not replayed.base and not replayed.hard_state.commit
            if has_never_had_entries and self._introduction is not None:
                return Restored(replayed.hard_state, None, self._introduction)
            if not entries or entries[0].index != 1:
                raise DamagedLog(path, 0, f"the log starts after index {replayed.base} and its snapshot is missing")
            return Restored(replayed.hard_state, None, self._initial_configuration(entries[0], path), entries)
        if replayed.base > mark.index:
            reason = f"the log starts after index {replayed.base}, but the newest snapshot is at index {mark.index}"
            raise DamagedLog(path, 0, reason)
        self.snapshots.set_base(mark)
        # Of the snapshot's last entry in `entries`; -1 if they begin right after it.
        position = mark.index - replayed.base - 1
        log_has_snapshot_entry = position < len(entries) and (position < 0 or entries[position].term == mark.term)
        if not log_has_snapshot_entry:
            # The process died after receiving a snapshot but before resetting the log, so finish that now.
            self._append([LogRecord(reset=mark.index)])
            self._drop_all_but_last_segment()
            self.discarded.close()  # free the space at once: no write can be waiting yet
            self.notes.append(f"the log was reset to follow the received snapshot at index {mark.index}")
            entries = ()
        return Restored(replayed.hard_state, mark, mark.configuration, entries)

    def _initial_configuration(self, entry: Entry, path: Path) -> Configuration:
        try:
            return decode_configuration(entry.data)
        except InvalidConfiguration as error:
            raise DamagedLog(path, 0, f"its first entry holds no configuration: {error}") from None

    # ---- writing

    def write(self, write: Write) -> None:
        """Make one Write durable. Raises DiskFailure or DiskRefuses."""
        self.write_many((write,))

    def write_many(self, writes: Sequence[Write]) -> None:
        """Make several Writes durable with one frame and one sync. Raises DiskFailure or DiskRefuses."""
        self._raise_if_failed()
        records: list[LogRecord] = []
        hard_state = self._hard_state
        last = self._last_index
        for write in writes:
            if write.truncate_after is not None:
                last = min(last, write.truncate_after)
            if write.entries:
                if write.entries[0].index != last + 1:
                    raise OutOfSequence(f"entry {write.entries[0].index} cannot follow {last} on disk")
                last = write.entries[-1].index
            if write.hard_state is not None:
                if write.hard_state.term < hard_state.term:
                    raise OutOfSequence(f"term {write.hard_state.term} cannot follow {hard_state.term} on disk")
                hard_state = write.hard_state
            records.append(LogRecord(truncate=write.truncate_after, hard_state=write.hard_state, entries=write.entries))
        self._with_error_guard("writing", lambda: self._append(records))

    def install(self, mark: SnapshotMark, kept: Sequence[Entry]) -> None:
        """Reset the log to follow a durable snapshot, with the entries in `kept`. Raises DiskFailure or DiskRefuses."""
        self._raise_if_failed()
        if kept and kept[0].index != mark.index + 1:
            raise OutOfSequence(f"entry {kept[0].index} cannot follow the snapshot of index {mark.index}")
        self.snapshots.set_base(mark)
        self._with_error_guard("writing", lambda: self._append([LogRecord(reset=mark.index, entries=tuple(kept))]))
        with suppress(DiskRefuses):  # the next compaction deletes the old segments instead
            self._with_error_guard("compaction", self._drop_all_but_last_segment)

    def start_segment(self) -> int:
        """Write all further entries to a new segment, and return the highest index in the earlier ones.

        Raises DiskFailure or DiskRefuses.
        """
        self._raise_if_failed()
        highest = max(segment.highest for segment in self._segments)
        self._with_error_guard("writing", self._open_next_segment)
        return highest

    def compact(self, index: int) -> None:
        """Delete the segments that hold only entries up to `index`.

        Raises DiskFailure or DiskRefuses. After a refusal, the next compaction deletes them.
        """
        self._raise_if_failed()
        self._compacted_index = max(self._compacted_index, min(index, self._last_index))
        obsolete_count = 0
        while obsolete_count < len(self._segments) - 1 and self._segments[obsolete_count].highest <= index:
            obsolete_count += 1
        if obsolete_count:
            self._with_error_guard("compaction", lambda: self._drop_segments(obsolete_count))

    def free_bytes(self) -> int:
        return self.files.free_bytes(self.path)

    def is_writable(self) -> bool:
        """Whether files can be created and deleted in the log's directory."""
        return self.files.is_writable(self.path)

    def tail_free_fraction(self) -> float:
        """Return how much of the newest segment is left, in bytes or in frames, whichever runs out first."""
        tail = self._tail
        if tail is None:
            return 0
        return 1 - max(tail.offset / tail.size, tail.frame_count / SEGMENT_FRAMES_MAX)

    @property
    def size_bytes(self) -> int:
        return sum(segment.size for segment in self._segments)

    def close(self) -> None:
        """Close all files. Nothing is written."""
        self.discarded.close()
        if self._tail is not None:
            self._tail.file.close()
            self._tail = None

    def _raise_if_failed(self) -> None:
        if self.failure is not None:
            raise self.failure

    def _with_error_guard(self, operation: str, action: Callable[[], object]) -> None:
        """Run `action`, and raise an OSError as DiskRefuses or DiskFailure. A failure is kept for all later writes."""
        try:
            action()
        except OSError as error:
            wrapped = wrap_os_error(operation, self._segments[-1].path, error)
            if isinstance(wrapped, DiskFailure):
                self.failure = wrapped
            raise wrapped from error

    def _append(self, records: Sequence[LogRecord]) -> None:
        """Write the records as one durable frame, in a new segment if they do not fit into the current one."""
        parts: list[bytes] = []
        head = self._compacted_index
        if head > self._compacted_index_on_disk:
            parts.extend(encode_record(LogRecord(head=head)))
        for record in records:
            parts.extend(encode_record(record))
        space = frame_size(sum(map(len, parts)))
        tail = self._tail
        assert tail is not None
        if tail.offset + space > tail.size or tail.frame_count >= SEGMENT_FRAMES_MAX:
            tail = self._open_next_segment(space)
        self._write_frame(tail, parts, tail.file.write_durably_at)
        self._compacted_index_on_disk = head
        for record in records:
            self._track_record(record)

    @staticmethod
    def _write_frame(tail: Tail, parts: Sequence[bytes], write: Callable[[bytes, int], None]) -> None:
        """Write a frame at the tail, followed by zeros if it reaches blocks that were never written.

        The first write to an allocated block also updates the file system's journal, which takes a third of the write's
        time. Writing zeros ahead pays that cost once for many frames.
        """
        frame, chain = encode_frame(parts, tail.frame_count, tail.chain, tail.seed)
        end = tail.offset + len(frame)
        filled = tail.filled
        if end > filled:
            filled = min(tail.size, end + FILLED_AHEAD_BYTES)
            frame += bytes(filled - end)
        write(frame, tail.offset)
        tail.filled = filled
        tail.offset += frame_size(sum(map(len, parts)))
        tail.frame_count += 1
        tail.chain = chain

    def _track_record(self, record: LogRecord) -> None:
        """Update the in-memory state for a record that is now durable."""
        if record.reset is not None:
            self._last_index = self._compacted_index = self._compacted_index_on_disk = record.reset
        if record.truncate is not None:
            self._last_index = min(self._last_index, record.truncate)
        if record.hard_state is not None:
            self._hard_state = record.hard_state
        if record.entries:
            self._last_index = record.entries[-1].index
            self._segments[-1].highest = max(self._segments[-1].highest, self._last_index)

    def _open_next_segment(self, space: int = 0) -> Tail:
        old_tail = self._tail
        assert old_tail is not None
        tail = self._open_segment(self._segments[-1].number + 1, old_tail.chain, space)
        old_tail.file.close()
        return tail

    def _open_segment(self, number: int, previous: int, space: int = 0) -> Tail:
        """Create a segment with its opening frame under a temporary name, sync it and rename it into place.

        `previous` is the previous segment's last header checksum, and `space` the bytes that the next frame needs.
        """
        path = self.path / segment_name(number)
        temporary = path.with_name(path.name + TEMPORARY)
        opening = encode_record(
            LogRecord(opening=self._last_index, head=self._compacted_index, hard_state=self._hard_state)
        )
        size = max(self._next_segment_bytes(space), FILE_HEAD_BYTES + frame_size(sum(map(len, opening))) + space)
        seed = segment_seed(self.node_id, number, previous)
        file = self.files.create(temporary, size)
        tail = Tail(file, FILE_HEAD_BYTES, size, 0, seed, seed)
        try:
            file.write_at(encode_file_head(number, previous), 0)
            self._write_frame(tail, opening, file.write_at)
            file.sync()
            self.files.rename(temporary, path)
            self.files.sync_directory(self.path)
        except BaseException:
            file.close()
            raise
        self._segments.append(Segment(number, path, size, 0))
        self._tail = tail
        return tail

    def _next_segment_bytes(self, space: int) -> int:
        """Return twice what the newest segment and the next frame need, so that small writes get small files."""
        if self._tail is None:
            return self.segment_bytes
        doubled = 2 * (self._tail.offset + space)
        return min(self.segment_bytes, max(SEGMENT_BYTES_MIN, doubled))

    def _drop_all_but_last_segment(self) -> None:
        self._drop_segments(len(self._segments) - 1)

    def _drop_segments(self, count: int) -> None:
        """Unlink the `count` oldest segments, in order so that a crash leaves no gap."""
        self.discarded.unlink_all(self.path, [segment.path.name for segment in self._segments[:count]])
        del self._segments[:count]
