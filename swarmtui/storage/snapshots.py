"""Writes snapshot files atomically and verifies them with SHA-256.

    the snapshot's bytes, exactly as they are sent to a follower
    trailer: msgpack of [index, term, configuration, size, checksum]
    length of the trailer u32 | CRC-32 of the trailer u32 | magic "snap" | format u32

A snapshot is written under a temporary name and renamed once it is durable. One that arrives from the leader is
collected in a `.part` file named after its checksum, so that the transfer can resume after a restart.

Snapshots share no file with the log, so the two may be used from different threads.

A `mark` is a snapshot's metadata (`SnapshotMark`): its index, term, configuration, size and checksum.
"""

import hashlib
import re
import struct
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any
from zlib import crc32

import attrs
import msgspec

from swarmtui.raft.configuration import Configuration, InvalidConfiguration, decode_configuration, encode_configuration
from swarmtui.raft.inputs import ChunkOutcome
from swarmtui.raft.messages import SnapshotMark
from swarmtui.storage.deletion import Discarded
from swarmtui.storage.errors import DamagedSnapshot, DiskFailure, NewerFormat, wrap_os_error
from swarmtui.storage.files import REAL, File, FileOps
from swarmtui.storage.sending import SnapshotsBeingSent

SNAPSHOT_FORMAT = 1
READ_BYTES = 256 * 1024
TRAILER_BYTES_MAX = 1024 * 1024
UNSYNCED_BYTES_MAX = 4 * 1024 * 1024  # sync after this many bytes, since one large sync would delay the log

_END = struct.Struct(">II4sI")
_MAGIC = b"snap"
_NAME = re.compile(r"(\d{16,})-(\d+)\.snap")
_PART = re.compile(r"(\d{16,})-(\d+)-([0-9a-f]{64})\.part")


@attrs.define
class PartialSnapshot:
    """A snapshot that is being received."""

    mark: SnapshotMark
    path: Path
    file: File
    size: int  # the bytes received so far
    sha: Any  # their running SHA-256
    synced: int  # how many of them are durable


