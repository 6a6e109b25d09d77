"""Starts a host's interpreter before its directory is known, so that it imports while the command does. Linux only.

   command                                   early host (`host.main`)
   starts it, with a socket as its input --> imports its modules
   selects the project and creates the
   cluster; sends the directory and log  --> takes the directory's lock
   exits, which closes the socket        --> exits too, unless it has the lock by then

An early host touches no file before it has its directory, so nothing is left if the command refuses or is killed.
Other systems cannot change a process's command line, by which other commands find the directory that a host serves.

This module imports very little, because the host must start before the command's slow imports.
"""

from __future__ import annotations

import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from swarmtui.host.forking.forks import TITLE_ROOM
from swarmtui.host.late_directory import FROM_INPUT, send_directory
from swarmtui.platforms import IS_LINUX
from swarmtui.program import command

_waiting: list[tuple[subprocess.Popen[bytes], socket.socket]] = []  # the early host, until it has its directory


@contextmanager
def early_host() -> Iterator[None]:
    """Keep an early host for `assign_early_host` during the block, if one can be started."""
    if not IS_LINUX or (started := _start()) is None:
        yield
        return
    with started[1]:
        _waiting.append(started)
        try:
            yield
        finally:
            discard_early_host()


def assign_early_host(directory: Path, log: int) -> subprocess.Popen[bytes] | None:
    """Make the early host serve this directory and write to `log`. Return None if there is no early host."""
    if not _waiting:
        return None
    process, channel = _waiting[0]
    try:
        send_directory(channel, directory, log)
    except OSError:  # it was killed
        discard_early_host()
        return None
    _waiting.clear()
    return process


def discard_early_host() -> None:
    """Kill the early host, unless it has been given a directory."""
    while _waiting:
        process, _ = _waiting.pop()
        process.kill()
        process.wait()


def _start() -> tuple[subprocess.Popen[bytes], socket.socket] | None:
    """Return None if the system refuses. The ordinary start of the host then tries again, and reports the error."""
    try:
        ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    except OSError:
        return None
    with theirs:
        try:
            argv, null = command("swarmtui.host", FROM_INPUT, *TITLE_ROOM), subprocess.DEVNULL
            return subprocess.Popen(argv, stdin=theirs, stdout=null, stderr=null, cwd="/", start_new_session=True), ours
        except OSError:
            ours.close()
            return None
