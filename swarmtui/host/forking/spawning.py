"""Starts a node process, either in a new interpreter or through the `fork_server`.

Either way the host holds the writing end of the power pipe, which no other process ever has, and waits for the end. A copy
takes milliseconds where an interpreter takes half a second of a core, seven times over when a cluster starts.

No thread is needed for any of it: there may be none to be had.
"""

from __future__ import annotations

import array
import contextlib
import json
import os
import socket
import subprocess
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import Any, Protocol

import attrs
import trio

from swarmtui.datadir.process_identity import ProcessName
from swarmtui.host.forking.fork_server import MESSAGE_BYTES_MAX
from swarmtui.platforms.linux_calls import open_process
from swarmtui.util.descriptors import as_given
from swarmtui.util.local_sockets import runs_commands, warm_socket_path

FORK_LIMIT_S = 15.0  # the fork server may still be importing on a slow machine
LOOK_S = 0.05  # at a process whose end no signal tells


class NodeProcess(Protocol):
    """A node's process, not reaped before `wait` returns: until then the pid is surely its own."""

    @property
    def pid(self) -> int: ...

    @property
    def pipe(self) -> trio.abc.SendStream:
        """The writing end of its power pipe."""

    async def wait(self) -> int | None:
        """Its exit status, or minus the signal that ended it; None if it ended and its status is lost."""


Spawn = Callable[[Path, int], Awaitable[NodeProcess]]
"""Makes the process of the node that lives in this directory; standard output and error go to the file descriptor. Raises
OSError."""


class Handle:
    """Waits for the end of a process that is not ours to wait for: by a pidfd, or, where Python or the kernel has none (or no
    descriptor is left), by looking."""

    def __init__(self, pid: int) -> None:
        self._name = ProcessName.of(pid)
        self._pidfd = -1
        with contextlib.suppress(OSError):
            self._pidfd = open_process(pid)

    async def wait(self) -> None:
        """Once, until it has ended."""
        try:
            if self._pidfd >= 0:
                await trio.lowlevel.wait_readable(self._pidfd)
            while self._name is not None and self._name.find() is not None:  # noqa: ASYNC110  it is no child of ours
                await trio.sleep(LOOK_S)
        finally:
            self.close()

    def close(self) -> None:
        if self._pidfd >= 0:
            os.close(self._pidfd)
        self._pidfd = -1


# -------------------------------------------------------------------------------------------------- fresh interpreters


@attrs.frozen
class FreshProcess:
    """A process of its own making."""

    process: subprocess.Popen[bytes]
    pipe: trio.abc.SendStream

    @property
    def pid(self) -> int:
        return self.process.pid

    async def wait(self) -> int | None:
        await Handle(self.pid).wait()
        # On macOS, setting the clock shifts psutil's start times, so the handle may take a live process for gone.
        while (status := self.process.poll()) is None:  # noqa: ASYNC110
            await trio.sleep(LOOK_S)
        return status


def spawn_fresh(command: Callable[[Path], Sequence[str]]) -> Spawn:
    """Nodes as commands."""

    async def spawn(directory: Path, log: int) -> NodeProcess:
        read_end, write_end = os.pipe()
        try:
            process = subprocess.Popen(  # noqa: ASYNC220  a matter of milliseconds, and a thread may be refused
                as_given(command(directory)), stdin=read_end, stdout=log, stderr=log, cwd="/", process_group=0
            )
        except BaseException:
            os.close(write_end)
            raise
        finally:
            os.close(read_end)
        return FreshProcess(process, trio.lowlevel.FdStream(write_end))

    return spawn


# ---------------------------------------------------------------------------------------------------------- copies


class ForkServerGone(OSError):
    """It has ended: no more copies."""


