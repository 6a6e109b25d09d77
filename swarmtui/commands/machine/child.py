"""Runs a child program with this process's standard streams and returns its exit code.

Between us and the program stands its supervisor (`agent.launcher.program_parent`): it ends all that the program has started when we say
so, when the time is over that we have given it, and when we are gone, even by SIGKILL. Whatever is stopped, it is not.

In a terminal they all stay in our process group, so that Ctrl-C and Ctrl-Z mean the program; elsewhere it has a group of its
own. Signals that we are sent are handed on.
"""

from __future__ import annotations

import contextlib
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
from swarmtui.commands.interactive.lent_terminal import LentTerminal
from swarmtui.paths import PACKAGE_PARENT
from swarmtui.platforms.processes import LIBRARY_PATH

STANDARD_INPUT = 0
NOT_FOUND, NOT_EXECUTABLE = 127, 126  # as shells say it
SIGNALED = 128  # and the number of the signal
HANDED_ON = (signal.SIGTERM, signal.SIGHUP, signal.SIGINT)
PROGRAM_PARENT = PACKAGE_PARENT / "swarmtui" / "agent" / "launcher" / "program_parent.py"
TELL_S = 0.25  # between two words to the supervisor about the time that is left
LOOK_S = 0.2
ANSWER_BYTES = 256


async def run_program(
    argv: Sequence[str],
    environment: Mapping[str, str],
    grace_s: float,
    left_s: Callable[[], float] | None = None,
    directory: str = "",
) -> int:
    """Its exit code, 128 + n after signal n. When this is cancelled the program is sent SIGTERM and, once `grace_s` have
    passed, SIGKILL; nothing of it is left when this returns. `left_s` says how long it may go on yet, and is asked again and
    again: if we are stopped or hang, the program is ended at that moment all the same. `directory` is where it begins, "" for here.
    Raises FailedWith if it cannot be started."""
    own_group = not os.isatty(STANDARD_INPUT)
    heard = [number for number in HANDED_ON if signal.getsignal(number) is not signal.SIG_IGN]
    with trio.open_signal_receiver(*heard) as signals:
        terminal = LentTerminal()
        program = _start(argv, environment, own_group, directory)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(_hand_on, signals, program, own_group)
            if left_s is not None:
                nursery.start_soon(_tell_time, program, left_s)
            try:
                await program.ended()
            finally:
                with trio.CancelScope(shield=True):
                    await program.end(grace_s)
                if program.was_killed:
                    terminal.take_back()
                nursery.cancel_scope.cancel()
    return program.exit_code(argv[0])


async def process_ended(pid: int) -> None:
    """Waits for the end of a process that is not our child."""
    with contextlib.suppress(ProcessLookupError):
        while True:
            with contextlib.suppress(PermissionError):  # it lives, as another user
                os.kill(pid, 0)
            await trio.sleep(LOOK_S)


@attrs.define(eq=False)
class _Program:
    """One program, as its supervisor tells of it."""

    _supervisor: subprocess.Popen[bytes]
    _control: trio.socket.SocketType
    _answer: bytes = b""
    _is_over: bool = False

    @property
    def was_killed(self) -> bool:
        return self._answer.decode() in ("", f"ended {-signal.SIGKILL}", f"ended {-signal.SIGTERM}")

    def tell(self, order: str, value: float) -> None:
        """Short enough to be taken whole, always."""
        with contextlib.suppress(OSError):
            os.write(self._control.fileno(), f"{order} {value}\n".encode())

    async def ended(self) -> None:
        """Waits until nothing is left of it."""
        while not self._is_over:
            try:
                data = await self._control.recv(ANSWER_BYTES)
            except ConnectionResetError:
                data = b""
            self._answer += data
            self._is_over = not data

    async def end(self, grace_s: float) -> None:
        """In order, if there is time for it. It has ended when this returns."""
        if not self._is_over:
            self.tell("signal", signal.SIGTERM)
            self.tell("signal", signal.SIGCONT)  # a stopped program could not hear
            with trio.move_on_after(grace_s):
                await self.ended()
        with contextlib.suppress(OSError):
            self._control.shutdown(socket.SHUT_WR)
        await self.ended()
        self._control.close()
        self._supervisor.wait()

    def exit_code(self, name: str) -> int:
        """Of the program, as shells tell it. Raises FailedWith if it could not be started."""
        word, _, number = self._answer.decode().partition(" ")
        if word == "refused":
            raise FailedWith(f"{name}: {os.strerror(int(number))}", NOT_EXECUTABLE)
        code = int(number) if word else -signal.SIGKILL  # its supervisor was killed, and the program with it
        return code if code >= 0 else SIGNALED - code


def _start(argv: Sequence[str], environment: Mapping[str, str], own_group: bool, directory: str) -> _Program:
    name = os.path.join(directory, argv[0]) if "/" in argv[0] else argv[0]
    path = shutil.which(name, path=environment.get("PATH", os.defpath))
    if path is None:
        raise FailedWith(f"{argv[0]}: no such program in PATH", NOT_FOUND)
    ours, theirs = socket.socketpair()
    with theirs:
        words = [LIBRARY_PATH, str(theirs.fileno()), str(int(own_group)), path, *argv]
        try:
            supervisor = subprocess.Popen(
                [sys.executable, "-S", "-E", str(PROGRAM_PARENT), *words],
                env=dict(environment),
                cwd=directory or None,
                pass_fds=(theirs.fileno(),),
                process_group=0 if own_group else None,
            )
        except OSError as error:
            ours.close()
            raise FailedWith(f"{argv[0]}: {error.strerror}", NOT_EXECUTABLE) from None
    return _Program(supervisor, trio.socket.from_stdlib_socket(ours))


async def _hand_on(signals: AsyncIterator[int], program: _Program, own_group: bool) -> None:
    async for number in signals:
        if own_group or number != signal.SIGINT:  # a terminal tells its whole foreground group
            program.tell("signal", number)


async def _tell_time(program: _Program, left_s: Callable[[], float]) -> None:
    while True:
        program.tell("left", left_s())
        await trio.sleep(TELL_S)
