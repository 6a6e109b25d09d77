"""Records which files a container has mounted, so that `up` can tell that one has been replaced or edited.

A bind mount follows the file, and not its name. Git and many editors replace a file by renaming another over it, after
which the container keeps the old one. Other editors write in place, and the program may not read the file again.
The record is in the task's directory.
"""

import hmac
import os
import stat
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path

import attrs

from swarmtui.datadir.markers.marker import record_marker

FILE_NAME = "mounted.json"
DIGEST_BYTES_MAX = 1024 * 1024  # a larger file would delay the start


@attrs.frozen
class Source:
    inode: int
    is_directory: bool
    version: str = ""  # of a file; it changes with the content


@attrs.frozen
class MountedSources:
    by_path: Mapping[str, Source] = {}


def read_sources(paths: Iterable[str], task_id: str) -> MountedSources:
    """Return the files and directories that these paths name now. Others, such as sockets, are no code."""
    by_path = {}
    for path in paths:
        with suppress(OSError):
            status = os.stat(path)
            if stat.S_ISDIR(status.st_mode):
                by_path[path] = Source(status.st_ino, is_directory=True)
            elif stat.S_ISREG(status.st_mode):
                by_path[path] = Source(status.st_ino, is_directory=False, version=_version(path, status, task_id))
    return MountedSources(by_path)


def _version(path: str, status: os.stat_result, task_id: str) -> str:
    """Prefer a digest, so that saving a file without a change is no edit. It is keyed, because files hold passwords."""
    if not status.st_size:  # so are the files of /proc, of which some block their reader
        return "empty"
    if status.st_size <= DIGEST_BYTES_MAX:
        with suppress(OSError):  # perhaps only the container's user may read it
            return hmac.digest(task_id.encode(), Path(path).read_bytes(), "sha256").hex()
    return f"{status.st_size} bytes at {status.st_mtime_ns}"


def write_mounted(task_directory: Path, sources: MountedSources) -> None:
    """Write the record even if it is empty, so that an earlier task's is not taken for the latest."""
    with suppress(OSError):  # a full disk must not keep the task from starting
        record_marker(task_directory / FILE_NAME, MountedSources).write(sources, durable=False)


def read_mounted(task_directory: Path) -> MountedSources | None:
    return record_marker(task_directory / FILE_NAME, MountedSources).read()
