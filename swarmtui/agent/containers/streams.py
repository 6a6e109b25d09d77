"""Holds what the engine streams about a task's container: its output, and the signals that it is sent.

    engine ──output──▶ node ──pipes──▶ launcher, which records it

The launcher reads the pipes, so the output is throttled like that of a process. The pipes last for the whole task, from
`start_recording` to `finish_recording`. The engine's streams are opened again after each outage or restart.
"""

import os
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import trio

from swarmtui.agent.launcher.client import Child, LauncherLink
from swarmtui.engine.api import ContainerOutput, Engine, EngineAway, EngineRefused, Signals

STDOUT = 1
LAST_EVENTS_LIMIT_S = 1.0  # how long to wait for events that the engine sent before it became unreachable


class ContainerStreams:
    def __init__(self, engine: Engine, launcher: LauncherLink, *, is_terminal: bool) -> None:
        self._engine = engine
        self._launcher = launcher
        self._is_terminal = is_terminal
        self._recording: Child | None = None  # it ends when the pipes are closed, or the launcher dies
        self._pipes: dict[int, trio.lowlevel.FdStream] = {}  # 1 is stdout and 2 is stderr, as in the engine
        self._write_lock = trio.StrictFIFOLock()  # the program and its hooks share the pipes
        self._has_open_line = False  # whether the program's stdout lacks its last newline
        self._output: ContainerOutput | None = None
        self._signals: Signals | None = None

    # ---- to the launcher ----

    async def start_recording(self, task_id: str, directory: Path) -> None:
        """Create the pipes and pass their read ends to the launcher."""
        out_read, out_write = os.pipe()
        err_read, err_write = os.pipe()
        try:
            self._recording = await self._launcher.record(task_id, str(directory), (out_read, err_read))
        except BaseException:
            for descriptor in (out_read, out_write, err_read, err_write):
                os.close(descriptor)
            raise
        os.close(out_read)
        os.close(err_read)
        self._pipes = {1: trio.lowlevel.FdStream(out_write), 2: trio.lowlevel.FdStream(err_write)}

    async def copy_output(self, on_output: Callable[[int, bytes], None] | None = None) -> None:
        """Copy the output into the pipes, until it ends or either side is gone. `on_output` gets each piece too."""
        if self._output is None:  # The container exited while the engine was unreachable.
            return
        with suppress(EngineAway, trio.BrokenResourceError):
            async for stream, data in self._output:
                if on_output is not None:
                    on_output(stream, data)
                if stream in self._pipes:
                    async with self._write_lock:
                        if stream == STDOUT and data:
                            self._has_open_line = not data.endswith(b"\n")
                        await self._pipes[stream].send_all(data)

    async def add_lines(self, lines: bytes) -> None:
        """Record whole lines from another program in the container. They are dropped once the recording has ended.

        They go to stdout, because the last line of stderr is quoted as the reason for the task's exit.
        """
        if STDOUT not in self._pipes:
            return
        async with self._write_lock:
            separator = b"\n" if self._has_open_line else b""
            self._has_open_line = False
            with suppress(trio.BrokenResourceError, trio.ClosedResourceError):
                await self._pipes[STDOUT].send_all(separator + lines)

    async def wait_for_launcher_loss(self) -> bool:
        """Wait until the recording ends, and return whether that is because the launcher has died."""
        assert self._recording is not None
        recording_exit = await self._recording.wait()
        return recording_exit.lost

    async def finish_recording(self) -> str:
        """Close the pipes and return the last line of standard error."""
        for pipe in self._pipes.values():
            await pipe.aclose()
        if self._recording is None:
            return ""
        recording_exit = await self._recording.wait()
        return recording_exit.last_line

    # ---- from the engine ----

    async def attach(self, container: str) -> None:
        """Receive the output and the signals from now on. Raises EngineAway and EngineRefused."""
        await self.detach()
        self._output = await self._engine.output(container, is_terminal=self._is_terminal)
        await self._subscribe_to_signals(container)

    async def follow_restart(self, container: str, since: str) -> None:
        """Switch to a run that has already begun. Raises EngineAway.

        Attaching would miss its first lines, so this reads the engine's log, if the logging driver keeps one.
        """
        await self.detach()
        try:
            self._output = await self._engine.logs(container, since, is_terminal=self._is_terminal)
        except EngineRefused:
            with suppress(EngineRefused):  # The wait for the exit reports a removed container.
                self._output = await self._engine.output(container, is_terminal=self._is_terminal)
        await self._subscribe_to_signals(container)

    async def _subscribe_to_signals(self, container: str) -> None:
        """Prepare to learn whether the engine stops the container because it shuts down.

        A current Docker Engine accepts no request by then, and has forgotten its events when it is back. Podman leaves
        containers running when its service stops.
        """
        with suppress(EngineRefused):
            if not await self._engine.is_podman():
                self._signals = await self._engine.signals(container)

    async def signals_before_outage(self) -> list[str]:
        """Return the signals that the engine sent the container before it became unreachable."""
        if self._signals is not None:
            with suppress(EngineAway):
                return await self._signals.read(LAST_EVENTS_LIMIT_S)
        return []

    async def detach(self) -> None:
        """Close the engine's streams, if they are open."""
        if self._output is not None:
            await self._output.aclose()
            self._output = None
        if self._signals is not None:
            await self._signals.aclose()
            self._signals = None
