"""Records what the project's files say may be shared with other runs of the project, for the nodes that start tasks."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

import attrs

from swarmtui.objects.codec import MalformedObject, decode_json, encode_json
from swarmtui.storage.files import replace_file

DIRECTORY_NAME = "shared-volumes"  # has one file for the project, and one for each stack


@attrs.frozen
class SharedVolumes:
    """Paths are absolute, or relative to the project's directory."""

    allowed: tuple[str, ...] = ()  # the volumes and paths in `allow_volumes`
    build_contexts: tuple[str, ...] = ()


def record_shared_volumes(directory: Path, shared: SharedVolumes, stack: str = "") -> None:
    """Raises OSError."""
    path = directory / DIRECTORY_NAME / f"{stack or '-'}.json"
    if shared == SharedVolumes():
        path.unlink(missing_ok=True)
    else:
        path.parent.mkdir(exist_ok=True)
        replace_file(path, encode_json(shared).encode(), durable=False)


def read_shared_volumes(directory: Path) -> SharedVolumes:
    found = []
    for path in (directory / DIRECTORY_NAME).glob("*.json"):
        with suppress(OSError, MalformedObject):
            found.append(decode_json(path.read_bytes(), SharedVolumes))
    return SharedVolumes(
        tuple(name for one in found for name in one.allowed),
        tuple(path for one in found for path in one.build_contexts),
    )
