"""The node's client for its launcher: starts it, asks it to start and signal tasks, and receives their exit status.

If the launcher is killed, the kernel kills every task's main process. `LauncherLink.run` then kills the remaining
processes, reports every task as lost, and starts a new launcher.
"""

import array
import contextlib
import itertools
import os
import socket
import subprocess
from collections.abc import Awaitable, Callable
from typing import Any

import trio
from msgspec import Struct, field

from swarmtui.agent.launcher.bundle import launcher_program
from swarmtui.agent.launcher.cgroups import Limits
from swarmtui.agent.launcher.frames import (
    BadLauncherFrame,
    ExitNotification,
    Frame,
    LauncherFrameReader,
    pack,
    to_bytes,
    to_text,
)
from swarmtui.agent.launcher.trees import kill
from swarmtui.platforms.parenthood import become_subreaper
from swarmtui.platforms.process_table import with_descendants
from swarmtui.platforms.processes import scan
from swarmtui.util.descriptors import with_original_limit
from swarmtui.util.threads import run_in_thread

REQUEST_LIMIT_S = 30.0  # The launcher normally responds within milliseconds.
CLOSE_LIMIT_S = 5.0  # how long to wait for a closed launcher to kill its tasks and exit
ADOPTED_LIMIT_S = 5.0  # how long to keep killing the processes that the node inherits from a dead launcher
ADOPTED_PAUSE_S = 0.002
EXIT_POLL_S = 0.01
RECEIVE_BYTES = 64 * 1024
RESTART_PAUSE_S = 0.1
RESTART_PAUSE_MAX_S = 5.0


class LauncherLost(Exception):
    """The launcher died before it responded. Its tasks are dead."""


class LauncherRefused(Exception):
    """A request failed. If a program could not be started, `step` is fork, chdir or exec, and `number` the errno."""

    def __init__(self, text: str, step: str = "", number: int = 0) -> None:
        super().__init__(text)
        self.step = step
        self.number = number


class ProcessExit(Struct, frozen=True):
    """How a task ended. `status` is the exit code of its main process, or minus the signal that killed it.

    `reason` says why the launcher killed the task, or which processes it could not kill. `lost` means that the launcher
    itself was killed.
    """

    status: int
    last_line: str = ""
    lost: bool = False
    reason: str = ""
    exceeded_limit: str = ""
    has_daemonized: bool = False


def _process_exit(notification: ExitNotification) -> ProcessExit:
    return ProcessExit(
        notification.status,
        notification.last_error_line,
        reason=notification.reason,
        exceeded_limit=notification.exceeded_limit,
        has_daemonized=notification.has_daemonized,
    )


class ProcessContext(Struct, frozen=True):
    """A running task's environment (as NAME=value) and working directory, as raw bytes."""

    environment: tuple[bytes, ...]
    directory: bytes
    socket: str = ""  # path of the socket for an attaching client
    is_terminal: bool = False  # whether the task's standard streams are a terminal
    reads: bool = False  # whether the task's standard input is open


class Child:
    """The main process of a task."""

    def __init__(self) -> None:
        self.pid = 0
        self._ended = trio.Event()
        self._exit: ProcessExit | None = None

    async def wait(self) -> ProcessExit:
        """Wait until the task and all its descendants have exited."""
        await self._ended.wait()
        assert self._exit is not None
        return self._exit

    def set_exit(self, result: ProcessExit) -> None:
        self._exit = result
        self._ended.set()


def start_launcher(node_name: str = "") -> LauncherLink:
    """Start this node's launcher. Call this first in the node's process. `node_name` only labels it in `ps`.

    The node becomes a child subreaper, so that it inherits the tasks' processes if the launcher is killed.
    """
    become_subreaper()
    process, connection = _start(node_name)
    return LauncherLink(node_name, process, connection)


