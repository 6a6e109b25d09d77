"""The protocol between a node and its launcher: JSON objects with a four-byte length prefix.

A request has its name in `do` and a number `n` that the response repeats. A failed request gets `error`.

    spawn    task, argv, env, cwd, output, input (see `streams`), limits (`cgroups.Limits`), owner
             Start a task. The response has `pid`, or `step` and `errno` if it fails.
    enter    task, attach
             The response has `env`, `cwd`, `terminal`, `reads` (stdin is open) and, with `attach`, `socket`.
    signal   task, signal, patience
             Signal the main process. If that kills it, signal its orphans, and kill them after `patience` seconds.
    kill, freeze, thaw   task
             Send SIGKILL, SIGSTOP or SIGCONT to all processes of the task.
    record   task, output
             Store a container's stdout and stderr from two pipes, which are passed along with the request.
    unstored task
             The response has `lines`: output that could not be stored, and that no earlier response had.
    finally  argv
             Set the command to run when the node dies; [] clears it.

The launcher also sends two notifications:

    exit     task, status (exit code, or minus the signal), last (line of stderr), left (surviving processes), reason,
             limit (the one that it exceeded), daemon (only if the program went into the background)
             All processes of the task have exited, or both recorded pipes have closed.
    lost     task, reason
             The task's output could not be stored. Sent at most once per task.

Strings for the kernel (argv, env, cwd, output) are encoded with `to_text`, because the node and the launcher may use
different locales.
"""

import json
import os
import struct

TYPE_CHECKING = False
if TYPE_CHECKING:  # Importing typing would double the launcher's start-up time.
    from typing import Any

FRAME_BYTES_MAX = 4 * 1024 * 1024  # enough for the largest environment and arguments that Linux accepts
_LENGTH = struct.Struct(">I")

if TYPE_CHECKING:
    Frame = dict[str, Any]
else:
    Frame = dict


def to_text(text: str) -> str:
    """Encode a string for a frame, preserving the bytes that it has in the node's locale.

    A string that the locale cannot encode becomes UTF-8, as it was in the user's file.
    """
    try:
        data = os.fsencode(text)
    except UnicodeEncodeError:
        data = text.encode("utf-8", "surrogateescape")
    return data.decode("utf-8", "surrogateescape")


def to_bytes(text: str) -> bytes:
    """Decode the result of `to_text` into bytes for the kernel. Raises UnicodeError."""
    return text.encode("utf-8", "surrogateescape")


class BadLauncherFrame(Exception):
    """The peer violated the protocol, and the connection cannot continue."""


def pack(frame: Frame) -> bytes:
    data = json.dumps(frame, separators=(",", ":")).encode("utf-8", "surrogatepass")
    if len(data) > FRAME_BYTES_MAX:
        raise BadLauncherFrame(f"a frame of {len(data)} bytes exceeds the limit of {FRAME_BYTES_MAX}")
    return _LENGTH.pack(len(data)) + data


def exit_frame(
    task_id: str, status: int | None, last_error_line: str, survivor_count: int, reason: str, exceeded_limit: str
) -> Frame:
    """Build the `exit` notification that `ExitNotification` reads."""
    return {
        "exit": task_id,
        "status": status,
        "last": last_error_line,
        "left": survivor_count,
        "reason": reason,
        "limit": exceeded_limit,
    }


class ExitNotification:
    """Reads the fields of an `exit` notification."""

    def __init__(self, frame: Frame) -> None:
        self._frame = frame

    @property
    def status(self) -> int:
        """The exit code of the main process, or minus the signal that killed it."""
        return int(self._frame["status"])

    @property
    def last_error_line(self) -> str:
        return str(self._frame["last"])

    @property
    def reason(self) -> str:
        """Why the launcher killed the task, or which processes it could not kill, or ""."""
        return str(self._frame["reason"])

    @property
    def exceeded_limit(self) -> str:
        """A message about the resource limit that the task exceeded, or ""."""
        return str(self._frame.get("limit", ""))

    @property
    def has_daemonized(self) -> bool:
        """Whether the program went into the background, where the launcher killed it."""
        return bool(self._frame.get("daemon"))


class LauncherFrameReader:
    def __init__(self) -> None:
        self._buffer = bytearray()

    def feed(self, data: bytes) -> list[Frame | None]:
        """Buffer `data` and return the complete frames (None if invalid). Raises BadLauncherFrame if one is too big."""
        self._buffer += data
        frames: list[Frame | None] = []
        while len(self._buffer) >= _LENGTH.size:
            (length,) = _LENGTH.unpack_from(self._buffer)
            if length > FRAME_BYTES_MAX:
                raise BadLauncherFrame(f"a frame of {length} bytes exceeds the limit of {FRAME_BYTES_MAX}")
            end = _LENGTH.size + length
            if len(self._buffer) < end:
                break
            frames.append(_parse(bytes(self._buffer[_LENGTH.size : end])))
            del self._buffer[:end]
        return frames


def _parse(data: bytes) -> Frame | None:
    try:
        frame = json.loads(data.decode("utf-8", "surrogatepass"))
    except ValueError, RecursionError:
        return None
    return frame if isinstance(frame, dict) else None
