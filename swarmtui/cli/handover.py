"""Hands a command to the warm process (`warm`), which has everything imported and runs it in a fork.

    words, environment, umask -->
                              <-- starting, if the warm process has to be made first
                              <-- its pid, and the fingerprint of what it imported: ready
    go, with our open files   -->            nothing has begun before this
                              <-- exit code, or minus the signal that ended it; or that it could not begin

Until `go` the command is ours whatever fails, and once it has begun nobody runs it a second time. Our files leave us no sooner:
who reads a pipe of ours waits for everybody who has it, one that was stopped too. The copy ends when we do. Signals
that a command answers are passed on; any other ends us, and so the copy.

Imports next to nothing, as every command begins here.
"""

from __future__ import annotations

import _signal as signal  # type: ignore[import-not-found]  # `signal` takes a third as long as Python itself
import os
import sys
import time
from _socket import AF_UNIX, SCM_RIGHTS, SOCK_STREAM, SOL_SOCKET, socket

from swarmtui.platforms.linux_calls import open_path
from swarmtui.util.local_sockets import (
    STARTING,
    fingerprint,
    interpreter_hash,
    is_own_user,
    runs_commands,
    socket_paths,
)

STARTING_S = 1.0  # for a warm process that is made for us: it has a quarter as much to import as we
PATIENCE_S = 0.05  # with a warm process that is stopped or busy
ANSWER_BYTES_MAX = 64
HOST_INFO = ".swarmtui/host.json"
HOST_INFO_BYTES_MAX = 4096
UNKNOWN = 3  # the exit code of what may have been done or not
INTERRUPTED = 130
PASSED_SIGNALS = (signal.SIGINT, signal.SIGTSTP)
GO = b"!"
NOT_BEGUN = b"?"  # our files did not arrive: the copy may have no more open, or a security module keeps them from it


def hand_over(words: list[str]) -> int | None:
    """The exit code; None if the command is ours to run."""
    if not runs_commands() or not (sys.stdin and sys.stdout and sys.stderr) or _is_watched():
        return None
    try:
        paths = _warm_sockets()
        deadline = time.monotonic() + PATIENCE_S
        for path in paths:
            if (ready := _ask(path, words, deadline)) is not None:
                return _run(*ready)
    except (EOFError, OSError):
        pass  # declined, as it would be by the next; or no descriptor is left, and we may still do without
    except KeyboardInterrupt:
        return INTERRUPTED
    return None


def _warm_sockets() -> list[str]:
    """Any cluster's will do. That of the cluster in this directory is first: it has the certificate ready."""
    ours = f"-{interpreter_hash()}-"
    paths = [path for path in socket_paths() if ours in path]
    if len(paths) > 1 and os.path.isfile(HOST_INFO):
        with open(HOST_INFO, "rb") as file:
            info = os.fsdecode(file.read(HOST_INFO_BYTES_MAX))
        paths.sort(key=lambda path: path not in info)
    return paths


def _is_watched() -> bool:
    """By a debugger, a profiler or whoever uses `python -i` or `-X`: they are to see the command, not us."""
    monitoring = getattr(sys, "monitoring", None)  # from Python 3.12 on, cProfile and debuggers use this instead
    if monitoring and (monitoring.get_tool(monitoring.PROFILER_ID) or monitoring.get_tool(monitoring.DEBUGGER_ID)):
        return True
    return bool(sys.flags.inspect or sys._xoptions or sys.gettrace() or sys.getprofile())


def _ask(path: str, words: list[str], deadline: float) -> tuple[socket, int] | None:
    """The connection to a copy that is ready, and its pid. Raises EOFError if the command is declined."""
    connection = socket(AF_UNIX, SOCK_STREAM)
    try:
        connection.settimeout(max(0.001, deadline - time.monotonic()))
        connection.connect(path)
        if is_own_user(connection):
            _send(connection, words)
            files = fingerprint()  # while the copy is made
            connection.settimeout(max(0.001, deadline - time.monotonic()))
            answer = connection.recv(ANSWER_BYTES_MAX)
            if answer == STARTING:
                connection.settimeout(STARTING_S)
                answer = connection.recv(ANSWER_BYTES_MAX)
            pid, _, imported = answer.removeprefix(STARTING).decode().partition(" ")
            if not pid:
                connection.close()
                raise EOFError
            if imported == files:
                return connection, int(pid)
    except OSError:
        pass  # it has ended, or does not answer
    connection.close()
    return None


def _send(connection: socket, words: list[str]) -> None:
    mask = os.umask(0o077)
    os.umask(mask)
    reads_terminal = "yes" if "-" in words and os.isatty(0) else ""
    texts = [str(mask), sys.stdout.encoding, sys.stdout.errors or "strict", reads_terminal, str(len(words)), *words]
    texts += [f"{name}={value}" for name, value in os.environ.items()]
    data = os.fsencode("\0".join(texts))
    connection.sendall(len(data).to_bytes(4, "big") + data)


def _run(connection: socket, pid: int) -> int | None:
    """Lets the copy begin, and ends as it does. None, or OSError, if it has not begun."""
    here = open_path(".")
    files = b"".join(number.to_bytes(4, sys.byteorder) for number in (0, 1, 2, here))
    connection.settimeout(None)
    blocked = signal.pthread_sigmask(signal.SIG_BLOCK, PASSED_SIGNALS)  # they wait until they can be passed on
    try:
        connection.sendmsg([GO], [(SOL_SOCKET, SCM_RIGHTS, files)])
        before = {number: signal.getsignal(number) for number in PASSED_SIGNALS}
        _pass_signals(pid)
    finally:
        os.close(here)
        signal.pthread_sigmask(signal.SIG_SETMASK, blocked)
    try:
        answer = connection.recv(ANSWER_BYTES_MAX)
    except OSError:
        answer = b""
    connection.close()
    if not answer:
        sys.stderr.write("swarmtui: the process running this command exited unexpectedly; the outcome is unknown\n")
        return UNKNOWN
    if answer == NOT_BEGUN:
        for number, handler in before.items():
            signal.signal(number, handler)
        return None
    status = int(answer)
    if status < 0:
        if -status != signal.SIGKILL:  # which has no handler, and an OSError would have the command run again
            signal.signal(-status, signal.SIG_DFL)
        os.kill(os.getpid(), -status)
    return status


def _pass_signals(copy: int) -> None:
    """Ctrl-C and Ctrl-Z, unless whoever started us has them ignored."""

    def tell(number: int) -> None:
        try:
            os.kill(copy, number)  # who has just ended keeps its pid for long: others get the next ones
        except OSError:
            pass

    def interrupt(*_: object) -> None:
        tell(signal.SIGINT)

    def stop(*_: object) -> None:
        tell(signal.SIGSTOP)
        signal.signal(signal.SIGTSTP, signal.SIG_DFL)
        os.kill(os.getpid(), signal.SIGTSTP)  # we are back here when the shell lets us go on
        signal.signal(signal.SIGTSTP, stop)
        tell(signal.SIGCONT)

    if signal.getsignal(signal.SIGINT) == signal.default_int_handler:
        signal.signal(signal.SIGINT, interrupt)
    if signal.getsignal(signal.SIGTSTP) == signal.SIG_DFL:
        signal.signal(signal.SIGTSTP, stop)
