"""Decides which files `watch` may copy into a container or delete there, and packs them.

A *place* is a file's path in the container, as opposed to its path on this machine.
"""

import os
import posixpath
from collections.abc import Iterable
from contextlib import suppress
from pathlib import PurePosixPath
from typing import IO
lazy import tarfile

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
    """Return the container's mounts. Raises EngineRefused and EngineAway.

    The engine is asked, because the spec shows neither inherited mounts nor the options of volumes that already
    existed.
    """
    mounts = MountPoints([], [])
    for mount in (await engine.inspect(container))["Mounts"]:
        path = PurePosixPath(mount["Destination"])
        mounts.paths.append(path)
        volume = {}
        if mount["Type"] == MountType.VOLUME:
            volume = await engine.volume(mount["Name"]) or {}
        if mount["Type"] == MountType.BIND or volume_bind_source(volume.get("Driver", ""), volume.get("Options") or {}):
            mounts.binds.append(path)
    return mounts


async def files_to_sync(engine: Engine, container: str, files: SyncedFiles, mounts: MountPoints) -> SyncedFiles:
    """Return the files whose place is not protected, also after following the container's symbolic links.

    Raises EngineRefused and EngineAway.
    """
    if not mounts.binds:  # A copy cannot empty a mount, so the engine need not be asked about each directory.
        return {place: path for place, path in files.items() if not mounts.protects(PurePosixPath(place))}
    real_mounts = await _Links(engine, container, {}).resolve_mounts(mounts)
    links = _Links(engine, container, files)
    allowed_files = {}
    for place, path in files.items():
        real_place = await links.resolve_parent(place)
        if not real_mounts.protects(real_place):
            allowed_files[place] = path
    return allowed_files


async def paths_to_delete(engine: Engine, container: str, places: Iterable[str], mounts: MountPoints) -> list[str]:
    """Return which of the places to delete. Raises EngineRefused and EngineAway.

    A place is omitted if it lies inside another one that is deleted, or if it is protected once the container's
    symbolic links are followed.
    """
    links = _Links(engine, container, {})
    real_mounts = await links.resolve_mounts(mounts)
    outermost: set[PurePosixPath] = set()
    for path in sorted(map(PurePosixPath, places)):
        if outermost.isdisjoint(path.parents) and not real_mounts.protects(await links.resolve_parent(str(path))):
            outermost.add(path)
    return sorted(map(str, outermost))


class _Links:
    """Follows a container's symbolic links, including those among the `arriving` files, which are yet to be copied."""

    def __init__(self, engine: Engine, container: str, arriving: SyncedFiles) -> None:
        self._engine = engine
        self._container = container
        self._arriving = arriving
        self._resolved = {PurePosixPath("/"): PurePosixPath("/")}

    async def resolve_mounts(self, mounts: MountPoints) -> MountPoints:
        paths = [await self._resolve(path) for path in mounts.paths]
        binds = [await self._resolve(path) for path in mounts.binds]
        return MountPoints(paths, binds)

    async def resolve_parent(self, place: str) -> PurePosixPath:
        """Resolve the links above `place`. A link at the place itself is not followed: it is replaced or deleted."""
        path = PurePosixPath(place)
        return await self._resolve(path.parent) / path.name

    async def _resolve(self, path: PurePosixPath) -> PurePosixPath:
        if path not in self._resolved:
            parent = await self._resolve(path.parent)
            self._resolved[path] = parent / path.name  # ends a cycle of links
            if target := await self._target(path, parent / path.name):
                self._resolved[path] = await self._resolve(PurePosixPath(posixpath.normpath(parent / target)))
        return self._resolved[path]

    async def _target(self, place: PurePosixPath, real: PurePosixPath) -> str:
        """Return the target of the link that is arriving at `place` or already is at `real`, or "" if there is none."""
        with suppress(KeyError, OSError):
            return os.readlink(self._arriving[str(place)])
        try:
            return await self._engine.link_target(self._container, str(real))
        except EngineRefused:  # The path does not exist, or leads through a file.
            return ""


def pack_tar(files: SyncedFiles, archive: IO[bytes]) -> list[str]:
    """Write the files to a tar archive. Return the container paths of the missing files. Raises OSError."""
    missing_places = []
    links = tuple(f"{path}/" for path in files.values() if os.path.islink(path))
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for place, path in sorted(files.items()):
            if path.startswith(links):
                continue  # A parent directory has since been replaced by a symbolic link.
            try:
                tar.add(path, place, recursive=False, filter=lambda entry: None if entry.isdir() else entry)
            except FileNotFoundError, NotADirectoryError:
                missing_places.append(place)
    archive.seek(0)
    return missing_places
