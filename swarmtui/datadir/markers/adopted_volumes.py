"""Records anonymous volumes that a slot mounts in place of the one that its name would give it.

They come from containers that swarmtui 0.5.0 or Docker Compose started, or from an earlier cluster of the same
directory. Those of Compose have no label that says so, and are listed separately, so that they are never deleted.
"""

import contextlib
from pathlib import Path

from swarmtui.datadir.markers.marker import list_keys, text_marker
from swarmtui.util import file_status

DIRECTORY_NAME = "adopted-volumes"
COMPOSE_DIRECTORY_NAME = "compose-volumes"


def record_adopted_volume(directory: Path, key: str, name: str) -> None:
    """Record the volume of the slot and mount path that `key` stands for. Raises OSError."""
    text_marker(directory / DIRECTORY_NAME / key).write_with_parent(name)


def record_compose_volume(directory: Path, key: str, name: str) -> None:
    """Like `record_adopted_volume`, for a volume that Compose has created. Raises OSError."""
    mark_as_composes(directory, name)  # first, so that no crash makes it the cluster's own
    record_adopted_volume(directory, key, name)


def mark_as_composes(directory: Path, name: str) -> None:
    """Raises OSError."""
    text_marker(directory / COMPOSE_DIRECTORY_NAME / name).write_with_parent("")


def compose_volumes(directory: Path) -> set[str]:
    return list_keys(directory / COMPOSE_DIRECTORY_NAME)


def claim_volume(directory: Path, key: str, name: str) -> str:
    """Return the name of the adopted volume to mount instead of `name`, or "" if there is none. Raises OSError.

    A record is first stored under `key`, which depends only on the service's name, the slot and the path. Its first use
    renames it to `name`, which also has the service's ID. So a later service of the same name does not inherit the
    volume.
    """
    record = directory / DIRECTORY_NAME / name
    with contextlib.suppress(FileNotFoundError):
        record.with_name(key).rename(record)
    return record.read_text("utf-8") if file_status.exists(record) else ""


def adopted_volumes(directory: Path) -> dict[str, str]:
    """Return each volume's name, with the key or name that it stands in for."""
    records = directory / DIRECTORY_NAME
    return {(records / key).read_text("utf-8"): key for key in list_keys(records)}
