"""Sets up the standard streams and handles closed pipes."""

import io
import os
import select
import sys
from typing import IO, Any


def open_missing_streams() -> None:
    """Open the null device for any closed standard stream (`>&-`).

    Otherwise the next file or socket would get that descriptor, and our output would be written to it.
    """
    while (descriptor := os.open(os.devnull, os.O_RDWR)) <= 2:
        os.set_inheritable(descriptor, True)
    os.close(descriptor)
    sys.stdin = sys.stdin or open(0, encoding="utf-8", closefd=False)  # noqa: SIM115  (as long as the process)
    sys.stdout = sys.stdout or open(1, "w", encoding="utf-8", closefd=False)  # noqa: SIM115
    sys.stderr = sys.stderr or open(2, "w", encoding="utf-8", closefd=False)  # noqa: SIM115


def open_input(descriptor: int) -> io.TextIOWrapper:
    """Open an input stream on which a read is short only at the end of the input."""
    return io.TextIOWrapper(io.BufferedReader(_WaitingInput(descriptor)), "utf-8", "surrogateescape", newline="\n")


class _WaitingInput(io.RawIOBase):
    """Waits for a slow writer, even if another program makes the stream non-blocking."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor
        self.name = descriptor

    def fileno(self) -> int:
        return self._descriptor

    def isatty(self) -> bool:
        return os.isatty(self._descriptor)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any, /) -> int:
        while True:
            try:
                return os.readv(self._descriptor, [buffer])
            except BlockingIOError:
                select.select([self], [], [])


def reopen_input() -> None:
    sys.stdin = sys.__stdin__ = open_input(0)  # type: ignore[misc]


def reopen_outputs() -> None:
    """Reopen standard output and error as UTF-8, so that a write either completes or raises.

    They are buffered even with PYTHONUNBUFFERED, because Python's unbuffered streams drop the rest of a partial write.
    """
    sys.stdout = sys.__stdout__ = _open_output(1)  # type: ignore[misc]
    sys.stderr = sys.__stderr__ = _open_output(2)  # type: ignore[misc]


def _open_output(descriptor: int) -> io.TextIOWrapper:
    file_class = io.FileIO if os.get_blocking(descriptor) else _NonBlockingFile
    file = file_class(descriptor, "w", closefd=False)
    is_line_buffered = descriptor == 2 or file.isatty()
    return io.TextIOWrapper(io.BufferedWriter(file), "utf-8", "replace", newline="\n", line_buffering=is_line_buffered)


class _NonBlockingFile(io.FileIO):
    """A stream that another program has made non-blocking. Writing still waits for a slow reader."""

    def write(self, data: Any, /) -> int:
        while (count := super().write(data)) is None:
            select.select([], [self], [])
        return count


def redirect_to_null(stream: IO[str]) -> None:
    """Redirect a stream to the null device after a broken pipe, so that Python's final flush does not fail."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), stream.fileno())
