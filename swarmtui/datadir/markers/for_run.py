"""Marks a cluster that `swarmtui run` started and that `up` has not been used on since. The last `run` stops it."""

from contextlib import suppress
from pathlib import Path

from swarmtui.datadir.markers.marker import text_marker


def run_marker(directory: Path) -> Path:
    return directory / "for-run"


def update_run_marker(directory: Path, *, for_run: bool, is_new: bool) -> None:
    """Set the marker if `run` is starting the cluster, and delete it for `up`.

    `for_run` says that the command is `run`, and `is_new` that the cluster is not running yet.
    """
    with suppress(OSError):  # `up` reports a directory that is not writable
        if not for_run:
            text_marker(run_marker(directory)).write(None)
        elif is_new:
            text_marker(run_marker(directory)).append("")  # not replaced, because another `run` may have locked it
