"""Manages this process's limit on open file descriptors.

Systems start every program with a low limit (1,024, macOS 256), because some still use select(2), and let programs that need
more raise it up to a hard one. Host, nodes and launchers do, each for itself and first thing. What they start is to find
the limit that the user had: either it was started before (`raise_limit` comes after the fork server and the launcher), or its
command goes through `as_given`. The launcher gives it back to each task.
"""

from __future__ import annotations

import os
import resource
import sys
from collections.abc import Sequence

WANTED = 65_536  # more is of no use here, and some programs walk through all that there may be
WANTED_AT_LEAST = 10_240  # what macOS allows where its hard limit says "unlimited"
SPARE = 256  # for files, pipes and what the libraries open: never given to connections
SPARE_SHARE = 4  # or a fourth of the limit, where that is less

# No shell: dash drops variables whose names it does not like (`spring.datasource.url`).
_LOWERED = """\
import os, resource, signal, sys
for ignored in (signal.SIGPIPE, signal.SIGXFSZ):  # by this interpreter
    signal.signal(ignored, signal.SIG_DFL)
resource.setrlimit(resource.RLIMIT_NOFILE, (int(sys.argv[1]), resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
os.execvp(sys.argv[2], sys.argv[2:])
"""

_given: int | None = None


def raise_limit() -> None:
    """As far as it goes without being root. Does nothing where the limit is high enough."""
    global _given
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if _given is None:
        _given = soft
    for wanted in (WANTED, WANTED_AT_LEAST):
        if hard != resource.RLIM_INFINITY:
            wanted = min(wanted, hard)
        if soft == resource.RLIM_INFINITY or soft >= wanted:
            return
        try:
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))
            return
        except (OSError, ValueError):
            continue  # the system has a lower one that it does not tell


def given() -> int:
    """The limit that this process was started with."""
    return resource.getrlimit(resource.RLIMIT_NOFILE)[0] if _given is None else _given


def as_given(command: Sequence[str]) -> list[str]:
    """The command that runs this one, in the same process, with the limit that we were started with."""
    now = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    if now == given():
        return [*command]
    return [sys.executable, "-I", "-S", "-c", _LOWERED, str(given()), *command]


def for_connections() -> int:
    """How many descriptors connections may take, all together."""
    soft = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    if soft == resource.RLIM_INFINITY:
        soft = WANTED
    return soft - min(SPARE, soft // SPARE_SHARE)


def nonblocking_pipe() -> tuple[int, int]:
    """Opens a pipe for `signal.set_wakeup_fd`."""
    read, write = os.pipe()
    os.set_blocking(read, False)
    os.set_blocking(write, False)
    return read, write
