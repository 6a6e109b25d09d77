"""Marks a cluster that a foreground `up` or a `run` stopped. What it left stays until `down` or the next start.

The file holds the last run's records; see `commands.machine.last_run`.
"""

from contextlib import suppress
from pathlib import Path

EXITED_NAME = "exited"


def keeps_stopped_containers(directory: Path) -> bool:
    """Whether the cluster in this directory leaves its stopped containers behind when it shuts down."""
    return (directory / EXITED_NAME).exists()


def clear_exited_marker(directory: Path) -> bool:
    """Delete the marker that protects stopped containers from removal. Return False if there was none."""
    with suppress(OSError):
        (directory / EXITED_NAME).unlink()
        return True
    return False
