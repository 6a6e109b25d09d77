"""Runs a child program with this process's standard streams and returns its exit code.

The program runs under a supervisor process (`agent.launcher.program_parent`). The supervisor kills the program and its
descendants on request, when its time runs out, or when this process dies, even by SIGKILL. It keeps working while this
process or the program is suspended.

In a terminal the program stays in our process group, so that it can prompt there and Ctrl-C and Ctrl-Z reach it;
elsewhere it gets its own group. Signals sent to this process are forwarded to it.
"""

import contextlib
import errno
import os
import shutil
import signal
import socket
import subprocess
import sys
from collections.abc import AsyncIterator, Callable, Mapping, Sequence

import attrs
import trio

from swarmtui.commands.framework.errors import FailedWith
from swarmtui.commands.framework.signals import INTERRUPTING_SIGNALS, InterruptedExit, receive_unless_ignored
from swarmtui.commands.interactive.lent_terminal import SavedTerminal, has_controlling_terminal
from swarmtui.commands.interactive.local_terminal import SIGNALED
from swarmtui.paths import PACKAGE_PARENT
from swarmtui.platforms.processes import LIBRARY_PATH
from swarmtui.util.window import STANDARD_OUTPUT

# The exit codes that shells use.
NOT_FOUND = 127
NOT_EXECUTABLE = 126
PROGRAM_PARENT = PACKAGE_PARENT / "swarmtui" / "agent" / "launcher" / "program_parent.py"
TIME_UPDATE_INTERVAL_S = 0.25  # interval at which the supervisor is sent the remaining time
POLL_INTERVAL_S = 0.2
RESULT_BYTES = 256


async def run_program(
    argv: Sequence[str],
    environment: Mapping[str, str],
    grace_s: float,
    time_left_s: Callable[[], float] | None = None,
    directory: str = "",
    *,
    fails_on_signal: bool = False,
) -> int:
    """Run the program and return its exit code, or 128 + n after signal n. Raises FailedWith if it cannot be started.

    On cancellation the program gets SIGTERM, and SIGKILL after `grace_s`. None of its processes outlives this call.

    `time_left_s` is polled for the remaining run time. The supervisor enforces that deadline even if this
    process is suspended or hangs. An empty `directory` means the current one.

    With `fails_on_signal`, a forwarded signal gives an `InterruptedExit`, which is never 0. The docker command needs
    this, because it exits with 0 when it is interrupted.
    """
    has_own_group = not has_controlling_terminal()
    with receive_unless_ignored(*INTERRUPTING_SIGNALS) as signals:
        terminal = SavedTerminal()
        program = _start_program(argv, environment, has_own_group, directory)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(_forward_signals, signals, program)
            if time_left_s is not None:
                nursery.start_soon(_send_time_left, program, time_left_s)
            try:
                await program.wait_for_exit()
            finally:
                with trio.CancelScope(shield=True):
                    await program.stop(grace_s)
                # In a pipeline, the terminal's modes may be those of a pager that is still running.
                if program.was_killed or os.isatty(STANDARD_OUTPUT):
                    terminal.restore(was_interrupted=program.was_interrupted)
                nursery.cancel_scope.cancel()
    code = program.exit_code(argv[0])
    if fails_on_signal and program.forwarded_signal:
        return InterruptedExit.of(code, program.forwarded_signal)
    return code


async def wait_for_pid(pid: int) -> None:
    """Wait until a process that is not our child has exited."""
    with contextlib.suppress(ProcessLookupError):
        while True:
            with contextlib.suppress(PermissionError):  # the process exists but belongs to another user
                os.kill(pid, 0)
            await trio.sleep(POLL_INTERVAL_S)


