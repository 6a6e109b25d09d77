"""Starts a task's process. Part of the launcher: standard library only, one thread only.

fork and exec by hand, because six things must happen between them: its cgroup, a session of its own, the signal that the kernel sends
when the launcher is gone (Linux), the default handling of all signals and none of them blocked (both are inherited through
exec: from the launcher, and from the shell that ran `up`), the limit of open files that the user had, and the task's label.
Plain fork is safe here, and only here: the launcher never has a second thread.
"""

from __future__ import annotations

import errno
import fcntl
import os
import resource
import signal
import termios
from collections.abc import Callable

from swarmtui.agent.launcher import task_labels
from swarmtui.platforms.parenthood import signal_on_parent_exit
from swarmtui.util import descriptors

SIGNALS_RESET = tuple(signal.valid_signals() - {signal.SIGKILL, signal.SIGSTOP})


class SpawnFailed(Exception):
    """`step` is what could not be done (fork, chdir or exec), `number` the errno."""

    def __init__(self, step: str, number: int) -> None:
        super().__init__(f"{step}: {os.strerror(number)}")
        self.step, self.number = step, number


def spawn(
    argv: list[bytes],
    env: dict[bytes, bytes],
    cwd: bytes,
    streams: tuple[int, int, int],
    label: int = 0,
    *,
    has_terminal: bool = False,
    before_exec: Callable[[int], None] | None = None,
) -> int:
    """Starts a program, argv[0] being the path to it, and gives its pid once exec has succeeded. `streams` are its standard ones, the
    first -1 for none; with `has_terminal` that is the terminal of its session. The new process waits while `before_exec` is called
    with its pid."""
    launcher = os.getpid()
    word_read, word_write = os.pipe()  # closed by a successful exec; else it brings the reason
    try:
        try:
            pid = os.fork() if before_exec is None else _fork_and_hold(before_exec)
            if pid == 0:
                _child(launcher, argv, env, cwd, streams, has_terminal, label, word_write)
        except OSError as error:
            raise SpawnFailed("fork", error.errno or 0) from None
        finally:
            os.close(word_write)
        word = b""
        while chunk := os.read(word_read, 64):
            word += chunk
    finally:
        os.close(word_read)
    if word:
        os.waitpid(pid, 0)
        step, _, number = word.decode().partition(" ")
        raise SpawnFailed(step, int(number))
    return pid


def _fork_and_hold(meanwhile: Callable[[int], None]) -> int:
    """As fork, but the child goes on only when the parent has called `meanwhile`."""
    held, holding = os.pipe()
    try:
        try:
            if pid := os.fork():
                meanwhile(pid)
        finally:
            os.close(holding)
        if pid == 0:
            os.read(held, 1)
    finally:
        os.close(held)
    return pid


def die_with(parent: int) -> None:
    """Makes this new process end when its parent does, where the system can."""
    signal_on_parent_exit(signal.SIGKILL)
    if os.getppid() != parent:  # it has died already, so no signal will come
        os._exit(127)


def _child(
    launcher: int,
    argv: list[bytes],
    env: dict[bytes, bytes],
    cwd: bytes,
    streams: tuple[int, int, int],
    has_terminal: bool,
    label: int,
    word: int,
) -> None:
    """Runs in the new process and never returns."""
    step = "fork"
    try:
        os.setsid()
        die_with(launcher)
        for number in SIGNALS_RESET:
            signal.signal(number, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_SETMASK, ())
        for target, stream in enumerate(streams):
            os.dup2(os.open(os.devnull, os.O_RDONLY) if stream < 0 else stream, target, inheritable=True)
        if has_terminal:
            fcntl.ioctl(0, termios.TIOCSCTTY, 0)
        resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors.given(), resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
        task_labels.set_label(label)
        step = "chdir"
        os.chdir(cwd)
        step = "exec"
        os.execve(argv[0], argv, env)
    except OSError as error:
        os.write(word, f"{step} {error.errno or 0}".encode())
    except (ValueError, TypeError):  # a null byte in an argument, and the like
        os.write(word, f"{step} {errno.EINVAL}".encode())
    finally:
        os._exit(127)
