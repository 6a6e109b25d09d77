"""The protocol between a node and its launcher: JSON objects with a four-byte length prefix.

Standard library only, and little of it: the launcher imports this file, and one launcher runs for every node.

Requests carry a number `n` that the answer repeats:

    spawn   task, argv, env, cwd, output,  -> pid | error, step, errno
            input (see `launcher_streams`), limits (`cgroups.Limits`)
    enter   task, attach                   -> env, cwd, terminal (whether it has one), reads (whether it
                                              can be written to) and, to attach, socket (`launcher_attach`) | error
    signal  task, signal, patience         -> (to the task's first process; if it dies of it, to those that it leaves, and
                                              so many seconds are theirs before they are killed) | error
    kill    task                           -> (SIGKILL to all its processes) | error
    freeze  task, thaw task                -> (SIGSTOP, SIGCONT to all its processes) | error
    record  task, output                   -> (keeps what comes out of two pipes, which travel with the request: standard
                                              output and standard error of a task that is no process of ours) | error
    finally argv                           -> (the program to run when the node has died; []: none)

and the launcher says of itself, once a task and all it left behind have ended, or both its pipes:

    exit    task, status (0.., or minus the signal), last (line of standard error), left (processes that would not die),
            reason (why the launcher ended it, or what it could not end: a sentence, or "")

and once, when something that a task wrote could not be kept:

    lost    task, reason

What becomes bytes for the kernel (argv, env, cwd, output) travels as `to_text` has it: the encoding of the node's locale is not
the launcher's.
"""

from __future__ import annotations

import json
import os
import struct

TYPE_CHECKING = False
if TYPE_CHECKING:  # importing typing would double the time that a launcher takes to start
    from typing import Any

FRAME_BYTES_MAX = 4 * 1024 * 1024  # an environment and an argument vector as large as Linux would take fit
_LENGTH = struct.Struct(">I")

if TYPE_CHECKING:
    Frame = dict[str, Any]
else:
    Frame = dict


def to_text(text: str) -> str:
    """For a frame: the bytes that the kernel is to see, read as UTF-8. What the locale has no bytes for is UTF-8 then, as it
    was in the user's file."""
    try:
        data = os.fsencode(text)
    except UnicodeEncodeError:
        data = text.encode("utf-8", "surrogateescape")
    return data.decode("utf-8", "surrogateescape")


def to_bytes(text: str) -> bytes:
    """What `to_text` made a text of. Raises UnicodeError."""
    return text.encode("utf-8", "surrogateescape")


class BadFrame(Exception):
    """The other side does not speak this language; there is no way to find the next frame."""


def pack(frame: Frame) -> bytes:
    data = json.dumps(frame, separators=(",", ":")).encode("utf-8", "surrogatepass")
    if len(data) > FRAME_BYTES_MAX:
        raise BadFrame(f"a frame of {len(data)} bytes exceeds the limit of {FRAME_BYTES_MAX}")
    return _LENGTH.pack(len(data)) + data


class FrameReader:
    """Bytes in, whole frames out."""

    def __init__(self) -> None:
        self._buffer = bytearray()

    def feed(self, data: bytes) -> list[Frame | None]:
        """The frames that are complete now; None for one that holds no JSON object. Raises BadFrame for a length beyond
        the limit."""
        self._buffer += data
        frames: list[Frame | None] = []
        while len(self._buffer) >= _LENGTH.size:
            (length,) = _LENGTH.unpack_from(self._buffer)
            if length > FRAME_BYTES_MAX:
                raise BadFrame(f"a frame of {length} bytes exceeds the limit of {FRAME_BYTES_MAX}")
            end = _LENGTH.size + length
            if len(self._buffer) < end:
                break
            frames.append(_parse(bytes(self._buffer[_LENGTH.size : end])))
            del self._buffer[:end]
        return frames


def _parse(data: bytes) -> Frame | None:
    try:
        frame = json.loads(data.decode("utf-8", "surrogatepass"))
    except (ValueError, RecursionError):
        return None
    return frame if isinstance(frame, dict) else None
