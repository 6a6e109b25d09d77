"""The file operations that storage uses, as an interface that tests and the simulator can replace.

`REAL` is the real disk. A file's contents are durable only after `sync` or `write_durably_at`, and its name only after
`sync_directory`. All errors are OSErrors.
"""

import contextlib
import errno
import os
from collections.abc import Callable
from pathlib import Path
from typing import Protocol

from swarmtui.platforms import files as system


class File(Protocol):
    """An open file."""

    def write_at(self, data: bytes, offset: int) -> None: ...

    def write_durably_at(self, data: bytes, offset: int) -> None:
        """Write and sync these bytes. Earlier writes may remain unsynced."""
        ...

    def read_at(self, offset: int, length: int) -> bytes:
        """Read `length` bytes, or fewer at the end of the file."""
        ...

    def drop_cache(self) -> None:
        """Drop the file's cached pages, so that later reads return what is really on disk.

        After a failed sync the kernel marks the unwritten pages clean and keeps serving them (Rebello et al., USENIX
        ATC 2020).
        """
        ...

    def truncate(self, size: int) -> None:
        """Cut the file to `size` bytes. This is never synced, so use it only on unlinked files."""
        ...

    def sync(self) -> None: ...

    def close(self) -> None: ...


class FileOps(Protocol):
    def make_directory(self, path: Path) -> None:
        """Create a directory and its parents, unless it exists."""
        ...

    def names(self, directory: Path) -> list[str]: ...

    def size(self, path: Path) -> int: ...

    def create(self, path: Path, size: int) -> File:
        """Create a file of `size` zero bytes, replacing any file at this path."""
        ...

    def open(self, path: Path) -> File: ...

    def rename(self, old: Path, new: Path) -> None: ...

    def unlink(self, path: Path) -> None: ...

    def sync_directory(self, directory: Path) -> None: ...

    def free_bytes(self, directory: Path) -> int:
        """Return the space that is available to this user."""
        ...

    def is_writable(self, directory: Path) -> bool:
        """Whether this user may create and delete files in the directory."""
        ...


SPARE_DESCRIPTORS = 2  # one for a file and one for its directory
_spare: list[int] = []  # the reserved descriptors


def _open(path: Path, flags: int) -> int:
    """Open a file. If descriptors have run out, use a reserved one so that the log keeps working."""
    try:
        return _open_and_reserve_descriptors(path, flags)
    except OSError as error:
        if error.errno != errno.EMFILE or not _spare:
            raise
    with contextlib.suppress(IndexError):  # another thread may have taken the last reserved descriptor
        os.close(_spare.pop())
    return _open_and_reserve_descriptors(path, flags)


def _open_and_reserve_descriptors(path: Path, flags: int) -> int:
    """Open a file, then refill the reserve of descriptors as far as possible."""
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

    def drop_cache(self) -> None:
        self.sync()  # only clean pages can be dropped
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
        statistics = os.statvfs(directory)
        return statistics.f_bavail * statistics.f_frsize

    def is_writable(self, directory: Path) -> bool:
        return os.access(directory, os.W_OK | os.X_OK)


REAL: FileOps = RealFiles()


def replace_file(
    path: Path,
    data: bytes,
    files: FileOps = REAL,
    *,
    durable: bool = True,
    set_access: Callable[[Path], None] = lambda new: None,
    suffix: str = ".tmp",
) -> None:
    """Replace a small file atomically. Only its owner can read it, unless `set_access` changes the new file.

    Without `durable`, a power loss may leave the old content or none. The data is first written to `path` plus
    `suffix`, so writers that may run at the same time need different suffixes.
    """
    temporary = path.with_name(path.name + suffix)
    file = files.create(temporary, 0)
    try:
        file.write_at(data, 0)
        if durable:
            file.sync()
    finally:
        file.close()
    set_access(temporary)
    files.rename(temporary, path)
    if durable:
        files.sync_directory(path.parent)
