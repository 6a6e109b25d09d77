"""Packs the files that `watch` copies into a container."""

from __future__ import annotations

import os
from collections.abc import Iterable
from pathlib import PurePosixPath
from typing import IO

from swarmtui.datadir.markers.synced_files import SyncedFiles
from swarmtui.objects.specs import Mount
from swarmtui.objects.states import MountType


def files_outside_binds(files: SyncedFiles, mounts: Iterable[Mount]) -> SyncedFiles:
    """Return the files that are outside all bind mounts. Writing inside a bind mount would change the host's files."""
    binds = [PurePosixPath(mount.target) for mount in mounts if mount.type is MountType.BIND]
    return {
        place: path
        for place, path in files.items()
        if not any(PurePosixPath(place).is_relative_to(bind) or bind.is_relative_to(place) for bind in binds)
    }


def pack_tar(files: SyncedFiles, archive: IO[bytes]) -> list[str]:
    """Write the files to a tar archive. Return the container paths of the missing files. Raises OSError."""
    import tarfile  # Import lazily, to keep the host process small.

    gone = []
    links = tuple(f"{path}/" for path in files.values() if os.path.islink(path))
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for place, path in sorted(files.items()):
            if path.startswith(links):
                continue  # A parent directory has since been replaced by a symbolic link.
            try:
                tar.add(path, place, recursive=False, filter=lambda entry: None if entry.isdir() else entry)
            except (FileNotFoundError, NotADirectoryError):
                gone.append(place)
    archive.seek(0)
    return gone
