"""The file operations that storage uses, as an interface that tests and the simulator can replace. `REAL` is the real disk;
`replace_file` replaces a small file atomically.

Nothing is durable until `sync` or `write_durably_at` (bytes of a file) or `sync_directory` (names in it) returns. Errors
are OSErrors.
"""

from __future__ import annotations

import contextlib
import errno
import os
from pathlib import Path
from typing import Protocol

from swarmtui.platforms import files as system


class File(Protocol):
    """An open file. Offsets and lengths in bytes."""

    def write_at(self, data: bytes, offset: int) -> None: ...

    def write_durably_at(self, data: bytes, offset: int) -> None:
        """These bytes are durable when it returns; of what was written before, that is not said."""
        ...

    def read_at(self, offset: int, length: int) -> bytes:
        """Up to `length` bytes; fewer at the end of the file."""
        ...

    def look_at_disk(self) -> None:
        """What is read from here on is what the disk holds. Else it is what programs wrote: of what a failed sync was about the
        kernel keeps its copy, calls it clean, and loses it with the power (Rebello et al., USENIX ATC 2020)."""
        ...

    def truncate(self, size: int) -> None:
        """It ends after `size` bytes: for what nobody can find any more, as this is never made durable."""
        ...

    def sync(self) -> None: ...

    def close(self) -> None: ...


class FileOps(Protocol):
    def make_directory(self, path: Path) -> None:
        """Makes it and what is missing above; nothing if it exists."""
        ...

    def names(self, directory: Path) -> list[str]: ...

    def size(self, path: Path) -> int: ...

    def create(self, path: Path, size: int) -> File:
        """A new file of `size` zero bytes, in place of any that has this name."""
        ...

    def open(self, path: Path) -> File: ...

    def rename(self, old: Path, new: Path) -> None: ...

    def unlink(self, path: Path) -> None: ...

    def sync_directory(self, directory: Path) -> None: ...

    def free_bytes(self, directory: Path) -> int:
        """What this user may still write there."""
        ...

    def may_change(self, directory: Path) -> bool:
        """Whether this user may make and delete files there."""
        ...


SPARE_DESCRIPTORS = 2  # a file, and the directory that its name is in
_spare: list[int] = []


def _open(path: Path, flags: int) -> int:
    """A descriptor. Some are kept in reserve for this: a leak of connections must not stop the log."""
    try:
        return _open_one(path, flags)
    except OSError as error:
        if error.errno != errno.EMFILE or not _spare:
            raise
    with contextlib.suppress(IndexError):  # another thread needed it as well
        os.close(_spare.pop())
    return _open_one(path, flags)


def _open_one(path: Path, flags: int) -> int:
    descriptor = os.open(path, flags | os.O_CLOEXEC, 0o600)
    with contextlib.suppress(OSError):
        while len(_spare) < SPARE_DESCRIPTORS:
            _spare.append(os.open(os.devnull, os.O_RDONLY | os.O_CLOEXEC))
    return descriptor


class RealFile:
    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor

    def write_at(self, data: bytes, offset: int) -> None:
        rest = memoryview(data)
        while rest:
            written = os.pwrite(self._descriptor, rest, offset)
            rest = rest[written:]
            offset += written

    def write_durably_at(self, data: bytes, offset: int) -> None:
        written = system.write_and_sync(self._descriptor, data, offset)
        if written < len(data):
            self.write_at(data[written:], offset + written)
            self.sync()

    def read_at(self, offset: int, length: int) -> bytes:
        return os.pread(self._descriptor, length, offset)

    def look_at_disk(self) -> None:
        self.sync()  # only what is clean can be let go
        system.drop_cache(self._descriptor)

    def truncate(self, size: int) -> None:
        os.ftruncate(self._descriptor, size)

    def sync(self) -> None:
        system.sync(self._descriptor)

    def close(self) -> None:
        os.close(self._descriptor)


class RealFiles:
    def make_directory(self, path: Path) -> None:
        path.mkdir(mode=0o700, parents=True, exist_ok=True)

    def names(self, directory: Path) -> list[str]:
        return sorted(os.listdir(directory))

    def size(self, path: Path) -> int:
        return path.stat().st_size

    def create(self, path: Path, size: int) -> RealFile:
        descriptor = _open(path, os.O_RDWR | os.O_CREAT | os.O_TRUNC)
        try:
            if size:
                system.allocate(descriptor, size)
        except BaseException:
            os.close(descriptor)
            raise
        return RealFile(descriptor)

    def open(self, path: Path) -> RealFile:
        return RealFile(_open(path, os.O_RDWR))

    def rename(self, old: Path, new: Path) -> None:
        os.replace(old, new)

    def unlink(self, path: Path) -> None:
        path.unlink(missing_ok=True)

    def sync_directory(self, directory: Path) -> None:
        descriptor = _open(directory, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)

    def free_bytes(self, directory: Path) -> int:
        room = os.statvfs(directory)
        return room.f_bavail * room.f_frsize

    def may_change(self, directory: Path) -> bool:
        return os.access(directory, os.W_OK | os.X_OK)


REAL: FileOps = RealFiles()


def replace_file(path: Path, data: bytes, files: FileOps = REAL, *, durable: bool = True) -> None:
    """The file has its old content or this, never half of one, whatever dies meanwhile; only its owner may read it.
    `durable`: this also survives a loss of power once it returns; without it, the old content, or none, may be found then."""
    beside = path.with_name(path.name + ".tmp")
    file = files.create(beside, 0)
    try:
        file.write_at(data, 0)
        if durable:
            file.sync()
    finally:
        file.close()
    files.rename(beside, path)
    if durable:
        files.sync_directory(path.parent)
