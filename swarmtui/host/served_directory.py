"""Holds the cluster directory open, so that the host can distinguish a rename from a deletion.

Nodes and tasks are started with paths, which a rename invalidates. Another cluster may even take the old path.
"""

from __future__ import annotations

import os
from pathlib import Path

from swarmtui.platforms.files import path_of


class ServedDirectory:
    """An open descriptor of the cluster directory."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        self._stat = os.fstat(self._descriptor)

    def close(self) -> None:
        os.close(self._descriptor)

    def is_in_place(self) -> bool:
        """Whether the directory is still at its original path."""
        try:
            return self._is_at(self._path)
        except OSError:
            return True  # an I/O error does not mean that the directory is gone

    def renamed_to(self) -> Path | None:
        """Return the directory's new path, or None if it was not renamed or the system cannot report the path."""
        try:
            now = Path(path_of(self._descriptor))
            return now if now != self._path and self._is_at(now) else None
        except OSError:
            return None

    def _is_at(self, path: Path) -> bool:
        try:
            return os.path.samestat(os.stat(path), self._stat)
        except (FileNotFoundError, NotADirectoryError):
            return False
