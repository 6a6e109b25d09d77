"""Records the volumes that a file has ever declared `external` or given a `name`, which `down --volumes` must spare.

The cluster may have created such a volume earlier, and an engine cannot remove the label that says so.

A process's volume is a directory named after its key in the file. The record of that key holds the volume's `name`.
"""

from pathlib import Path

from swarmtui.datadir.markers.marker import list_keys, text_marker

DIRECTORY_NAME = "kept-volumes"


def keep_volume(directory: Path, name: str) -> None:
    """Record that `down --volumes` must not remove this volume. Raises OSError."""
    if name not in kept_volumes(directory):
        record_volume_name(directory, name, "")


def record_volume_name(directory: Path, key: str, name: str) -> None:
    """Record that `down --volumes` must spare the volume `key`, whose `name` the file states. Raises OSError."""
    text_marker(directory / DIRECTORY_NAME / key).write_with_parent(name)


def recorded_volume_name(directory: Path, key: str) -> str:
    return text_marker(directory / DIRECTORY_NAME / key).read() or ""


def kept_volumes(directory: Path) -> set[str]:
    return list_keys(directory / DIRECTORY_NAME)
