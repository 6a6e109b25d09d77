"""Marks a cluster that `swarmtui run` started and that `up` has not been used on since. The last `run` stops it."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path


def run_marker(directory: Path) -> Path:
    return directory / "for-run"


def update_run_marker(directory: Path, *, for_run: bool, is_new: bool) -> None:
    """Set the marker if `run` is starting the cluster, and delete it for `up`."""
    with suppress(OSError):  # `up` reports a directory that is not writable
        if not for_run:
            run_marker(directory).unlink()
        elif is_new:
            run_marker(directory).touch()
