"""`python -m swarmtui.host DIRECTORY`: takes the directory's lock and runs the host.

The exit status is 0 after a shutdown, LOCKED_STATUS if another host holds the directory, and otherwise 1, with the
reason in the last line of host.log. Slow imports are delayed until the lock is held.
"""

from __future__ import annotations

import fcntl
import os
import signal
import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from swarmtui.datadir.host_lock import LOCK_NAME, LOCKED_STATUS
from swarmtui.host.forking.fork_server import NODE_PROGRAM, WARM, prepare, start_fork_server
from swarmtui.host.forking.forks import TITLE_ROOM, set_title
from swarmtui.platforms import IS_LINUX
from swarmtui.program import command as program_command
from swarmtui.util.descriptors import raise_limit

PRIVATE_FILE = 0o600
PYTHON_IGNORES = {signal.SIGPIPE, signal.SIGXFSZ}  # Python ignores these itself, and resets them for child processes
LOCK_TIMEOUT_S = 1.0  # a killed host keeps its lock until the kernel has cleaned it up

Command = Callable[[Path], Sequence[str]]
"""A function that returns the command line to run a node in a fresh interpreter, given the node's directory."""


def node_command(directory: Path) -> Sequence[str]:
    return program_command("swarmtui.node", str(directory))


def main(
    arguments: Sequence[str],
    *,
    command: Command = node_command,
    program: str = NODE_PROGRAM,
    warm: tuple[str, ...] = WARM,
) -> int:
    argv = [word for word in arguments if word not in TITLE_ROOM]
    if len(argv) != 1:
        print("usage: python -m swarmtui.host DIRECTORY", file=sys.stderr)
        return 2
    _reset_signals()
    forks = bool(program) and IS_LINUX
    directory = Path(argv[0]).resolve()
    if len(argv) < len(arguments):
        set_title(f"{sys.executable} -m swarmtui.host {directory}")
    try:
        lock = os.open(directory / LOCK_NAME, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, PRIVATE_FILE)
    except OSError as error:
        print(f"{directory}: {error.strerror}", file=sys.stderr)
        return 1
    if not _acquire_lock(lock):
        return LOCKED_STATUS
    fork_server = start_fork_server(prepare(program, warm)) if forks else None
    raise_limit()  # after the fork, so that nodes start with the user's original limit

    from swarmtui.host.process import serve_directory

    return serve_directory(directory, command, fork_server)


def _reset_signals() -> None:
    """Reset ignored and blocked signals, such as those from `up &` in a script, so that tasks do not inherit them."""
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    for number in signal.valid_signals() - PYTHON_IGNORES:
        if signal.getsignal(number) is signal.SIG_IGN:
            signal.signal(number, signal.default_int_handler if number == signal.SIGINT else signal.SIG_DFL)


def _acquire_lock(descriptor: int) -> bool:
    deadline = time.monotonic() + LOCK_TIMEOUT_S
    while True:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return True
        except BlockingIOError:
            if time.monotonic() >= deadline:
                return False
            time.sleep(0.02)
