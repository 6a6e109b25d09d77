"""Copies the output of a one-off command from its task's log, byte for byte.

Docker cannot resume a log. So each read starts at its beginning, and skips the frames that have been copied.
"""

import math
import os
import select
import signal
from collections.abc import Iterator, Sequence
from itertools import groupby
from operator import attrgetter
from typing import NamedTuple

import trio

from swarmtui.commands.framework.errors import FailedWith, OutputLost
from swarmtui.commands.interactive.local_terminal import SIGNALED
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.errors import SwarmError
from swarmtui.docker_swarm.logs import DOCKER_ERRORS, SILENCE_LIMIT_S
from swarmtui.engine.responses import LINE_BYTES_MAX, STREAM_HEAD_BYTES
from swarmtui.util.screen_text import one_line

STREAMS = (1, 2)  # Docker numbers standard output and error like their file descriptors


class Frame(NamedTuple):
    """A line, or a part of a long one. All the parts of a line have the same `time`."""

    stream: int
    time: bytes
    data: bytes


class LogIncomplete(SwarmError):
    """The manager could not get the log from the task's node."""


class FrameReader:
    """Splits one response into frames, and numbers them by their place in the log."""

    def __init__(self) -> None:
        self._buffer = b""
        self._number = 0
        self._first: Frame | None = None
        self._has_first_line_ended = False

    def feed(self, chunk: bytes) -> Iterator[tuple[int, Frame]]:
        """Yield the frames that this chunk completes, numbered from 1. Raises LogIncomplete."""
        buffer = self._buffer + chunk
        start = 0
        while (body_start := start + STREAM_HEAD_BYTES) <= len(buffer):
            size = int.from_bytes(buffer[start + 4 : body_start])
            if size > LINE_BYTES_MAX or buffer[start] not in (*STREAMS, DOCKER_ERRORS):
                raise LogIncomplete("Docker sent the log in an unknown format")
            if body_start + size > len(buffer):
                break
            frame = _read_frame(buffer[start], buffer[body_start : body_start + size])
            self._count(frame)
            yield self._number, frame
            start = body_start + size
        self._buffer = buffer[start:]

    def _count(self, frame: Frame) -> None:
        """A node that reconnects sends its log again, in the same response."""
        self._first = self._first or frame
        if frame == self._first and self._has_first_line_ended:
            self._number = 0
        if (frame.stream, frame.time) == (self._first.stream, self._first.time):
            self._has_first_line_ended = frame.data.endswith(b"\n")
        self._number += 1


def _read_frame(stream: int, body: bytes) -> Frame:
    if stream == DOCKER_ERRORS:
        raise LogIncomplete(one_line(body.decode(errors="replace").rpartition("desc = ")[2].strip()))
    time, _, data = body.partition(b" ")
    return Frame(stream, time, data)


class OutputCopier:
    """Run `write` beside the reads. It is a task of its own, so that a cancelled read cannot cut a write short."""

    def __init__(self, swarm: DockerSwarm) -> None:
        self._swarm = swarm
        self._copied_count = 0
        self._sender, self._receiver = trio.open_memory_channel[Sequence[Frame]](0)

    async def read(self, task_id: str, *, follow: bool) -> None:
        """Pass on the new frames of the log. Raises SwarmError. A followed log never says that it is complete."""
        query = {"stdout": "1", "stderr": "1", "timestamps": "1", "follow": str(int(follow))}
        reader = FrameReader()
        limit_s = math.inf if follow else SILENCE_LIMIT_S
        with trio.move_on_after(limit_s) as silence:
            async with self._swarm.stream(f"/tasks/{task_id}/logs", query) as chunks:
                async for chunk in chunks:
                    silence.deadline = math.inf  # the reader of our output may take any time
                    await self._pass_on(reader.feed(chunk))
                    silence.deadline = trio.current_time() + limit_s
        if silence.cancelled_caught:
            raise LogIncomplete(f"Docker sent nothing for {SILENCE_LIMIT_S:g} s")

    async def _pass_on(self, frames: Iterator[tuple[int, Frame]]) -> None:
        new_frames: list[Frame] = []
        for number, frame in frames:
            if number > self._copied_count + len(new_frames):
                new_frames.append(frame)
        if new_frames:
            await self._sender.send(new_frames)
            self._copied_count += len(new_frames)

    async def write(self) -> None:
        """Write the frames until `finish` is called. A slow reader delays neither the polls nor a signal."""
        async for frames in self._receiver:
            await trio.to_thread.run_sync(_write_frames, frames, abandon_on_cancel=True)

    def finish(self) -> None:
        self._sender.close()


def _write_frames(frames: Sequence[Frame]) -> None:
    try:
        for descriptor, group in groupby(frames, attrgetter("stream")):
            _write_all(descriptor, b"".join(frame.data for frame in group))
    except BrokenPipeError:  # unlike for a listing, this is no success, because it stops the command
        raise FailedWith("", SIGNALED + signal.SIGPIPE) from None
    except OSError as error:
        raise OutputLost.of(error) from None


def _write_all(descriptor: int, data: bytes) -> None:
    """Bypass Python's buffer, whose lock an abandoned thread would hold at the exit."""
    while data:
        try:
            data = data[os.write(descriptor, data) :]
        except BlockingIOError:
            select.select([], [descriptor], [])
