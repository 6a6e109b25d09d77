"""Rejects assignments with a lower (term, index) than the highest already applied, even across restarts.

This keeps a deposed leader from starting or stopping tasks. A new term is synced to disk before its assignment is
applied. The index is written later, to save a sync per assignment. That is safe because a term has one leader, whose
index only rises, and messages from older sessions are dropped.
"""

import json
from collections.abc import Callable
from pathlib import Path

import trio

from swarmtui.storage.files import replace_file
from swarmtui.util import file_status
from swarmtui.util.threads import run_in_thread

STATE_BYTES_MAX = 4096
STATE_MODE = 0o644  # a task that runs as another user reads it too


class DamagedState(Exception):
    """agent.json cannot be read or written."""


class AssignmentFence:
    """The highest (term, index) of any applied assignment, persisted at `path`."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self.term, self.index = _load(path)
        self._written_position = (self.term, self.index)
        self._lock = trio.Lock()
        self.changed = trio.Event()
        """An event that is set when the term or index may need to be saved."""
        if not file_status.exists(path):
            _store(path, self.term, self.index)

    def is_stale(self, term: int, index: int) -> bool:
        return (term, index) < (self.term, self.index)

    async def advance(self, term: int, index: int) -> None:
        """Record an assignment before it is applied. If this raises DamagedState, do not apply the assignment."""
        if term > self.term:
            await self._write_if_newer(lambda: (term, index))
        self.term, self.index = max((self.term, self.index), (term, index))
        self.changed.set()

    async def write(self) -> None:
        """Write the term and index to disk if they have changed. Raises DamagedState."""
        self.changed = trio.Event()
        await self._write_if_newer(lambda: (self.term, self.index))

    async def _write_if_newer(self, get_position: Callable[[], tuple[int, int]]) -> None:
        """Save the (term, index) that `get_position` returns, unless the file has a position at least as high.

        The lock keeps an older write from finishing after a newer one. The position may advance while this waits for
        the lock, so it is read only afterwards.
        """
        async with self._lock:
            position = get_position()
            if position <= self._written_position:
                return
            with trio.CancelScope(shield=True):
                await run_in_thread(_store, self._path, *position)
            self._written_position = position


def _load(path: Path) -> tuple[int, int]:
    try:
        with open(path, encoding="utf-8") as file:
            fields = json.loads(file.read(STATE_BYTES_MAX))
        return int(fields["term"]), int(fields["index"])
    except FileNotFoundError:
        return 0, 0
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise DamagedState(f"{path} cannot be read: {error}") from None


def _store(path: Path, term: int, index: int) -> None:
    try:
        text = json.dumps({"term": term, "index": index})
        replace_file(path, text.encode(), set_access=lambda new: new.chmod(STATE_MODE))
    except OSError as error:
        raise DamagedState(f"{path} cannot be written: {error}") from None
