"""The journal: an on-disk record of the recent events of a node or the host.

The current file replaces the older one when it is ten minutes old or reaches half the size limit. The journal is only
for diagnosis, so it is never synced and write errors are ignored.
"""

import contextlib
import os
import shutil
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import BinaryIO

import trio

from swarmtui.objects.events import KEPT_S
from swarmtui.objects.events.timed_lines import encode_line
from swarmtui.util.threads import run_in_thread

NEWER = "journal.jsonl"
OLDER = "journal.old.jsonl"
JOURNAL_BYTES_MAX = 16_000_000  # for both files together
PIECE_BYTES = 64 * 1024  # about how much `read_journal` reads for one batch

Timed = tuple[float, object]
"""An item of the journal, such as an event or a status report, with its wall-clock time."""


class Journal:
    """Writes the journal in a directory. It always leaves `reserve_bytes` of the disk free for the Raft log."""

    def __init__(self, directory: Path, reserve_bytes: int, bytes_max: int = JOURNAL_BYTES_MAX) -> None:
        self._directory = directory
        self._reserve_bytes = reserve_bytes
        self._file_bytes_max = bytes_max // 2
        self._file: BinaryIO | None = None
        self._began = 0.0  # the time of the current file's first line
        self._size = 0
        self._lock = trio.Lock()

    async def write(self, now: float, new_events: Iterable[Timed], state: Callable[[], Iterable[Timed]]) -> None:
        """Append events. In a new file or after a failed write, also append the full `state()`.

        Both are read in the calling thread. Another one writes them, so that a slow disk stalls no event loop.
        """
        async with self._lock:
            data = _encode_lines(new_events)
            has_state = self._file is None or self._needs_rotation(now, data)
            if has_state:
                data = b"\n" + data + _encode_lines(state())  # the previous line may be incomplete
            await run_in_thread(self._append, now, data, has_state)

    def _append(self, now: float, data: bytes, has_state: bool) -> None:
        try:
            if shutil.disk_usage(self._directory).free < self._reserve_bytes + len(data):
                self.close()
                return
            if has_state:
                self._open(now)
                if self._needs_rotation(now, data):
                    os.replace(self._directory / NEWER, self._directory / OLDER)
                    self._open(now)
            assert self._file is not None
            written = self._file.write(data[: self._file_bytes_max])
            self._size += written
            if written < len(data):
                self.close()
        except OSError:
            self.close()

    def close(self) -> None:
        file = self._file
        self._file = None
        if file is not None:
            with contextlib.suppress(OSError):
                file.close()

    def _needs_rotation(self, now: float, data: bytes) -> bool:
        """Whether the current file is too old, or too full for `data`. A clock that was set far back counts as age."""
        return self._size > 0 and (self._size + len(data) > self._file_bytes_max or abs(now - self._began) > KEPT_S)

    def _open(self, now: float) -> None:
        """Open the current file for appending, and read its start time from its first line."""
        self.close()
        descriptor = os.open(self._directory / NEWER, os.O_RDWR | os.O_APPEND | os.O_CREAT, 0o600)
        self._file = os.fdopen(descriptor, "ab", buffering=0)
        self._size = os.fstat(descriptor).st_size
        try:
            first_bytes = os.pread(descriptor, 40, 0)  # a line starts with `[TIME,`
            self._began = float(first_bytes.lstrip(b"\n[").partition(b",")[0])
        except ValueError:
            self._began = now


def _encode_lines(items: Iterable[Timed]) -> bytes:
    return b"".join(encode_line(moment, item) for moment, item in items)


def read_journal(directory: Path) -> Iterator[list[bytes]]:
    """Yield the journal's complete lines in batches, oldest first. Unreadable parts are skipped."""
    with contextlib.ExitStack() as stack:
        files = []
        for name in (OLDER, NEWER):  # open both files before reading, in case they are rotated
            with contextlib.suppress(OSError):
                files.append(stack.enter_context(open(directory / name, "rb")))
        for file in files:
            with contextlib.suppress(OSError):
                while lines := file.readlines(PIECE_BYTES):
                    yield [line for line in lines if line.startswith(b"[") and line.endswith(b"]\n")]
