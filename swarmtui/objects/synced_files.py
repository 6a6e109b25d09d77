"""Tracks the files that `watch` copied into a service's containers, so that a replacement gets them too.

The list is `synced/SERVICE.json` in the cluster's directory. It is valid for one image, and until `down`.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Mapping
from pathlib import Path, PurePosixPath
from typing import IO

from swarmtui.objects.specs import Mount
from swarmtui.objects.states import MountType

SYNCED_NAME = "synced"

SyncedFiles = Mapping[str, str]
"""Host file paths, keyed by their path in the container."""


def load_sync_list(directory: Path, service: str, image_id: str) -> SyncedFiles:
    try:
        return dict(json.loads(_synced_list_path(directory, service).read_bytes())[_digest(image_id)])
    except (OSError, ValueError, KeyError, TypeError):
        return {}


def save_sync_list(directory: Path, service: str, image_id: str, files: SyncedFiles) -> None:
    """Save the service's list of synced files. Raises OSError."""
    file = _synced_list_path(directory, service)
    file.parent.mkdir(exist_ok=True)
    temporary = file.with_suffix(".tmp")
    temporary.write_text(json.dumps({_digest(image_id): files}), encoding="utf-8")
    temporary.replace(file)


def _synced_list_path(directory: Path, service: str) -> Path:
    return directory / SYNCED_NAME / f"{service}.json"


def _digest(image_id: str) -> str:
    return image_id.removeprefix("sha256:")  # The podman command omits this prefix.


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
