"""Starts a host's interpreter before its directory is known, so that it imports while the command does. Linux only.

   command                                   early host (`host.main`)
   starts it, with a socket as its input --> imports its modules
   selects the project and creates the
   cluster; sends the directory and log  --> takes the directory's lock
   stops waiting, and closes the socket  --> exits, unless it has the lock by then

An early host touches no file before it has its directory, so nothing is left if the command refuses or is killed.
Other systems cannot change a process's command line, by which other commands find the directory that a host serves.

This module imports very little, because the host must start before the command's slow imports.
"""

import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from swarmtui.host.forking.forks import TITLE_ROOM
from swarmtui.host.late_directory import FROM_INPUT, send_directory
from swarmtui.platforms import IS_LINUX
from swarmtui.program import command


class _EarlyHost:
    def __init__(self) -> None:
        """Start the process. Raises OSError."""
        argv = command("swarmtui.host", FROM_INPUT, *TITLE_ROOM)
        null = subprocess.DEVNULL
        self.channel, host_end = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with host_end:
            self.process = subprocess.Popen(
                argv, stdin=host_end.fileno(), stdout=null, stderr=null, cwd="/", start_new_session=True
            )
        self.is_assigned = False


_host: _EarlyHost | None = None


@contextmanager
def early_host() -> Iterator[None]:
    """Keep an early host for `assign_early_host` during the block."""
    global _host
    with suppress(OSError):  # the ordinary start of the host tries again, and reports the error
        _host = _EarlyHost() if IS_LINUX else None
    try:
        yield
    finally:
        release_early_host()


def assign_early_host(directory: Path, log: int) -> subprocess.Popen[bytes] | None:
    """Make the early host serve this directory and write to `log`. Return None if no early host is available."""
    if _host is None or _host.is_assigned:
        return None
    try:
        send_directory(_host.channel, directory, log)
    except OSError:  # it was killed
        return None
    _host.is_assigned = True
    return _host.process


def release_early_host() -> None:
    """Stop waiting for the early host. It goes on only if it has locked its directory."""
    global _host
    host = _host
    _host = None
    if host is not None:
        host.channel.close()
        if not host.is_assigned:  # it would notice the closed socket only after its slow imports
            host.process.kill()
            host.process.wait()
