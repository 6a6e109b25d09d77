"""Starts a node process, either in a new interpreter or through the `fork_server`.

A fork takes milliseconds, whereas a new interpreter takes half a second of CPU time per node. Either way, only the host
holds the write end of the node's power pipe. Nothing here uses a thread, because the system may refuse one.
"""

import array
import contextlib
import json
import os
import socket
import subprocess
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import Any, Protocol

import trio
from msgspec import Struct, field

from swarmtui.datadir.process_identity import ProcessName
from swarmtui.host.forking.early_nodes import EarlyNodes, start_interpreter
from swarmtui.host.forking.fork_server import MESSAGE_BYTES_MAX
from swarmtui.host.processes import NodeTree, SignalledTree
from swarmtui.platforms.linux_calls import open_process
from swarmtui.util.local_sockets import is_warm_process_enabled, warm_socket_path

FORK_TIMEOUT_S = 15.0  # the fork server may still be importing on a slow machine
POLL_INTERVAL_S = 0.05  # for processes whose exit cannot be awaited with a pidfd


class NodeProcess(Protocol):
    """A node's process. It is not reaped before `wait` is called, so its pid cannot be reused until then."""

    @property
    def pid(self) -> int: ...

    @property
    def pipe(self) -> trio.abc.SendStream:
        """The write end of the node's power pipe."""

    def tree(self) -> NodeTree:
        """Return the handle that pauses and kills the node. Call this before `wait`. Raises ProcessLookupError."""

    async def wait(self) -> int | None:
        """Wait for the exit and return the status, the negated signal number, or None if the status is unknown."""


Spawn = Callable[[Path, int], Awaitable[NodeProcess]]
"""A function that starts a directory's node and sends its output to a file descriptor. Raises OSError."""


class ProcessHandle:
    """Waits for the exit of any process: with a pidfd where one is available, otherwise by polling."""

    def __init__(self, pid: int) -> None:
        self._name = ProcessName.of(pid)
        self._pidfd = -1
        with contextlib.suppress(OSError):
            self._pidfd = open_process(pid)

    async def wait(self) -> None:
        try:
            if self._pidfd >= 0:
                await trio.lowlevel.wait_readable(self._pidfd)
            while self._name is not None and self._name.find() is not None:  # noqa: ASYNC110  it is no child of ours
                await trio.sleep(POLL_INTERVAL_S)
        finally:
            self.close()

    def close(self) -> None:
        if self._pidfd >= 0:
            os.close(self._pidfd)
        self._pidfd = -1


# -------------------------------------------------------------------------------------------------- fresh interpreters


class FreshProcess(Struct, frozen=True):
    """A node process that runs in a new interpreter."""

    process: subprocess.Popen[bytes]
    pipe: trio.abc.SendStream

    @property
    def pid(self) -> int:
        return self.process.pid

    def tree(self) -> NodeTree:
        return SignalledTree(self.pid)

    async def wait(self) -> int | None:
        await ProcessHandle(self.pid).wait()
        # Confirm the exit. On macOS, setting the clock changes psutil's start times, so the wait above can end early.
        while (status := self.process.poll()) is None:  # noqa: ASYNC110
            await trio.sleep(POLL_INTERVAL_S)
        return status


def interpreter_spawner(command: Callable[[Path], Sequence[str]], early_nodes: EarlyNodes) -> Spawn:
    """Return a Spawn that runs each node with the command line that `command` builds, unless it was started early."""

    async def spawn(directory: Path, log: int) -> NodeProcess:
        interpreter = early_nodes.take(directory, log) or start_interpreter(command(directory), log)
        return FreshProcess(interpreter.process, trio.lowlevel.FdStream(interpreter.pipe))

    return spawn


# --------------------------------------------------------------------------------------------------------- forked nodes


class ForkServerGone(OSError):
    """The fork server has exited or does not respond."""


class ForkedProcess(Struct, eq=False):
    """A node process that the fork server has forked. It is the server's child, so only the server can reap it."""

    pid: int
    pipe: trio.abc.SendStream
    handle: ProcessHandle  # detects the exit even if the fork server is gone
    allow_reap: Callable[[int], Awaitable[None]]  # tells the fork server that it may reap this pid
    exit_reported: trio.Event = field(default_factory=trio.Event)  # also set when the fork server is gone
    status: int | None = None

    def tree(self) -> NodeTree:
        return SignalledTree(self.pid)

    async def wait(self) -> int | None:
        """Wait for the fork server to report the exit status. If the server is gone, wait for the exit itself."""
        await self.allow_reap(self.pid)
        await self.exit_reported.wait()
        if self.status is None:
            await self.handle.wait()
        self.handle.close()
        return self.status


