"""Records the anonymous volumes of containers that swarmtui 0.5.0 started, which have no label to find them by."""

from __future__ import annotations

import contextlib
from pathlib import Path

from swarmtui.datadir.markers.volume_engines import record_volume_engine
from swarmtui.storage.files import replace_file

DIRECTORY_NAME = "adopted-volumes"


def record_adopted_volume(directory: Path, address: str, key: str, name: str) -> None:
    """Record the volume of the slot and mount path that `key` stands for. Raises OSError."""
    record_volume_engine(directory, address)
    (directory / DIRECTORY_NAME).mkdir(exist_ok=True)
    replace_file(directory / DIRECTORY_NAME / key, name.encode())


def claim_volume(directory: Path, key: str, name: str) -> str:
    """Return the name of the 0.5.0 volume to mount instead of `name`, or "" if there is none. Raises OSError.

    The first use renames the record, so that a later service of the same name does not inherit the volume.
    """
    record = directory / DIRECTORY_NAME / name
    with contextlib.suppress(FileNotFoundError):
        record.with_name(key).rename(record)
    return record.read_text("utf-8") if record.exists() else ""


def adopted_volumes(directory: Path) -> set[str]:
    return {record.read_text("utf-8") for record in (directory / DIRECTORY_NAME).glob("*")}
