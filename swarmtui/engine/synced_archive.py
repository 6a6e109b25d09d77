"""Packs the files that `watch` copies into a container."""

from __future__ import annotations

import os
from pathlib import PurePosixPath
from typing import IO

from msgspec import Struct

from swarmtui.datadir.markers.synced_files import SyncedFiles
from swarmtui.engine.api import Engine
from swarmtui.objects.project_paths import volume_bind_source
from swarmtui.objects.states import MountType


class MountPoints(Struct, frozen=True):
    """The paths of a container's mounts. `binds` are those among them that show files of the host."""

    paths: list[PurePosixPath]
    binds: list[PurePosixPath]


async def read_mount_points(engine: Engine, container: str) -> MountPoints:
    """Ask the engine, since a spec lacks inherited mounts and the options of existing volumes.

    Raises EngineRefused and EngineAway.
    """
    found = MountPoints([], [])
    for mount in (await engine.inspect(container))["Mounts"]:
        path = PurePosixPath(mount["Destination"])
        found.paths.append(path)
        volume = (await engine.volume(mount["Name"]) if mount["Type"] == MountType.VOLUME else None) or {}
        if mount["Type"] == MountType.BIND or volume_bind_source(volume.get("Driver", ""), volume.get("Options") or {}):
            found.binds.append(path)
    return found


def files_to_sync(files: SyncedFiles, mounts: MountPoints) -> SyncedFiles:
    """Return the files that may be copied or deleted.

    Writing inside a bind would change the host's files, and deleting a path with a mount at or below it would empty
    that mount.
    """
    holders = {holder for path in mounts.paths for holder in (path, *path.parents)}
    return {
        place: path
        for place, path in files.items()
        if (inside := PurePosixPath(place)) not in holders and not any(map(inside.is_relative_to, mounts.binds))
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