class SnapshotFiles:
    """The snapshots in one directory. After a DiskFailure, later operations raise it again.

    `base_index` is the index of the snapshot that the log and the store are based on. A newer snapshot may exist, if a
    deposed leader sent one that was never installed.
    """

    def __init__(self, path: Path, *, files: FileOps = REAL) -> None:
        self.path = path
        self.files = files
        self.failure: DiskFailure | None = None
        self.base_index = 0
        self.discarded = Discarded(files)
        self._partial: PartialSnapshot | None = None
        self._sending = SnapshotsBeingSent()

    # ---- local snapshots

    def save(self, index: int, term: int, configuration: Configuration, chunks: Iterable[bytes]) -> SnapshotMark:
        """Write a snapshot durably. Raises DiskFailure, or DiskRefuses, in which case nothing has changed."""
        temporary = self.path / f"{index:016d}-{term}.snap.tmp"
        with _ErrorGuard(self, "writing", temporary):
            try:
                mark = self._write(temporary, index, term, configuration, chunks)
                self._rename_into_place(temporary, mark)
            except OSError:
                with suppress(OSError):  # if this fails, the next start deletes the file
                    self.files.unlink(temporary)
                raise
        self.base_index = max(self.base_index, mark.index)
        return mark

    def set_base(self, mark: SnapshotMark) -> None:
        """Record that the log and the store are now based on this snapshot."""
        self.base_index = mark.index

    def _write(
        self, path: Path, index: int, term: int, configuration: Configuration, chunks: Iterable[bytes]
    ) -> SnapshotMark:
        sha = hashlib.sha256()
        size = synced = 0
        file = self.files.create(path, 0)
        try:
            for chunk in chunks:
                file.write_at(chunk, size)
                sha.update(chunk)
                size += len(chunk)
                if size - synced >= UNSYNCED_BYTES_MAX:
                    file.sync()
                    synced = size
            mark = SnapshotMark(index, term, configuration, size, sha.hexdigest())
            self._write_trailer(file, mark)
        finally:
            file.close()
        return mark

    def newest(self) -> SnapshotMark | None:
        """Return the newest snapshot's metadata; its data is not verified. Raises DamagedSnapshot or NewerFormat."""
        names = self._snapshot_names()
        return self._read_mark(self.path / names[-1]) if names else None

    def newest_intact(self) -> SnapshotMark | None:
        """Return the newest snapshot that is not damaged. Raises NewerFormat."""
        for name in reversed(self._snapshot_names()):
            with suppress(DamagedSnapshot):
                mark = self._read_mark(self.path / name)
                self.verify(mark)
                return mark
        return None

    def highest_index(self) -> int:
        """Return the index of the newest snapshot, even if it is damaged, or 0."""
        return max(map(_index_in_name, self._snapshot_names()), default=0)

    def verify(self, mark: SnapshotMark) -> None:
        """Read the whole snapshot. Raises DamagedSnapshot."""
        for _ in self.open_chunks(mark):
            continue

    def open_chunks(self, mark: SnapshotMark) -> Iterator[bytes]:
        """Yield a snapshot's bytes. They are unverified until the end, where a bad checksum raises DamagedSnapshot."""
        path = self._path(mark)
        with _ErrorGuard(self, "reading", path):
            file = self.files.open(path)
        try:
            sha = hashlib.sha256()
            offset = 0
            while offset < mark.size_bytes:
                chunk = file.read_at(offset, min(READ_BYTES, mark.size_bytes - offset))
                if not chunk:
                    raise DamagedSnapshot(path, offset, f"it is truncated, expected {mark.size_bytes} bytes")
                sha.update(chunk)
                offset += len(chunk)
                yield chunk
            if sha.hexdigest() != mark.checksum:
                raise DamagedSnapshot(path, 0, "SHA-256 mismatch")
        finally:
            file.close()

    def read(self, mark: SnapshotMark, offset: int, length: int) -> bytes | None:
        """Read a chunk to send, or return None if the snapshot was deleted. Raises DiskFailure or DiskRefuses."""
        with _ErrorGuard(self, "reading", self.path):
            try:
                file = self.files.open(self._path(mark))
            except FileNotFoundError:
                return None
            try:
                data = file.read_at(offset, max(0, min(length, mark.size_bytes - offset)))
            finally:
                file.close()
        self._sending.record_read(mark, offset + len(data))
        return data

    def discard_older(self) -> None:
        """Unlink the snapshots and partial snapshots that precede `base_index`, unless they are being transferred.

        Newer ones may still be installed, so they stay. Raises DiskFailure or DiskRefuses; after a refusal, the next
        call deletes the files.
        """
        arriving = self._partial.path.name if self._partial is not None else ""
        with _ErrorGuard(self, "deletion", self.path):
            parts = [name for name in self.files.names(self.path) if _PART.fullmatch(name) and name != arriving]
            older = [name for name in self._snapshot_names() if _index_in_name(name) < self.base_index]
            obsolete = [name for name in older if _index_in_name(name) not in self._sending]
            obsolete += [name for name in parts if _index_in_name(name) <= self.base_index]
            if obsolete:
                self.discarded.unlink_all(self.path, obsolete)

    # ---- receiving from the leader

    def receive(self, mark: SnapshotMark, offset: int, data: bytes) -> tuple[ChunkOutcome, int]:
        """Store a chunk of a leader's snapshot. Return the outcome and the offset of the next chunk needed.

        A chunk at any other offset is ignored. Chunks are synced only occasionally; if a power loss corrupts them, the
        final checksum fails, the file is deleted and the outcome is DAMAGED. Raises DiskFailure or DiskRefuses; the
        next call then rereads the partial file.
        """
        with _ErrorGuard(self, "writing", self.path):
            if self._is_stored(mark):
                return ChunkOutcome.COMPLETE, mark.size_bytes
            try:
                return self._receive(mark, offset, data)
            except OSError:
                self.close()
                raise

    def _receive(self, mark: SnapshotMark, offset: int, data: bytes) -> tuple[ChunkOutcome, int]:
        partial = self._open_partial(mark)
        if offset == partial.size and data and partial.size + len(data) <= mark.size_bytes:
            partial.file.write_at(data, offset)
            partial.sha.update(data)
            partial.size += len(data)
            if partial.size - partial.synced >= UNSYNCED_BYTES_MAX:
                partial.file.sync()
                partial.synced = partial.size
        if partial.size < mark.size_bytes:
            return ChunkOutcome.STORED, partial.size
        self._partial = None
        try:
            if partial.sha.hexdigest() != mark.checksum:
                self.files.unlink(partial.path)
                return ChunkOutcome.DAMAGED, 0
            self._write_trailer(partial.file, mark)
        finally:
            partial.file.close()
        self._rename_into_place(partial.path, mark)
        return ChunkOutcome.COMPLETE, mark.size_bytes

    def _is_stored(self, mark: SnapshotMark) -> bool:
        """Whether this exact snapshot is stored. Two leaders' snapshots of the same index may differ."""
        path = self._path(mark)
        try:
            return path.name in self._snapshot_names() and self._read_mark(path) == mark
        except DamagedSnapshot, NewerFormat:
            return False

    def close(self) -> None:
        """Close the partly received snapshot, if any. Its transfer can be resumed."""
        if self._partial is not None:
            self._partial.file.close()
            self._partial = None

    def _open_partial(self, mark: SnapshotMark) -> PartialSnapshot:
        """Start or resume receiving this snapshot, and delete any other partial ones."""
        if self._partial is not None and self._partial.mark == mark:
            return self._partial
        self.close()
        path = self.path / f"{mark.index:016d}-{mark.term}-{mark.checksum}.part"
        names = [name for name in self.files.names(self.path) if _PART.fullmatch(name)]
        for name in names:
            if name != path.name:
                self.files.unlink(self.path / name)
        is_resumed = path.name in names
        file = self.files.open(path) if is_resumed else self.files.create(path, 0)
        sha = hashlib.sha256()
        try:
            if is_resumed:
                file.drop_cache()
            size = min(self.files.size(path), mark.size_bytes) if is_resumed else 0
            for start in range(0, size, READ_BYTES):
                sha.update(file.read_at(start, min(READ_BYTES, size - start)))
        except OSError:
            file.close()
            raise
        self._partial = PartialSnapshot(mark, path, file, size, sha, synced=size)
        return self._partial

    # ---- the file format

    def _write_trailer(self, file: File, mark: SnapshotMark) -> None:
        trailer = msgspec.msgpack.encode(
            [mark.index, mark.term, encode_configuration(mark.configuration), mark.size_bytes, mark.checksum]
        )
        file.write_at(trailer + _END.pack(len(trailer), crc32(trailer), _MAGIC, SNAPSHOT_FORMAT), mark.size_bytes)
        file.sync()

    def _rename_into_place(self, temporary: Path, mark: SnapshotMark) -> None:
        self.files.rename(temporary, self._path(mark))
        self.files.sync_directory(self.path)

    def _path(self, mark: SnapshotMark) -> Path:
        return self.path / f"{mark.index:016d}-{mark.term}.snap"

    def _snapshot_names(self) -> list[str]:
        """Return the snapshots' file names, oldest first."""
        return sorted((name for name in self.files.names(self.path) if _NAME.fullmatch(name)), key=_index_in_name)

    def _read_mark(self, path: Path) -> SnapshotMark:
        size = self.files.size(path)
        file = self.files.open(path)
        try:
            end = file.read_at(max(0, size - _END.size), _END.size)
            if len(end) < _END.size:
                raise DamagedSnapshot(path, 0, f"it has {size} bytes and no trailer")
            length, checksum, magic, version = _END.unpack(end)
            if magic == _MAGIC and version > SNAPSHOT_FORMAT:
                raise NewerFormat(path, "snapshot", version, SNAPSHOT_FORMAT)
            start = size - _END.size - length
            if magic != _MAGIC or length > TRAILER_BYTES_MAX or start < 0:
                raise DamagedSnapshot(path, size - _END.size, "it does not end with a trailer")
            trailer = file.read_at(start, length)
        finally:
            file.close()
        if crc32(trailer) != checksum:
            raise DamagedSnapshot(path, start, "trailer checksum mismatch")
        try:
            index, term, configuration, size_bytes, sha = msgspec.msgpack.decode(trailer)
            mark = SnapshotMark(index, term, decode_configuration(configuration), size_bytes, sha)
        except (ValueError, InvalidConfiguration) as error:
            raise DamagedSnapshot(path, start, f"its trailer cannot be read: {error}") from None
        if size_bytes != start or self._path(mark) != path:
            raise DamagedSnapshot(
                path, start, f"its trailer describes a different snapshot (index {index}, {size_bytes} bytes)"
            )
        return mark


def _index_in_name(name: str) -> int:
    return int(name.split("-", 1)[0])


class _ErrorGuard:
    """Converts an OSError into DiskRefuses or DiskFailure. After a DiskFailure, entering it raises that again."""

    def __init__(self, owner: SnapshotFiles, operation: str, path: Path) -> None:
        self._owner = owner
        self._operation = operation
        self._path = path

    def __enter__(self) -> None:
        if self._owner.failure is not None:
            raise self._owner.failure

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        if isinstance(error, OSError):
            wrapped = wrap_os_error(self._operation, self._path, error)
            if isinstance(wrapped, DiskFailure):
                self._owner.failure = wrapped
            raise wrapped from error
