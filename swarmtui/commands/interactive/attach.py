"""Relays input and output between this terminal and a task. `agent.launcher.attach` describes the protocol."""

import contextlib
import os
import signal
import sys
from collections.abc import AsyncIterator
from typing import Any, Protocol

import attrs
import trio

from swarmtui.agent.launcher.frames import BadLauncherFrame, LauncherFrameReader, pack
from swarmtui.commands.interactive.local_terminal import (
    SIGNALED,
    STANDARD_INPUT,
    line_terminal,
    raw_terminal,
    read_input,
    watch_terminal_size,
)
from swarmtui.commands.interactive.terminal_output import restored_screen, write_all
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.util.window import STANDARD_OUTPUT


class TaskUnreachable(Exception):
    """The task or its container engine cannot be reached. The message is meant for the user."""


class Incomplete(Exception):
    """Some output or the exit code of a process did not arrive. The message is meant for the user."""

    def __init__(self, text: str, exit_code: int) -> None:
        super().__init__(text)
        self.exit_code = exit_code


class DetachFilter:
    """Detects the detach sequence in keyboard input. A partial match is withheld until it completes or fails."""

    def __init__(self, keys: bytes) -> None:
        self._keys = keys
        self._partial_match = b""
        self.is_complete = False

    def filter_input(self, data: bytes) -> bytes:
        """Return the input to forward to the task. Set `is_complete` when the detach sequence is complete."""
        forwarded = bytearray()
        for byte in data:
            self._partial_match += bytes((byte,))
            if self._partial_match == self._keys:
                self.is_complete = True
                return bytes(forwarded)
            while self._partial_match and not self._keys.startswith(self._partial_match):
                forwarded.append(self._partial_match[0])
                self._partial_match = self._partial_match[1:]
        return bytes(forwarded)


class TaskEndpoint(Protocol):
    """The task's side of an attachment, which exchanges the launcher's frames.

    It accepts `type` (input), `size` (of the terminal) and `eof`. It yields `shown` (output), `missed` (some output was
    skipped) and finally `exit`. Bytes travel as Latin-1 text.
    """

    async def send(self, **frame: Any) -> None: ...
    def frames(self) -> AsyncIterator[dict[str, Any]]: ...


@attrs.frozen
class LauncherEndpoint:
    """An attachment to a process task, through its launcher's socket."""

    stream: trio.SocketStream
    _send_lock: trio.Lock = attrs.field(factory=trio.Lock)

    async def send(self, **frame: object) -> None:
        async with self._send_lock:
            await self.stream.send_all(pack(frame))

    def frames(self) -> AsyncIterator[dict[str, Any]]:
        return _receive_frames(self.stream)


async def attach_terminal(path: str, *, is_terminal: bool, keys: bytes | None) -> int:
    """Attach this terminal to a task through the launcher socket at `path`. Raises TaskUnreachable and Incomplete."""
    try:
        stream = await trio.open_unix_socket(path)
    except OSError as error:
        raise TaskUnreachable(f"cannot connect to the task: {error.strerror or error}") from None
    async with stream:
        return await relay_terminal(LauncherEndpoint(stream), is_terminal=is_terminal, keys=keys)


async def relay_terminal(task: TaskEndpoint, *, is_terminal: bool, keys: bytes | None) -> int:
    """Relay until the task exits and return its exit code as a shell would, or return 0 when `keys` are typed.

    `is_terminal` says whether the task has a terminal. If `keys` is None, standard input is not read. Raises Incomplete
    if output was missed or no exit code arrives, and OSError if output cannot be written.
    """
    is_keyboard = keys is not None and os.isatty(STANDARD_INPUT)
    mode: contextlib.AbstractContextManager[None] = contextlib.nullcontext()
    if keys is not None and is_keyboard:
        mode = raw_terminal() if is_terminal else line_terminal(keys[-1:])
    status: int | None = None
    is_detached = True  # stays true if the detach keys cancel the loop below
    has_missed_output = False
    sys.stdout.flush()
    with mode, restored_screen() as screen:
        async with open_unwrapping_nursery() as nursery:
            if is_terminal:
                nursery.start_soon(_send_size_changes, task)
            if keys is not None:
                detach_filter = DetachFilter(keys) if is_keyboard else None
                nursery.start_soon(_forward_input, task, detach_filter, nursery.cancel_scope)
            async for frame in task.frames():
                if isinstance(output := frame.get("shown"), str):
                    data = output.encode("latin-1")
                    screen.observe(data)
                    # In a thread, so that a container's output is still received while a pipe is full.
                    await trio.to_thread.run_sync(write_all, STANDARD_OUTPUT, data, abandon_on_cancel=True)
                elif "missed" in frame:
                    has_missed_output = True
                elif "exit" in frame:
                    status = int(frame["exit"])
            is_detached = False
            nursery.cancel_scope.cancel()
    if status is None and not is_detached:  # A launcher kills its tasks and exits when its node dies.
        raise Incomplete("the task was killed, because its node stopped", SIGNALED + signal.SIGKILL)
    code = status or 0
    if code < 0:  # the negated number of the signal that killed the task
        code = SIGNALED - code
    if has_missed_output:
        raise Incomplete("some output was skipped, because it was not read in time; see: swarmtui logs", code or 1)
    return code


async def _receive_frames(stream: trio.SocketStream) -> AsyncIterator[dict[str, Any]]:
    reader = LauncherFrameReader()
    with contextlib.suppress(trio.BrokenResourceError, BadLauncherFrame):
        async for data in stream:
            for frame in reader.feed(bytes(data)):
                if frame is not None:
                    yield frame


async def _forward_input(task: TaskEndpoint, detach: DetachFilter | None, scope: trio.CancelScope) -> None:
    """Forward standard input to the task, and cancel `scope` on the detach sequence."""
    with contextlib.suppress(trio.BrokenResourceError):
        while data := await read_input():
            forwarded = data if detach is None else detach.filter_input(data)
            if forwarded:
                await task.send(type=forwarded.decode("latin-1"))
            if detach is not None and detach.is_complete:
                scope.cancel()
                return
        await task.send(eof=True)


async def _send_size_changes(task: TaskEndpoint) -> None:
    with contextlib.suppress(trio.BrokenResourceError):
        await watch_terminal_size(lambda rows, columns: task.send(size=[rows, columns]))
