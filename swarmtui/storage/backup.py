"""Reads and writes backup files: a cluster's identity and its state at one index, under one checksum.

    magic "SWARMBAK" | format u16 | zeros u16 | header length u32
    header (`Head`, encoded by `objects.encoding.codec`)
    chunks of the state, each `length u32 | bytes`, ended by a length of 0
    SHA-256 of all the above

The state is an opaque snapshot (`store.snapshot`). It is sealed as the log is, except in format 1. The file is written
under a temporary name, synced and renamed, and only its owner can read it. It is verified in full before it is used.
"""

import contextlib
import hashlib
import os
import struct
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import BinaryIO

import attrs

from swarmtui.objects.encoding.codec import MalformedObject, decode, encode
from swarmtui.objects.manifest import Manifest
from swarmtui.storage.errors import StorageError
from swarmtui.storage.files import REAL
from swarmtui.util import file_status

BACKUP_FORMAT = 2
OLDEST_FORMAT = 1
HEAD_BYTES_MAX = 1024 * 1024
CHUNK_BYTES_MAX = 8 * 1024 * 1024
PRIVATE_FILE = 0o600
READ_BYTES = 1024 * 1024

_MAGIC = b"SWARMBAK"
_START = struct.Struct(">8sHHI")
_LENGTH = struct.Struct(">I")
_DIGEST_BYTES = hashlib.sha256().digest_size


class BackupRefused(StorageError):
    """A backup file cannot be written or used."""

    def __init__(self, path: Path, reason: str) -> None:
        super().__init__(f"{path} {reason}")


class BackupExists(BackupRefused):
    """The file exists and may not be replaced."""

    def __init__(self, path: Path) -> None:
        super().__init__(path, "already exists; choose another name, or replace it with --force")


@attrs.frozen(kw_only=True)
class Head:
    """A backup's header. `manifest` has the cluster's nodes and settings, so that restoring needs no cluster file."""

    cluster: str  # the cluster's ID
    index: int
    term: int
    taken_at: float  # seconds since the epoch
    saved_by: str  # the manager that provided the state
    manifest: Manifest
    stale: bool = False  # not confirmed by a quorum, so acknowledged writes may be missing
    secrets_key: bytes = attrs.field(default=b"", repr=False)  # included only on request
    # The same key, encrypted with each user's key of that name, as in `.swarmtui/keys/`
    locked_keys: Mapping[str, bytes] = attrs.field(factory=dict, repr=False)


@attrs.frozen
class Saved:
    """The header and size of a finished backup."""

    head: Head
    size_bytes: int


class BackupWriter:
    """Writes one backup: `put` each chunk, then `finish`. Always call `close`, which deletes an unfinished file.

    Errors are raised as BackupRefused.
    """

    def __init__(self, path: Path, head: Head, *, replace: bool = False) -> None:
        with _wrap_write_errors(path):
            exists = file_status.exists(path)
            is_file = file_status.is_file(path)
        if exists and not is_file:  # the final rename must not replace a special file, such as a device
            raise BackupRefused(path, "is not a regular file; choose another name")
        if os.path.lexists(path) and not replace:
            raise BackupExists(path)
        self._path = path
        self._head = head
        self._target = Path(os.path.realpath(path))  # the final rename must not replace a symbolic link
        self._temporary = self._target.with_name(f".{self._target.name}.{os.getpid()}.new")
        self._sha = hashlib.sha256()
        self._size = 0
        with _wrap_write_errors(path):
            flags = os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC
            self._file = os.fdopen(os.open(self._temporary, flags, PRIVATE_FILE), "wb")
            encoded = encode(head)
            self._add(_START.pack(_MAGIC, BACKUP_FORMAT, 0, len(encoded)) + encoded)

    def _add(self, data: bytes) -> None:
        self._file.write(data)
        self._sha.update(data)
        self._size += len(data)

    def put(self, chunk: bytes) -> None:
        if chunk:  # an empty chunk would mark the end
            with _wrap_write_errors(self._path):
                self._add(_LENGTH.pack(len(chunk)) + chunk)

    def finish(self) -> Saved:
        """Write the checksum, sync the file and rename it into place."""
        with _wrap_write_errors(self._path):
            self._add(_LENGTH.pack(0))
            self._file.write(self._sha.digest())
            self._file.flush()
            os.fsync(self._file.fileno())
            os.replace(self._temporary, self._target)
            REAL.sync_directory(self._target.parent)
        return Saved(self._head, self._size + _DIGEST_BYTES)

    def close(self) -> None:
        with contextlib.suppress(OSError):
            self._file.close()
        with contextlib.suppress(OSError):
            self._temporary.unlink(missing_ok=True)


@contextlib.contextmanager
def _wrap_write_errors(path: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise BackupRefused(path, f"cannot be written: {error.strerror or error}") from None


def check_backup(path: Path) -> Head:
    """Verify a backup's checksum and return its header. Raises BackupRefused."""
    with _open_for_reading(path) as (file, size):
        head = _read_header(path, file)  # read before the checksum, so that a newer format is not called damaged
        file.seek(0)
        sha = hashlib.sha256()
        remaining = size - _DIGEST_BYTES
        while remaining > 0:
            data = file.read(min(READ_BYTES, remaining))
            if not data:
                break
            sha.update(data)
            remaining -= len(data)
        if sha.digest() != file.read():
            raise BackupRefused(path, "is truncated or damaged: checksum mismatch")
        return head


def read_state(path: Path) -> Iterator[bytes]:
    """Yield the chunks of a backup that `check_backup` has verified. Raises BackupRefused."""
    with _open_for_reading(path) as (file, size):
        _read_header(path, file)
        while True:
            (length,) = _LENGTH.unpack(_read_exactly(path, file, _LENGTH.size))
            if length == 0:
                break
            if length > CHUNK_BYTES_MAX:
                raise BackupRefused(path, f"contains a chunk of {length} bytes, the limit is {CHUNK_BYTES_MAX}")
            yield _read_exactly(path, file, length)
        if file.tell() != size - _DIGEST_BYTES:
            raise BackupRefused(path, "has unexpected trailing data")


@contextlib.contextmanager
def _open_for_reading(path: Path) -> Iterator[tuple[BinaryIO, int]]:
    """Open a backup, and provide the file and its size. An OSError becomes BackupRefused."""
    try:
        with path.open("rb") as file:
            yield file, os.fstat(file.fileno()).st_size
    except OSError as error:
        raise BackupRefused(path, f"cannot be read: {error.strerror or error}") from None


def _read_header(path: Path, file: BinaryIO) -> Head:
    start = file.read(_START.size)
    if len(start) < _START.size or not start.startswith(_MAGIC):
        raise BackupRefused(path, "is not a cluster backup; create one with swarmtui raft snapshot save FILE")
    _, version, _, length = _START.unpack(start)
    if version > BACKUP_FORMAT:
        raise BackupRefused(
            path, f"has backup format {version}, this version reads {BACKUP_FORMAT}: use a newer swarmtui"
        )
    if version < OLDEST_FORMAT or length > HEAD_BYTES_MAX:
        raise BackupRefused(path, "is damaged: invalid header")
    try:
        return decode(_read_exactly(path, file, length), Head)
    except MalformedObject:
        raise BackupRefused(path, "is damaged: its header cannot be read") from None


def _read_exactly(path: Path, file: BinaryIO, length: int) -> bytes:
    data = file.read(length)
    if len(data) < length:
        raise BackupRefused(path, "is truncated")
    return data
