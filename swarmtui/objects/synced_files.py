"""Tracks the files that `watch` copied into a service's containers, so that a replacement container gets them before it starts.

`watch` lists them in `synced/SERVICE.json` in the cluster's directory. The list holds for one image, and until `down`.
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

Places = Mapping[str, str]
"""By its path in a container, the file of this machine that belongs there."""


def read_synced(directory: Path, service: str, image_id: str) -> Places:
    try:
        return dict(json.loads(_list_of(directory, service).read_bytes())[_digest(image_id)])
    except (OSError, ValueError, KeyError, TypeError):
        return {}


def write_synced(directory: Path, service: str, image_id: str, places: Places) -> None:
    """Raises OSError."""
    file = _list_of(directory, service)
    file.parent.mkdir(exist_ok=True)
    beside = file.with_suffix(".tmp")
    beside.write_text(json.dumps({_digest(image_id): places}), encoding="utf-8")
    beside.replace(file)


def _list_of(directory: Path, service: str) -> Path:
    return directory / SYNCED_NAME / f"{service}.json"


def _digest(image_id: str) -> str:
    return image_id.removeprefix("sha256:")  # which the podman command leaves out


def outside_binds(places: Places, mounts: Iterable[Mount]) -> Places:
    """To write or delete the others would change files of this machine."""
    binds = [PurePosixPath(mount.target) for mount in mounts if mount.type is MountType.BIND]
    return {
        place: path
        for place, path in places.items()
        if not any(PurePosixPath(place).is_relative_to(bind) or bind.is_relative_to(place) for bind in binds)
    }


def pack(places: Places, archive: IO[bytes]) -> list[str]:
    """Writes them as a tar archive, and returns the places of those that are there no more. Raises OSError."""
    import tarfile  # which hosts need not load

    gone = []
    links = tuple(f"{path}/" for path in places.values() if os.path.islink(path))
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for place, path in sorted(places.items()):
            if path.startswith(links):
                continue  # listed when that link was a directory
            try:
                tar.add(path, place, recursive=False, filter=lambda entry: None if entry.isdir() else entry)
            except (FileNotFoundError, NotADirectoryError):
                gone.append(place)
    archive.seek(0)
    return gone
