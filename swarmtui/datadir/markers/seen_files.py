"""The files that `up` has last seen where the services can read, so that the next `up` can tell which were deleted."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import msgspec
from msgspec import Struct

from swarmtui.datadir.markers.marker import json_marker

FILE_NAME = "seen-files.json"


class Edit(Struct, frozen=True):
    path: str  # of the file that was written or deleted
    time: float  # on the file system's clock


class SeenFiles(Struct, frozen=True):
    paths: Sequence[str] = []
    last_deletion: Edit | None = None


def read_seen_files(directory: Path) -> dict[str, SeenFiles]:
    """Return them by a key for each scanned tree."""
    with suppress(msgspec.ValidationError):
        return msgspec.convert(json_marker(directory / FILE_NAME).read(), dict[str, SeenFiles])
    return {}


def write_seen_files(directory: Path, seen: Mapping[str, SeenFiles]) -> None:
    with suppress(OSError):  # `up` reports a directory that is not writable
        json_marker(directory / FILE_NAME).write(msgspec.to_builtins(seen) or None, durable=False)