@attrs.define(eq=False)
class _Program:
    """A running program, controlled through a socket to its supervisor."""

    _supervisor: subprocess.Popen[bytes]
    _control: trio.socket.SocketType
    _result: bytes = b""  # the supervisor's report: `ended STATUS` or `refused ERRNO`
    _has_exited: bool = False
    _was_stopped: bool = False
    forwarded_signal: int = 0  # the last one, or 0

    @property
    def was_killed(self) -> bool:
        """Whether SIGKILL or SIGTERM ended the program. Without a report, the supervisor itself was killed."""
        return self._result.decode() in ("", f"ended {-signal.SIGKILL}", f"ended {-signal.SIGTERM}")

    @property
    def was_interrupted(self) -> bool:
        """Whether the program got a signal from us or died of one, so that it may not have cleaned up."""
        if self._result.startswith(b"refused"):
            return False
        return self._was_stopped or bool(self.forwarded_signal) or self.exit_code("") > SIGNALED

    def send(self, command: str, value: float) -> None:
        """Send a command to the supervisor. Commands are short enough to be written atomically."""
        with contextlib.suppress(OSError):
            os.write(self._control.fileno(), f"{command} {value}\n".encode())

    async def wait_for_exit(self) -> None:
        """Wait until the supervisor closes the socket, which means that all of the program's processes are gone."""
        while not self._has_exited:
            try:
                data = await self._control.recv(RESULT_BYTES)
            except ConnectionResetError:
                data = b""
            self._result += data
            self._has_exited = not data

    async def stop(self, grace_s: float) -> None:
        """Send SIGTERM, kill the program after `grace_s`, and wait until it has exited."""
        if not self._has_exited:
            self._was_stopped = True
            self.send("signal", signal.SIGTERM)
            self.send("signal", signal.SIGCONT)  # a suspended program cannot handle SIGTERM
            with trio.move_on_after(grace_s):
                await self.wait_for_exit()
        with contextlib.suppress(OSError):
            self._control.shutdown(socket.SHUT_WR)
        await self.wait_for_exit()
        self._control.close()
        self._supervisor.wait()

    def exit_code(self, name: str) -> int:
        """Return the exit code as a shell reports it. Raises FailedWith if the program could not be started."""
        status, _, number = self._result.decode().partition(" ")
        if status == "refused":
            raise FailedWith(f"{name}: {os.strerror(int(number))}", NOT_EXECUTABLE)
        # No result: the supervisor was killed, and the program with it.
        code = int(number) if status else -signal.SIGKILL
        return code if code >= 0 else SIGNALED - code  # a negative code is the number of a signal


def _find_program(name: str, search_path: str, directory: str) -> str:
    """Return the file to start, even if it is not executable, so that starting it gives the reason."""
    if "/" in name:
        path = os.path.join(directory, name)
        if not os.path.exists(path):
            raise FailedWith(f"{name}: {os.strerror(errno.ENOENT)}", NOT_FOUND)
        return path
    if program := shutil.which(name, path=search_path) or shutil.which(name, os.F_OK, search_path):
        return program
    raise FailedWith(f"{name}: no such program in PATH", NOT_FOUND)


def _start_program(
    argv: Sequence[str], environment: Mapping[str, str], has_own_group: bool, directory: str
) -> _Program:
    path = _find_program(argv[0], environment.get("PATH", os.defpath), directory)
    control, supervisor_end = socket.socketpair()
    with supervisor_end:
        supervisor_end.set_inheritable(True)
        arguments = [LIBRARY_PATH, str(supervisor_end.fileno()), str(int(has_own_group)), path, *argv]
        try:
            supervisor = subprocess.Popen(
                [sys.executable, "-S", "-E", str(PROGRAM_PARENT), *arguments],
                env=dict(environment),
                cwd=directory or None,
                close_fds=False,  # pass on the caller's descriptors, as for `<(…)`; our own are not inheritable
                process_group=0 if has_own_group else None,
            )
        except OSError as error:
            control.close()
            raise FailedWith(f"{argv[0]}: {error.strerror}", NOT_EXECUTABLE) from None
    return _Program(supervisor, trio.socket.from_stdlib_socket(control))


async def _forward_signals(signals: AsyncIterator[int], program: _Program) -> None:
    async for number in signals:
        program.forwarded_signal = number
        program.send("signal", number)


async def _send_time_left(program: _Program, time_left_s: Callable[[], float]) -> None:
    while True:
        program.send("left", time_left_s())
        await trio.sleep(TIME_UPDATE_INTERVAL_S)
