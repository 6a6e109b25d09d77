"""Marks a cluster whose Compose containers outlast its nodes, as they outlast Ctrl-C or a reboot under Compose.

`up` writes the marker, and `down` deletes it before it stops the cluster. The marker holds a random ID, which
identifies the period until the next `down`.
"""

from contextlib import suppress
from pathlib import Path

from swarmtui.datadir.markers.marker import text_marker
from swarmtui.objects.identifiers import new_id

FILE_NAME = "keep-containers"


def keep_containers(directory: Path) -> None:
    """Raises OSError."""
    if not current_period(directory):
        text_marker(directory / FILE_NAME).write(new_id())


def release_containers(directory: Path) -> None:
    with suppress(OSError):
        text_marker(directory / FILE_NAME).write(None)


def current_period(directory: Path) -> str:
    """Return the ID of the period since the last `down`, or "" if the cluster keeps no containers."""
    return text_marker(directory / FILE_NAME).read() or ""


def keeps_containers(directory: Path) -> bool:
    return bool(current_period(directory))
