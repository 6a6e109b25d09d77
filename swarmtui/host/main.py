"""`python -m swarmtui.host DIRECTORY`: takes the directory's lock and runs the host.

The exit status is 0 after a shutdown, LOCKED_STATUS if another host holds the directory, and otherwise 1, with the
reason in the last line of host.log. Slow imports are delayed until the lock is held, except in a host that was started
before its directory was known (`late_directory`).
"""

import fcntl
import os
import signal
import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from swarmtui.datadir.host_lock import LOCK_NAME, LOCKED_STATUS
from swarmtui.host.forking.fork_server import NODE_PROGRAM, WARM, Prepared, prepare, start_fork_server
from swarmtui.host.forking.forks import TITLE_ROOM, set_title
from swarmtui.host.late_directory import FROM_INPUT, disconnect_from_command, receive_directory
from swarmtui.platforms import IS_LINUX
from swarmtui.program import command as program_command
from swarmtui.util.descriptors import raise_limit
from swarmtui.util.imports import without_garbage_collection
lazy from swarmtui.host.forking.early_nodes import EarlyNodes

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
    """Run the host and return its exit status.

    The keywords let tests substitute another node. `program` is the module that forked nodes run, and `warm` lists the
    modules to import before forking. `command` is used where nodes are not forked.
    """
    argv = [word for word in arguments if word not in TITLE_ROOM]
    if len(argv) != 1:
        print("usage: python -m swarmtui.host DIRECTORY", file=sys.stderr)
        return 2
    _reset_signals()
    if argv == [FROM_INPUT]:
        return _run_early(command, program, warm)
    directory = Path(argv[0]).resolve()
    has_title_padding = len(argv) < len(arguments)
    if has_title_padding:
        _show_in_title(directory)
    if status := _lock(directory):
        return status
    prepared = prepare(program, warm) if program and IS_LINUX else None
    return _serve(directory, command, prepared)


def _run_early(command: Command, program: str, warm: tuple[str, ...]) -> int:
    """Import everything first, then wait to be told the directory, and serve it. Return the exit status."""
    try:
        prepared = prepare(program, warm)
    finally:  # also after an error, so that its traceback is written to the log
        directory = receive_directory()
    if directory is None:
        return 0
    directory = directory.resolve()
    _show_in_title(directory)
    if status := _lock(directory):
        return status
    # If `up` was interrupted before we had the lock, a `down` may have found no host since then.
    return _serve(directory, command, prepared) if disconnect_from_command() else 0


def _show_in_title(directory: Path) -> None:
    set_title(f"{sys.executable} -m swarmtui.host {directory}")


def _lock(directory: Path) -> int:
    """Take the directory's lock until this process exits. Return 0, or else the exit status."""
    try:
        lock = os.open(directory / LOCK_NAME, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, PRIVATE_FILE)
    except OSError as error:
        print(f"{directory}: {error.strerror}", file=sys.stderr)
        return 1
    return 0 if _acquire_lock(lock) else LOCKED_STATUS


def _serve(directory: Path, command: Command, prepared: Prepared | None) -> int:
    """Start the fork server, or else the nodes' interpreters, and run the host. Return the exit status."""
    fork_server = start_fork_server(prepared) if prepared is not None else None
    early_nodes = EarlyNodes()
    if fork_server is None:
        early_nodes.start(directory, command)
    raise_limit()  # after the fork, so that nodes start with the user's original limit

    with without_garbage_collection():
        from swarmtui.host.process import serve_directory

    return serve_directory(directory, command, fork_server, early_nodes)


def _reset_signals() -> None:
    """Reset ignored and blocked signals, such as those from `up &` in a script, so that tasks do not inherit them."""
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    for number in signal.valid_signals() - PYTHON_IGNORES:
        if signal.getsignal(number) is signal.SIG_IGN:
            signal.signal(number, signal.default_int_handler if number == signal.SIGINT else signal.SIG_DFL)


def _acquire_lock(descriptor: int) -> bool:
    """Lock the file, waiting up to LOCK_TIMEOUT_S. Return False if another process still holds the lock."""
    deadline = time.monotonic() + LOCK_TIMEOUT_S
    while True:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return True
        except BlockingIOError:
            if time.monotonic() >= deadline:
                return False
            time.sleep(0.02)