@attrs.define(eq=False)
class ForkedProcess:
    pid: int
    pipe: trio.abc.SendStream
    handle: Handle  # tells the end even if the status is lost
    let_reap: Callable[[int], Awaitable[None]]
    told: trio.Event = attrs.field(factory=trio.Event)
    status: int | None = None

    async def wait(self) -> int | None:
        """The fork server tells; without it, the kernel tells that it is over."""
        await self.let_reap(self.pid)
        await self.told.wait()
        if self.status is None:
            await self.handle.wait()
        self.handle.close()
        return self.status


class ForkServer:
    """The host's end of the fork server. `run` hears what it tells, until it ends."""

    def __init__(self, control: socket.socket) -> None:
        self._control = trio.socket.from_stdlib_socket(control)
        self._copies: dict[int, ForkedProcess] = {}
        self._asked: dict[int, trio.MemorySendChannel[dict[str, int]]] = {}
        self._last = 0
        self._gone = False

    async def run(self) -> None:
        try:
            while data := await self._control.recv(MESSAGE_BYTES_MAX):
                self._receive(json.loads(data))
        except (OSError, ValueError):
            pass  # the same as its end
        finally:
            self._gone = True
            for channel in self._asked.values():
                channel.close()
            for copy in self._copies.values():
                copy.told.set()
            self._control.close()

    async def spawn(self, directory: Path, log: int) -> NodeProcess:
        """A copy that is the node of this directory. Raises ForkServerGone, OSError."""
        read_end, write_end = os.pipe()
        try:
            pid = await self._ask(directory, [read_end, log])
        except BaseException:
            os.close(write_end)
            raise
        finally:
            os.close(read_end)
        copy = ForkedProcess(pid, trio.lowlevel.FdStream(write_end), Handle(pid), self._let_reap)
        self._copies[pid] = copy
        if self._gone:
            copy.told.set()
        return copy

    async def offer_commands(self, directory: Path, cluster_id: str) -> str:
        """The path of the socket at which it does from now on; "" if it does not."""
        with contextlib.suppress(OSError):
            if runs_commands():
                path = warm_socket_path(cluster_id, os.getpid())
                await self._send({"commands": path, "directory": str(directory)})
                return path
        return ""

    async def _let_reap(self, pid: int) -> None:
        """A copy is not reaped before we have said that we have seen it."""
        with contextlib.suppress(OSError, trio.ClosedResourceError):  # the fork server has exited, and `run` says so
            await self._send({"seen": pid})

    async def _ask(self, directory: Path, descriptors: list[int]) -> int:
        self._last += 1
        number = self._last
        send, receive = trio.open_memory_channel[dict[str, int]](1)
        self._asked[number] = send
        try:
            await self._send({"fork": str(directory), "number": number}, descriptors)
            with trio.fail_after(FORK_LIMIT_S):
                answer = await receive.receive()
        except (trio.EndOfChannel, trio.TooSlowError):
            raise ForkServerGone("the fork server is not responding") from None
        finally:
            self._asked.pop(number, None)
        if "refused" in answer:
            raise OSError(answer["refused"], os.strerror(answer["refused"]))
        return answer["forked"]

    async def _send(self, message: dict[str, Any], descriptors: Sequence[int] = ()) -> None:
        if self._gone:
            raise ForkServerGone("the fork server has exited")
        passed = [(socket.SOL_SOCKET, socket.SCM_RIGHTS, array.array("i", descriptors))] if descriptors else []
        await self._control.sendmsg([json.dumps(message).encode()], passed)

    def _receive(self, message: dict[str, int]) -> None:
        if "number" in message:
            channel = self._asked.get(message["number"])
            if channel is not None:
                channel.send_nowait(message)
        elif "ended" in message:
            copy = self._copies.pop(message["ended"], None)
            if copy is not None:
                copy.status = message["status"]
                copy.told.set()


def spawn_forks(fork_server: ForkServer, otherwise: Spawn) -> Spawn:
    """Copies as long as there is a fork server, then fresh interpreters."""

    async def spawn(directory: Path, log: int) -> NodeProcess:
        try:
            return await fork_server.spawn(directory, log)
        except ForkServerGone:
            return await otherwise(directory, log)

    return spawn
