"""Holds the cluster directory open, so that the host can distinguish a rename from a deletion.

Everything in a running cluster, its nodes and their tasks, was started with paths, and paths do not follow a rename. Another
cluster may also have been made where this one was.
"""

from __future__ import annotations

import os
from pathlib import Path

from swarmtui.platforms.files import path_of


class ServedDirectory:
    """Open until `close`."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        self._born = os.fstat(self._descriptor)

    def close(self) -> None:
        os.close(self._descriptor)

    def is_in_place(self) -> bool:
        """It is where it was when we began."""
        try:
            return self._is_at(self._path)
        except OSError:
            return True  # a disk that does not answer has not gone

    def renamed_to(self) -> Path | None:
        """Where it is now; None if it was deleted, or where the system does not tell."""
        try:
            now = Path(path_of(self._descriptor))
            return now if now != self._path and self._is_at(now) else None
        except OSError:
            return None

    def _is_at(self, path: Path) -> bool:
        try:
            return os.path.samestat(os.stat(path), self._born)
        except (FileNotFoundError, NotADirectoryError):
            return False
