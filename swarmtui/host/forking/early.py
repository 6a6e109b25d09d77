"""Starts the host process early, so that it loads its modules while `up` reads the project and creates the cluster.

It is begun on a guess, waits on its standard input for the directory that it is to serve, and ends if none comes. `up` has
much to import itself: on two processors a new cluster is up a third sooner.
"""

from __future__ import annotations

import contextlib
import os
import subprocess
import sys

from swarmtui.platforms import IS_LINUX
from swarmtui.program import command

TITLE_ROOM = (" " * 4096,) if IS_LINUX else ()
"""The last argument of a host: room for the longest command line of a copy, which is written over the host's."""

AWAITED = "-"  # in place of the directory
_begun: subprocess.Popen[bytes] | None = None


def begin() -> None:
    """For the next host that this process needs, unless one seems to run for the current directory."""
    global _begun
    if not IS_LINUX:  # a host is recognized by the directory in its command line, which it can rewrite only on Linux
        return
    here = os.getcwd()
    while not os.path.exists(f"{here}/.swarmtui/host.json"):
        if here == (here := os.path.dirname(here)):
            with contextlib.suppress(OSError):  # it is started later, or that says why not
                _begun = subprocess.Popen(
                    command("swarmtui.host", AWAITED, *TITLE_ROOM),
                    stdin=subprocess.PIPE,
                    stdout=subprocess.DEVNULL,
                    stderr=subprocess.DEVNULL,
                    cwd="/",
                    start_new_session=True,
                )
            return


def take(directory: os.PathLike[str]) -> subprocess.Popen[bytes] | None:
    """The one that was begun, from now on the host of this directory. None if there is none."""
    global _begun
    process, _begun = _begun, None
    if process is None or process.stdin is None:
        return None
    try:
        with process.stdin as pipe:
            pipe.write(os.fsencode(directory))
    except OSError:  # it has ended
        return None
    return process


def dismiss() -> None:
    """A host runs already."""
    global _begun
    process, _begun = _begun, None
    if process is not None and process.stdin is not None:
        process.stdin.close()


def awaited_directory() -> str:
    """What `take` writes; empty if nobody needs this host."""
    return os.fsdecode(sys.stdin.buffer.read())
