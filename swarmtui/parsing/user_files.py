"""Reads users' files with limits on size and time.

A `.env` may be a named pipe that a password manager fills on demand, a pipe without a writer, or even a device.
"""

import errno
import os
import re
import stat
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from pathlib import Path

from swarmtui import tentative

BYTES_MAX = 16 * 1024 * 1024
WRITER_TIMEOUT_S = 1.0  # time to wait for a writer to open a pipe
PIPE_TIMEOUT_S = 5.0  # time to wait for the writer to close it
SLOW_WRITER_TIMEOUT_S = 120.0  # the same for a command that needs the data: the writer may be asking for a password
POLL_INTERVAL_S = 0.01
_CHUNK = 64 * 1024
DESCRIPTOR_PATH = re.compile(r"/dev/stdin|(/dev|/proc/self)/fd/\d+")
"""A file that the process has inherited, such as the pipe that a shell passes for `<(command)`."""

# An inherited pipe gives its data to the process only once, but a command may read its project several times.
_inherited_data: dict[tuple[Path, int], bytes] = {}


class UnfilledPipe(OSError):
    """A pipe had a writer, which did not deliver the data that the command needs."""


class _CommandPipes:
    """What one command has read from named pipes."""

    def __init__(self, on_wait: Callable[[Path], None] | None) -> None:
        self._on_wait = on_wait
        self._results: dict[Path, bytes | OSError] = {}

    @property
    def is_used(self) -> bool:
        return bool(self._results)

    def read(self, path: Path) -> bytes:
        real_path = path.resolve()
        if real_path not in self._results:
            try:
                self._results[real_path] = _read_file(path, self._on_wait)
            except OSError as error:
                self._results[real_path] = error
        result = self._results[real_path]
        if isinstance(result, OSError):
            raise result
        return result


_command_pipes: ContextVar[_CommandPipes | None] = ContextVar("command_pipes", default=None)


@contextmanager
def reading_pipes_once(on_wait: Callable[[Path], None] | None = None) -> Iterator[None]:
    """Open each named pipe only once within the block.

    With `on_wait`, a read calls it and waits if the writer is slow, and raises UnfilledPipe if that was in vain.
    """
    token = _command_pipes.set(_CommandPipes(on_wait))
    try:
        yield
    finally:
        _command_pipes.reset(token)


def has_read_pipe() -> bool:
    """Whether this command has read a pipe, which a later command cannot read again."""
    pipes = _command_pipes.get()
    return bool(_inherited_data) or (pipes is not None and pipes.is_used)


def read_user_file(path: Path) -> bytes:
    """Read a regular file or a pipe. Raises OSError for a device, for too much data, or on a timeout."""
    if "\0" in str(path):
        raise OSError(errno.EINVAL, "its name contains a NUL character", str(path))
    is_pipe = path.is_fifo()
    if is_pipe or DESCRIPTOR_PATH.fullmatch(str(path)):
        tentative.require_own_process()  # the data could not be read a second time
    pipes = _command_pipes.get()
    if pipes is not None and is_pipe:
        return pipes.read(path)
    return _read_file(path)


def _read_file(path: Path, on_wait: Callable[[Path], None] | None = None) -> bytes:
    descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC)
    with os.fdopen(descriptor, "rb", buffering=0) as file:
        mode = os.fstat(descriptor).st_mode
        if stat.S_ISDIR(mode):
            raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR), str(path))
        if stat.S_ISFIFO(mode) and DESCRIPTOR_PATH.fullmatch(str(path)):
            return _read_inherited_pipe(descriptor, path)
        if stat.S_ISFIFO(mode):
            return _read_pipe(descriptor, path, on_wait)
        if not stat.S_ISREG(mode) and not os.path.samestat(os.fstat(descriptor), os.stat(os.devnull)):
            raise OSError(errno.EINVAL, "it is a device, not a file", str(path))
        data = b""
        while chunk := file.read(BYTES_MAX + 1 - len(data)):
            data += chunk
            _check_length(data, path)
        return data


def _read_inherited_pipe(descriptor: int, path: Path) -> bytes:
    """Read the pipe like standard input, without a time limit: its writer may be asking for a password."""
    key = (path, os.fstat(descriptor).st_ino)
    if key not in _inherited_data:
        os.set_blocking(descriptor, True)
        with open(descriptor, "rb", closefd=False) as pipe:
            _inherited_data[key] = pipe.read(BYTES_MAX + 1)
    _check_length(_inherited_data[key], path)
    return _inherited_data[key]


def _read_pipe(descriptor: int, path: Path, on_wait: Callable[[Path], None] | None) -> bytes:
    """Read a pipe until every writer has closed it."""
    data = b""
    is_waiting = False  # for a slow writer
    began = time.monotonic()
    while True:
        try:
            chunk = os.read(descriptor, _CHUNK)
        except BlockingIOError:
            chunk = None  # a writer has the pipe open, but there is no data yet
        if chunk:
            data += chunk
            _check_length(data, path)
            continue
        has_no_writer = chunk is not None  # an empty read: all writers have closed the pipe, or none has opened it yet
        if has_no_writer and data:
            return data
        waited_s = time.monotonic() - began
        if is_waiting:
            if has_no_writer:
                raise UnfilledPipe(errno.EPIPE, "its writer closed the pipe without writing", str(path))
            if waited_s > SLOW_WRITER_TIMEOUT_S:
                reason = f"its writer did not finish within {SLOW_WRITER_TIMEOUT_S:g} s"
                raise UnfilledPipe(errno.ETIMEDOUT, reason, str(path))
        elif has_no_writer and waited_s > WRITER_TIMEOUT_S:
            raise OSError(errno.ETIMEDOUT, "it is a pipe with no writer", str(path))
        elif on_wait is not None and waited_s > WRITER_TIMEOUT_S:
            on_wait(path)
            is_waiting = True
        elif waited_s > PIPE_TIMEOUT_S:
            raise OSError(errno.ETIMEDOUT, f"it is a pipe that was not closed within {PIPE_TIMEOUT_S:g} s", str(path))
        time.sleep(POLL_INTERVAL_S)


def _check_length(data: bytes, path: Path) -> None:
    if len(data) > BYTES_MAX:
        raise OSError(errno.EFBIG, f"it is larger than {BYTES_MAX // 2**20} MiB", str(path))
