"""Detects whether a cluster's directory was moved or copied.

`cluster.json` remembers where it lay when the cluster was last started. Who looks from another place has moved, unless a
directory of the same cluster is still there: then this one is a copy, and whatever it says (addresses, certificates, the
host of a copy made while the cluster ran) leads to the original. No command acts by it; `up` makes a cluster of its own of
it (`restore.read_copy`).

Only an original that is still there makes a copy. Whatever else looks strange, such as another file number of `host.lock`, comes
from moves to other disks, restored backups and deleted locks as well: that is the cluster itself, and keeps its acknowledged writes.

What was released before wrote no such place. Then the note that each `up` leaves in the user's state directory tells it,
and the host that `host.json` names, if it lives. With neither, a directory is believed to have been moved.
"""

from __future__ import annotations

import os
import pwd
import stat
from collections.abc import Iterator
from pathlib import Path

from swarmtui.datadir.host_info import is_same, read_info, served_directory
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.manifest_file import UnreadableCluster, read_manifest
from swarmtui.objects.manifest import Manifest


def original_of(directory: Path, manifest: Manifest, noted: Path | None = None) -> Path | None:
    """The `.swarmtui/` that this one was copied from; None if it is the cluster's own, moved or not. `noted` is where the
    cluster was when `up` last left a note of it."""
    if not Layout(directory).nodes.is_dir():
        return None  # a task's way to the cluster, which holds no nodes
    is_at_home = bool(manifest.home) and is_same(Path(manifest.home), directory)
    for other in _last_directories(manifest, noted):
        if not is_same(directory, other) and _is_claimed(other, manifest.id, is_at_home):
            return other
    info = read_info(Layout(directory))
    served = served_directory(info) if info is not None else None
    if served is not None and not is_same(directory, served) and _is_claimed(served, manifest.id, is_at_home=False):
        return served
    return None


def is_ours_alone(directory: Path) -> bool:
    """No other user may write here, and so give orders as us."""
    found = directory.stat()
    return found.st_uid == os.getuid() and not found.st_mode & (stat.S_IWGRP | stat.S_IWOTH)


def user_name(uid: int) -> str:
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return f"user {uid}"


def _last_directories(manifest: Manifest, noted: Path | None) -> Iterator[Path]:
    """Where the cluster may have been started last."""
    if noted is not None:
        yield noted
    if manifest.home:
        yield Path(manifest.home)


def _is_claimed(other: Path, cluster_id: str, is_at_home: bool) -> bool:
    """This cluster is there, and not as a copy of the directory that asks, which may be at home itself."""
    try:
        if not Layout(other).nodes.is_dir():
            return False
        theirs = read_manifest(other)
    except PermissionError:
        return True  # another user's: a directory that was only moved here keeps its data, as a new cluster
    except UnreadableCluster:
        return False
    is_copy = bool(theirs.home) and not is_same(Path(theirs.home), other)
    return theirs.id == cluster_id and not (is_at_home and is_copy)
