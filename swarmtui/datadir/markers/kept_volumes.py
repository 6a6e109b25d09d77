"""Records the volumes that a file has ever declared `external` or given a `name`, which `down --volumes` must spare.

The cluster may have created such a volume earlier, and an engine cannot remove the label that says so.
"""

from __future__ import annotations

from pathlib import Path

from swarmtui.storage.files import replace_file

DIRECTORY_NAME = "kept-volumes"


def keep_volume(directory: Path, name: str) -> None:
    """Record that `down --volumes` must not remove this volume. Raises OSError."""
    if name not in kept_volumes(directory):
        (directory / DIRECTORY_NAME).mkdir(exist_ok=True)
        replace_file(directory / DIRECTORY_NAME / name, b"")


def kept_volumes(directory: Path) -> set[str]:
    return {record.name for record in (directory / DIRECTORY_NAME).glob("*")}