def _start(node_name: str) -> tuple[subprocess.Popen[bytes], socket.socket]:
    node_end, launcher_end = socket.socketpair()
    try:
        with launcher_end, launcher_program() as (command, descriptors):
            process = subprocess.Popen(
                with_original_limit([*command, node_name or "node"]),
                stdin=launcher_end.fileno(),
                pass_fds=descriptors,
                cwd="/",  # Do not keep a directory busy that the user may want to remove.
                start_new_session=True,  # Do not receive the terminal's Ctrl-C.
            )
    except OSError:
        node_end.close()
        raise
    return process, node_end


def _kill_adopted_orphans() -> bool:
    """Kill the processes inherited from a dead launcher, with their descendants. Return True if there were none.

    Each task starts its own session, so the inherited processes are this process's children in other sessions.
    """
    session = os.getsid(0)
    table = scan()
    adopted = [process for process in table.values() if process.parent == os.getpid() and process.session != session]
    kill([process for process in with_descendants(adopted, table) if not process.zombie], os.getpgrp())
    for process in adopted:
        with contextlib.suppress(ChildProcessError):
            os.waitpid(process.pid, os.WNOHANG)
    return not adopted


class LauncherLink:
    """The connection to one node's launcher, which is restarted if it dies. Requests work only while `run` runs."""

    def __init__(self, node_name: str, process: subprocess.Popen[bytes], connection: socket.socket) -> None:
        self._node_name = node_name
        self._process = process
        self._connection: socket.socket | None = connection
        self._stream: trio.SocketStream | None = None
        self._request_numbers = itertools.count(1)
        self._pending: dict[int, _PendingRequest] = {}
        self._children: dict[str, Child] = {}
        self._output_failures: dict[str, str] = {}  # why output could not be stored, keyed by task ID
        self._send_lock = trio.Lock()
        self._ready = trio.Event()
        self.on_output_lost: Callable[[str, str], None] = lambda task_id, reason: None

    @property
    def pid(self) -> int:
        """The launcher's PID. Pausing a node must leave this process running, so that it notices the node's death."""
        return self._process.pid

    @property
    def running(self) -> frozenset[str]:
        """The IDs of the tasks that were started and whose exit has not been reported."""
        return frozenset(self._children)

    async def run(
        self, on_lost: Callable[[], Awaitable[None]], *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED
    ) -> None:
        """Receive from the launcher until cancelled; the launcher then kills all tasks and exits.

        If the launcher dies, `on_lost` is awaited before its tasks are reported as lost and a new launcher is started.
        """
        pause_s = RESTART_PAUSE_S
        try:
            self._open_stream()
            task_status.started()
            while True:
                began = trio.current_time()
                await self._receive()
                if trio.current_time() - began > RESTART_PAUSE_MAX_S:
                    pause_s = RESTART_PAUSE_S
                await self._clean_up_after_death(on_lost)
                while self._connection is None:
                    await trio.sleep(pause_s)
                    pause_s = min(pause_s * 2, RESTART_PAUSE_MAX_S)
                    # The system may be out of processes, so keep retrying. Pending requests time out meanwhile.
                    with contextlib.suppress(OSError):
                        self._process, self._connection = _start(self._node_name)
                self._open_stream()
        finally:
            self.close()
            with trio.move_on_after(CLOSE_LIMIT_S, shield=True):
                await self._wait_for_exit()

    def _open_stream(self) -> None:
        if self._connection is None:
            raise RuntimeError("run was called on a link that is closed")
        self._stream = trio.SocketStream(trio.socket.from_stdlib_socket(self._connection))
        self._ready.set()

    async def _wait_for_exit(self) -> None:
        """Wait until the launcher has exited. This polls, because the system may be out of threads."""
        while self._process.poll() is None:  # noqa: ASYNC110  (the kernel sets no event)
            await trio.sleep(EXIT_POLL_S)

    async def _receive(self) -> None:
        """Handle frames from the launcher until the connection ends."""
        assert self._stream is not None
        reader = LauncherFrameReader()
        try:
            while data := await self._stream.receive_some(RECEIVE_BYTES):
                for frame in reader.feed(data):
                    if frame is not None:
                        self._handle_frame(frame)
        except trio.BrokenResourceError, trio.ClosedResourceError, BadLauncherFrame:
            return

    def _handle_frame(self, frame: Frame) -> None:
        if "lost" in frame:
            self._output_failures[str(frame["lost"])] = str(frame["reason"])
            self.on_output_lost(str(frame["lost"]), str(frame["reason"]))
            return
        task = frame.get("exit")
        if isinstance(task, str):
            child = self._children.pop(task, None)
            if child is not None:
                child.set_exit(_process_exit(ExitNotification(frame)))
            return
        pending = self._pending.pop(frame.get("n") or 0, None)
        if pending is not None:
            pending.frame = frame
            pending.event.set()

    async def _clean_up_after_death(self, on_lost: Callable[[], Awaitable[None]]) -> None:
        self._ready = trio.Event()
        if self._stream is not None:
            await self._stream.aclose()
        self._stream = self._connection = None
        await self._wait_for_exit()
        with trio.move_on_after(ADOPTED_LIMIT_S):
            while not await run_in_thread(_kill_adopted_orphans):  # noqa: ASYNC110  (their exit sets no event)
                await trio.sleep(ADOPTED_PAUSE_S)
        await on_lost()
        for pending in self._pending.values():
            pending.event.set()
        self._pending.clear()
        for child in self._children.values():
            child.set_exit(ProcessExit(-9, lost=True))  # -9 means killed by SIGKILL
        self._children.clear()

    def close(self) -> None:
        """Close the connection, which makes the launcher kill all remaining tasks and exit."""
        if self._stream is not None:
            self._stream.socket.close()
        if self._connection is not None:
            self._connection.close()
        self._stream = self._connection = None

    # ---- requests ----

    async def spawn(
        self,
        task_id: str,
        argv: list[str],
        env: dict[str, str],
        cwd: str,
        output: str,
        stdin_kind: str = "",
        limits: Limits | None = None,
        *,
        owner: int = 0,
    ) -> Child:
        """Start a task's program. Raises LauncherRefused and LauncherLost.

        `stdin_kind` is described in `streams`, and `owner` is the UID that should own the streams. `output` is
        the directory for the program's output, or "" to store none.
        """
        child = Child()
        try:
            frame = {
                "do": "spawn",
                "task": task_id,
                "argv": [to_text(word) for word in argv],
                "env": {to_text(key): to_text(value) for key, value in env.items()},
                "cwd": to_text(cwd),
                "output": to_text(output),
                "input": stdin_kind,
                "limits": limits,
                "owner": owner,
            }
        except UnicodeError as error:
            raise LauncherRefused(f"the command or environment is not valid text: {error}") from None
        if self._children.setdefault(task_id, child) is not child:
            raise LauncherRefused(f"task {task_id} is already running")
        try:
            with trio.CancelScope(shield=True):  # Otherwise a cancellation could lose a started process.
                child.pid = int((await self._request(frame))["pid"])
        except LauncherRefused, LauncherLost:
            if self._children.get(task_id) is child:
                del self._children[task_id]
            raise
        return child

    async def record(self, task_id: str, output: str, pipes: tuple[int, int]) -> Child:
        """Have the launcher store a container's output from `pipes`, the read ends of its stdout and stderr.

        The returned `Child` ends when both pipes do. The caller closes its own descriptors. Raises LauncherRefused and
        LauncherLost.
        """
        child = Child()
        if self._children.setdefault(task_id, child) is not child:
            raise LauncherRefused(f"task {task_id} is already running")
        try:
            with trio.CancelScope(shield=True):
                await self._request({"do": "record", "task": task_id, "output": to_text(output)}, pipes)
        except LauncherRefused, LauncherLost:
            if self._children.get(task_id) is child:
                del self._children[task_id]
            raise
        return child

    def output_failure(self, task_id: str) -> str:
        """Return why some output of a task could not be stored, or "". This outlasts the task's exit."""
        return self._output_failures.get(task_id, "")

    def forget_output_failure(self, task_id: str) -> None:
        self._output_failures.pop(task_id, None)

    async def take_unstored_output(self, task_id: str) -> tuple[list[str], str]:
        """Return the new lines of JSON that could not be written to the task's output file, and `output_failure`."""
        if failure := self.output_failure(task_id):
            with contextlib.suppress(LauncherRefused, LauncherLost):
                response = await self._request({"do": "unstored", "task": task_id})
                return response["lines"].splitlines(), failure
        return [], failure

    async def set_cleanup_command(self, argv: list[str]) -> None:
        """Set the command that the launcher runs when this node dies; [] clears it. A restarted launcher has none."""
        await self._request({"do": "finally", "argv": argv})

    async def signal(self, task_id: str, number: int, grace_s: float = 0.0) -> None:
        """Signal the task's main process.

        If the signal kills the main process, its orphaned children get the signal too, and SIGKILL after `grace_s`.
        """
        await self._request({"do": "signal", "task": task_id, "signal": number, "patience": float(grace_s)})

    async def enter(self, task_id: str, attach: bool) -> ProcessContext:
        """Return the task's environment and working directory. With `attach`, also open a socket for one client."""
        frame = await self._request({"do": "enter", "task": task_id, "attach": attach})
        variables = tuple(to_bytes(f"{name}={value}") for name, value in frame["env"].items())
        return ProcessContext(
            variables, to_bytes(frame["cwd"]), frame.get("socket", ""), frame["terminal"], frame["reads"]
        )

    async def kill(self, task_id: str) -> None:
        """Send SIGKILL to all processes of the task."""
        await self._request({"do": "kill", "task": task_id})

    async def freeze(self, task_id: str) -> None:
        """Send SIGSTOP to all processes of the task."""
        await self._request({"do": "freeze", "task": task_id})

    async def thaw(self, task_id: str) -> None:
        """Send SIGCONT to all processes of the task."""
        await self._request({"do": "thaw", "task": task_id})

    async def _request(self, frame: Frame, descriptors: tuple[int, ...] = ()) -> dict[str, Any]:
        """Send a request, passing `descriptors` along, and return the response."""
        with trio.move_on_after(REQUEST_LIMIT_S):
            await self._ready.wait()
        if self._stream is None:
            raise LauncherLost("the launcher exited and cannot be restarted")
        number = next(self._request_numbers)
        try:
            data = pack({**frame, "n": number})
        except BadLauncherFrame as error:
            raise LauncherRefused(str(error)) from None
        pending = self._pending[number] = _PendingRequest()
        try:
            with trio.fail_after(REQUEST_LIMIT_S):
                async with self._send_lock:
                    with trio.CancelScope(shield=True):  # A partly sent frame would corrupt the connection.
                        if descriptors:
                            rights = (socket.SOL_SOCKET, socket.SCM_RIGHTS, array.array("i", descriptors))
                            sent_bytes = await self._stream.socket.sendmsg([data], [rights])
                            data = data[sent_bytes:]
                        await self._stream.send_all(data)
                await pending.event.wait()
        except (trio.BrokenResourceError, trio.ClosedResourceError, trio.TooSlowError) as error:
            raise LauncherLost(f"the launcher is not responding: {str(error) or 'timed out'}") from None
        finally:
            self._pending.pop(number, None)
        if pending.frame is None:
            raise LauncherLost("the launcher was killed")
        if "error" in pending.frame:
            reply = pending.frame
            raise LauncherRefused(str(reply["error"]), str(reply.get("step", "")), int(reply.get("errno", 0)))
        return pending.frame


class _PendingRequest(Struct, eq=False):
    event: trio.Event = field(default_factory=trio.Event)
    frame: Frame | None = None  # the response; stays None if the launcher dies first
