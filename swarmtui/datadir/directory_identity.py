"""Detects whether a cluster's directory was moved or copied.

`cluster.json` records the directory's path at the last start. A directory at another path is a copy if the same cluster
still exists at the recorded path, and was moved otherwise. A copy's addresses, certificates and `host.json` all lead to
the original, so commands refuse to use it, and `up` turns it into a separate cluster.

A directory counts as a copy only if the original still exists. Other signs, such as a new inode for `host.lock`, are
unreliable: moving between disks, restoring a backup or deleting the lock causes them too.

Older releases recorded no path. The path then comes from the record that `up` leaves in the user's state directory, or
from the running host in `host.json`. If neither exists, the directory counts as moved.
"""

from __future__ import annotations

import os
import pwd
import stat
from collections.abc import Iterator
from pathlib import Path

from swarmtui.datadir.host_info import is_same_directory, read_info, served_directory
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.manifest_file import UnreadableCluster, read_manifest
from swarmtui.objects.manifest import Manifest


def find_copy_source(directory: Path, manifest: Manifest, recorded_path: Path | None = None) -> Path | None:
    """Return the `.swarmtui/` that this one was copied from, if any. `recorded_path` is where `up` last saw it."""
    if not Layout(directory).nodes.is_dir():
        return None  # this is a task's credentials directory, not a cluster's directory
    is_unmoved = bool(manifest.home) and is_same_directory(Path(manifest.home), directory)
    for other in _previous_cluster_directories(manifest, recorded_path):
        if not is_same_directory(directory, other) and _holds_original_cluster(other, manifest.id, is_unmoved):
            return other
    info = read_info(Layout(directory))
    served = served_directory(info) if info is not None else None
    if (
        served is not None
        and not is_same_directory(directory, served)
        and _holds_original_cluster(served, manifest.id, is_ours_unmoved=False)
    ):
        return served
    return None


def is_writable_only_by_us(directory: Path) -> bool:
    """Whether this user owns the directory and no other user can write to it."""
    found = directory.stat()
    return found.st_uid == os.getuid() and not found.st_mode & (stat.S_IWGRP | stat.S_IWOTH)


def user_name(uid: int) -> str:
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return f"user {uid}"


def _previous_cluster_directories(manifest: Manifest, recorded_path: Path | None) -> Iterator[Path]:
    """Yield the directories in which the cluster may last have been started."""
    if recorded_path is not None:
        yield recorded_path
    if manifest.home:
        yield Path(manifest.home)


def _holds_original_cluster(other: Path, cluster_id: str, is_ours_unmoved: bool) -> bool:
    """Whether `other` holds this cluster and is not itself a copy of the directory being checked."""
    try:
        if not Layout(other).nodes.is_dir():
            return False
        theirs = read_manifest(other)
    except PermissionError:
        return True  # assume that our directory is the copy; that is safe, because a copy keeps its data
    except UnreadableCluster:
        return False
    is_copy = bool(theirs.home) and not is_same_directory(Path(theirs.home), other)
    return theirs.id == cluster_id and not (is_ours_unmoved and is_copy)
