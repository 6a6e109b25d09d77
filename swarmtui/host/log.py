"""Writes `host.log` (events and the host's standard error), and limits the size of each node's `node.log`."""

import contextlib
import os
import time
from pathlib import Path

from swarmtui.datadir.files import PRIVATE_FILE
from swarmtui.objects.events import Event

HOST_LOG_BYTES_MAX = 2 * 1024 * 1024
NODE_LOG_BYTES_MAX = 5 * 1024 * 1024
CHUNK_BYTES = 256 * 1024


class HostLog:
    """The log file, rotated to `host.log.1`. Writing never raises, because a full disk must not stop the host."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def event(self, event: Event) -> None:
        self.write(f"{event.kind}: {event.text}", event.time)

    def write(self, text: str, when: float | None = None) -> None:
        moment = time.time() if when is None else when
        clock = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(moment))
        line = f"{clock}.{int(moment * 1000) % 1000:03d} {text}\n"
        try:
            self._rotate()
            os.write(2, line.encode(errors="backslashreplace"))  # file names may not be valid UTF-8
        except OSError:
            return

    def open(self) -> None:
        """Redirect standard output and error to the log file. Raises OSError."""
        descriptor = os.open(self._path, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC, PRIVATE_FILE)
        for standard in (1, 2):
            os.dup2(descriptor, standard)
        os.close(descriptor)

    def _rotate(self) -> None:
        if os.fstat(2).st_size > HOST_LOG_BYTES_MAX:
            os.replace(self._path, self._path.with_name(self._path.name + ".1"))
            self.open()


def trim_node_log(log: Path) -> str:
    """Empty an oversized log, keeping its tail as `.log.1` if the disk has room. Return an error message, or ""."""
    try:
        if log.stat().st_size <= NODE_LOG_BYTES_MAX:
            return ""
        _save_tail(log, log.with_suffix(".log.1"))
        os.truncate(log, 0)
    except FileNotFoundError:
        return ""
    except OSError as error:
        return error.strerror or str(error)
    return ""


def _save_tail(log: Path, tail_path: Path) -> None:
    try:
        with log.open("rb") as source, tail_path.open("wb") as target:
            source.seek(-NODE_LOG_BYTES_MAX, os.SEEK_END)
            for _ in range(NODE_LOG_BYTES_MAX // CHUNK_BYTES):
                target.write(source.read(CHUNK_BYTES))
    except OSError:  # on a full disk, freeing space matters more than keeping old lines
        with contextlib.suppress(OSError):
            tail_path.unlink(missing_ok=True)
