"""Starts a task's process with fork and exec.

Between the two calls, the parent moves the child to its cgroup, if it has one. The child then starts a session,
arranges to die with the launcher (Linux), resets the signal handlers and mask that exec would preserve, restores the
user's limit on open files, and sets the task's label. A plain fork is safe here because the launcher never has a
second thread.
"""

import errno
import fcntl
import os
import resource
import signal
import termios
from collections.abc import Callable

from swarmtui.platforms import task_labels
from swarmtui.platforms.parenthood import signal_on_parent_exit
from swarmtui.util import descriptors

SIGNALS_RESET = tuple(signal.valid_signals() - {signal.SIGKILL, signal.SIGSTOP})


class SpawnFailed(Exception):
    """A program could not be started. `step` is fork, chdir or exec, and `number` is the errno."""

    def __init__(self, step: str, number: int) -> None:
        super().__init__(f"{step}: {os.strerror(number)}")
        self.step = step
        self.number = number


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
    """Start the program at the path `argv[0]`, and return its PID once exec has succeeded. Raises SpawnFailed.

    `streams` are stdin (-1 for /dev/null), stdout and stderr. With `has_terminal`, stdin becomes the controlling
    terminal. The child waits while `before_exec` is called with its PID.
    """
    launcher = os.getpid()
    error_read, error_write = os.pipe()  # carries the child's error; a successful exec closes it
    try:
        try:
            pid = os.fork() if before_exec is None else _fork_and_hold(before_exec)
            if pid == 0:
                _exec_child(launcher, argv, env, cwd, streams, has_terminal, label, error_write)
        except OSError as error:
            raise SpawnFailed("fork", error.errno or 0) from None
        finally:
            os.close(error_write)
        failure = b""
        while chunk := os.read(error_read, 64):
            failure += chunk
    finally:
        os.close(error_read)
    if failure:
        os.waitpid(pid, 0)
        step, _, number = failure.decode().partition(" ")
        raise SpawnFailed(step, int(number))
    return pid


def _fork_and_hold(on_forked: Callable[[int], None]) -> int:
    """Fork, and block the child until the parent has called `on_forked` with its PID."""
    held, holding = os.pipe()
    try:
        try:
            if pid := os.fork():
                on_forked(pid)
        finally:
            os.close(holding)
        if pid == 0:
            os.read(held, 1)
    finally:
        os.close(held)
    return pid


def die_with_parent(parent: int) -> None:
    """Have this process killed when its parent exits, if the system supports that."""
    signal_on_parent_exit(signal.SIGKILL)
    if os.getppid() != parent:  # The parent has already died, so no signal will come.
        os._exit(127)


def _exec_child(
    launcher: int,
    argv: list[bytes],
    env: dict[bytes, bytes],
    cwd: bytes,
    streams: tuple[int, int, int],
    has_terminal: bool,
    label: int,
    error_write: int,
) -> None:
    """Set up the forked child and exec the program. Never returns."""
    step = "fork"
    try:
        os.setsid()
        die_with_parent(launcher)
        for number in SIGNALS_RESET:
            signal.signal(number, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_SETMASK, ())
        for target, stream in enumerate(streams):
            os.dup2(os.open(os.devnull, os.O_RDONLY) if stream < 0 else stream, target, inheritable=True)
        if has_terminal:
            fcntl.ioctl(0, termios.TIOCSCTTY, 0)
        resource.setrlimit(
            resource.RLIMIT_NOFILE, (descriptors.original_limit(), resource.getrlimit(resource.RLIMIT_NOFILE)[1])
        )
        task_labels.set_label(label)
        step = "chdir"
        os.chdir(cwd)
        step = "exec"
        os.execve(argv[0], argv, env)
    except OSError as error:
        os.write(error_write, f"{step} {error.errno or 0}".encode())
    except ValueError, TypeError:  # For example, an argument contains a null byte.
        os.write(error_write, f"{step} {errno.EINVAL}".encode())
    finally:
        os._exit(127)
