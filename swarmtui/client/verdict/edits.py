"""Finds the newest edit of the files that tasks can see. Until a reloader has seen it, the old code still runs."""

import os
import stat
import time
from collections.abc import Collection, Iterable
from contextlib import suppress
from pathlib import Path

from swarmtui.datadir.layout import DIRECTORY_NAME
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.records import Task
from swarmtui.objects.states import MountType

_NOT_CODE = (DIRECTORY_NAME, ".git")  # swarmtui and Git write to these by themselves


def visible_paths(tasks: Iterable[Task], directory: Path, manifest: Manifest, *, is_watched: bool) -> set[str]:
    """Return where an edit can reach these tasks. `is_watched` says that `watch` applies the project's edits."""
    stored_paths = {"."} if is_watched else set()
    for task in tasks:
        container = task.spec.container_spec
        if task.spec.is_container:
            stored_paths.update(mount.source for mount in container.mounts if mount.type is MountType.BIND)
        else:
            stored_paths.update((".", container.dir))
    project = directory / manifest.base_directory
    return {os.path.normpath(project / os.path.expanduser(path)) for path in stored_paths}


def seconds_since_edit(paths: Collection[str], limit_s: float) -> float:
    """Return how long ago anything at or below these paths has changed. Return 0 if that takes over `limit_s` to tell.

    This reads the time of the inode, which also shows a file that was moved here with an old date. A deleted file
    changes its directory. Blocks.
    """
    deadline = time.monotonic() + limit_s
    newest = 0.0
    pending = list(paths)
    entered: set[tuple[int, int]] = set()  # links may lead in a circle
    while pending:
        if time.monotonic() >= deadline:
            return 0.0
        path = pending.pop()
        with suppress(OSError):  # it is gone, or no reloader can read it either
            status = os.stat(path)
            newest = max(newest, status.st_ctime)
            identity = (status.st_dev, status.st_ino)
            if stat.S_ISDIR(status.st_mode) and identity not in entered:
                entered.add(identity)
                pending += [f"{path}/{name}" for name in os.listdir(path) if name not in _NOT_CODE]
    return max(0.0, time.time() - newest)