class ForkServer:
    """The host's connection to the fork server. `run` receives the server's messages until it exits."""

    def __init__(self, control: socket.socket) -> None:
        self._control = trio.socket.from_stdlib_socket(control)
        self._forks: dict[int, ForkedProcess] = {}  # by pid
        # The channel that awaits the response to each request, by the request's number.
        self._pending: dict[int, trio.MemorySendChannel[dict[str, int]]] = {}
        self._last_request = 0
        self._is_gone = False

    async def run(self) -> None:
        try:
            while data := await self._control.recv(MESSAGE_BYTES_MAX):
                self._receive(json.loads(data))
        except OSError, ValueError:
            pass  # treated like the server's exit
        finally:
            self._is_gone = True
            for channel in self._pending.values():
                channel.close()
            for fork in self._forks.values():
                fork.exit_reported.set()
            self._control.close()

    async def spawn(self, directory: Path, log: int) -> NodeProcess:
        """Fork the node of this directory. Raises ForkServerGone or another OSError."""
        read_end, write_end = os.pipe()
        try:
            pid = await self._request_fork(directory, [read_end, log])
        except BaseException:
            os.close(write_end)
            raise
        finally:
            os.close(read_end)
        fork = ForkedProcess(pid, trio.lowlevel.FdStream(write_end), ProcessHandle(pid), self._allow_reaping)
        self._forks[pid] = fork
        if self._is_gone:
            fork.exit_reported.set()
        return fork

    async def listen_for_commands(self, directory: Path, cluster_id: str) -> str:
        """Have the fork server listen for commands. Return the socket's path, or "" if that is disabled or fails."""
        with contextlib.suppress(OSError):
            if is_warm_process_enabled():
                path = warm_socket_path(cluster_id, os.getpid())
                await self._send({"commands": path, "directory": str(directory)})
                return path
        return ""

    async def _allow_reaping(self, pid: int) -> None:
        with contextlib.suppress(OSError, trio.ClosedResourceError):  # the fork server has exited, which `run` handles
            await self._send({"seen": pid})

    async def _request_fork(self, directory: Path, descriptors: list[int]) -> int:
        """Have the fork server fork a node, and return its pid. `descriptors` are the node's input and its log."""
        self._last_request += 1
        number = self._last_request
        send, receive = trio.open_memory_channel[dict[str, int]](1)
        self._pending[number] = send
        try:
            await self._send({"fork": str(directory), "number": number}, descriptors)
            with trio.fail_after(FORK_TIMEOUT_S):
                answer = await receive.receive()
        except trio.EndOfChannel, trio.TooSlowError:
            raise ForkServerGone("the fork server is not responding") from None
        finally:
            self._pending.pop(number, None)
        if "refused" in answer:
            raise OSError(answer["refused"], os.strerror(answer["refused"]))
        return answer["forked"]

    async def _send(self, message: dict[str, Any], descriptors: Sequence[int] = ()) -> None:
        if self._is_gone:
            raise ForkServerGone("the fork server has exited")
        ancillary_data = [(socket.SOL_SOCKET, socket.SCM_RIGHTS, array.array("i", descriptors))] if descriptors else []
        await self._control.sendmsg([json.dumps(message).encode()], ancillary_data)

    def _receive(self, message: dict[str, int]) -> None:
        if "number" in message:
            channel = self._pending.get(message["number"])
            if channel is not None:
                channel.send_nowait(message)
        elif "ended" in message:
            fork = self._forks.pop(message["ended"], None)
            if fork is not None:
                fork.status = message["status"]
                fork.exit_reported.set()


def forking_spawner(fork_server: ForkServer, fallback: Spawn) -> Spawn:
    """Return a Spawn that uses the fork server, and falls back to `fallback` once the server is gone."""

    async def spawn(directory: Path, log: int) -> NodeProcess:
        try:
            return await fork_server.spawn(directory, log)
        except ForkServerGone:
            return await fallback(directory, log)

    return spawn
