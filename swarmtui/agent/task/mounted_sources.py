"""Records which files a container has mounted, so that `up` can tell that one has been replaced.

A bind mount follows the file, and not its name. Git and many editors replace a file by renaming another over it, after
which the container keeps the old one. The record is in the task's directory.
"""

import os
import stat
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path

import attrs

from swarmtui.datadir.markers.marker import record_marker

FILE_NAME = "mounted.json"


@attrs.frozen
class Source:
    inode: int
    is_directory: bool


@attrs.frozen
class MountedSources:
    by_path: Mapping[str, Source] = {}


def read_sources(paths: Iterable[str]) -> MountedSources:
    """Return the files and directories that these paths name now. Others, such as sockets, are no code."""
    by_path = {}
    for path in paths:
        with suppress(OSError):
            status = os.stat(path)
            if stat.S_ISREG(status.st_mode) or stat.S_ISDIR(status.st_mode):
                by_path[path] = Source(status.st_ino, stat.S_ISDIR(status.st_mode))
    return MountedSources(by_path)


def write_mounted(task_directory: Path, sources: MountedSources) -> None:
    if sources.by_path:
        with suppress(OSError):  # a full disk must not keep the task from starting
            record_marker(task_directory / FILE_NAME, MountedSources).write(sources, durable=False)


def read_mounted(task_directory: Path) -> MountedSources | None:
    return record_marker(task_directory / FILE_NAME, MountedSources).read()
