"""File helpers: creates private files, syncs directory trees, and reads files that may be missing."""

import fcntl
import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from swarmtui.storage.files import REAL

PRIVATE_FILE = 0o600
PRIVATE_DIRECTORY = 0o700
LAST_LINE_MAX = 2000  # characters; enough for an error that names a file and ends with advice


def create_private_file(path: Path, data: bytes) -> None:
    """Create and sync a file that only its owner can read. Fails if the file exists."""
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, PRIVATE_FILE)
    with os.fdopen(descriptor, "wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())


def make_private(directory: Path) -> None:
    """Take away all access for other users, which a tool such as `git stash --all` gives them. Raises OSError."""
    if (mode := stat.S_IMODE(directory.stat().st_mode)) & ~PRIVATE_DIRECTORY:
        directory.chmod(mode & PRIVATE_DIRECTORY)


def sync_directories(root: Path) -> None:
    """Sync this directory and all directories below it, deepest first."""
    for path, _, _ in os.walk(root, topdown=False):
        REAL.sync_directory(Path(path))


def last_line(path: Path) -> str:
    """Return a file's last non-blank line, shortened, or "" if there is none."""
    try:
        with path.open("rb") as file:
            file.seek(0, os.SEEK_END)
            file.seek(max(0, file.tell() - 8192))
            lines = file.read().decode(errors="replace").splitlines()
    except OSError:
        return ""
    last = next((line.strip() for line in reversed(lines) if line.strip()), "")
    return last if len(last) <= LAST_LINE_MAX else last[: LAST_LINE_MAX - 1] + "…"


def read_text_or_empty(file: Path) -> str:
    try:
        return file.read_text(encoding="utf-8")
    except OSError, ValueError:
        return ""


def is_writable_only_by_us(directory: Path) -> bool:
    """Whether this user owns the directory and no other user can write to it."""
    status = directory.stat()
    return status.st_uid == os.getuid() and not status.st_mode & (stat.S_IWGRP | stat.S_IWOTH)


@contextmanager
def lock_directory(directory: Path) -> Iterator[None]:
    """Lock the directory, after waiting for any other holder. Raises OSError."""
    descriptor = os.open(directory, os.O_RDONLY | os.O_CLOEXEC)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)
