"""Finds changed files without events, by comparing their size and time with what was last seen. All methods block."""

import os
import stat
from collections.abc import Collection, Iterable
from contextlib import suppress
from pathlib import Path

_State = tuple[int, ...]


class FileStates:
    """The last seen state of each entry of some directories."""

    def __init__(self, directories: Collection[Path]) -> None:
        self._directories = directories
        self._states = self._read_all()

    def refresh(self, paths: Iterable[Path]) -> None:
        """Record the current state of paths whose change is already known."""
        for path in paths:
            if path.parent in self._directories:
                self._states[str(path)] = _read_state(str(path))
                if not self._states[str(path)]:
                    del self._states[str(path)]

    def still_missing(self, paths: Iterable[Path]) -> set[Path]:
        """Return the paths that neither exist now nor did when their directory was last seen."""
        unknown = (path for path in paths if path.parent in self._directories and str(path) not in self._states)
        return {path for path in unknown if not os.path.lexists(path)}

    def take_changed(self) -> set[Path]:
        """Return the paths that were created, changed or deleted since they were last seen."""
        old_states = self._states
        self._states = self._read_all()
        changed = (path for path, state in self._states.items() if old_states.get(path) != state)
        return set(map(Path, (*changed, *(old_states.keys() - self._states.keys()))))

    def _read_all(self) -> dict[str, _State]:
        paths: list[str] = []
        for directory in self._directories:
            with suppress(OSError), os.scandir(directory) as entries:
                paths += (entry.path for entry in entries)
        states = {}
        for path in paths:
            if state := _read_state(path):
                states[path] = state
        return states


def _read_state(path: str) -> _State:
    """Return () for a missing path. A directory's time is left out, because even an ignored file changes it."""
    try:
        status = os.lstat(path)
    except OSError:
        return ()
    return (status.st_ino,) if stat.S_ISDIR(status.st_mode) else (status.st_ino, status.st_size, status.st_mtime_ns)
