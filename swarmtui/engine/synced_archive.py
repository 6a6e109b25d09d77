"""Decides which files `watch` may copy into a container or delete there, and packs them."""

from __future__ import annotations

import os
import posixpath
from collections.abc import Iterable
from pathlib import PurePosixPath
from typing import IO

from msgspec import Struct

from swarmtui.datadir.markers.synced_files import SyncedFiles
from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.objects.project_paths import volume_bind_source
from swarmtui.objects.states import MountType


class MountPoints(Struct, frozen=True):
    """The paths of a container's mounts. `binds` are those among them that show files of the host."""

    paths: list[PurePosixPath]
    binds: list[PurePosixPath]

    def protects(self, path: PurePosixPath) -> bool:
        """Whether the path must be left alone.

        Writing inside a bind would change the host's files, and deleting a path with a mount at or below it would
        empty that mount.
        """
        return any(map(path.is_relative_to, self.binds)) or any(mount.is_relative_to(path) for mount in self.paths)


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
    return {place: path for place, path in files.items() if not mounts.protects(PurePosixPath(place))}


async def paths_to_delete(engine: Engine, container: str, places: Iterable[str], mounts: MountPoints) -> list[str]:
    """Return the outermost places, without those that a symbolic link in the container leads to a protected path.

    Raises EngineRefused and EngineAway.
    """
    resolved = {PurePosixPath("/"): PurePosixPath("/")}

    async def resolve(path: PurePosixPath) -> PurePosixPath:
        if path not in resolved:
            parent = await resolve(path.parent)
            try:
                target = await engine.link_target(container, str(parent / path.name))
            except EngineRefused:  # The path does not exist, or leads through a file.
                target = ""
            resolved[path] = PurePosixPath(posixpath.normpath(parent / (target or path.name)))
        return resolved[path]

    real = MountPoints([await resolve(path) for path in mounts.paths], [await resolve(path) for path in mounts.binds])
    found: set[PurePosixPath] = set()
    for path in sorted(map(PurePosixPath, places)):
        if found.isdisjoint(path.parents) and not real.protects(await resolve(path.parent) / path.name):
            found.add(path)
    return sorted(map(str, found))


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
