"""Manages this process's limit on open file descriptors.

The default soft limit is low (1,024, or 256 on macOS) because of select(2), so the host, nodes and launchers each raise
their own. Their children should get the user's original limit: they are started either before `raise_limit` or through
`with_original_limit`. The launcher restores the limit for each task.
"""

import os
import resource
import sys
from collections.abc import Sequence

PREFERRED_LIMIT = 65_536  # not higher, because some programs iterate over all possible descriptors
FALLBACK_LIMIT = 10_240  # what macOS allows if its hard limit is "unlimited"
SPARE = 256  # descriptors reserved for files, pipes and libraries, and never used for connections
SPARE_SHARE = 4  # at most a quarter of the limit is reserved

# A Python script that restores the limit. A shell script would drop variables such as `spring.datasource.url`.
_RESTORE_LIMIT_SCRIPT = """\
import os, resource, signal, sys
for ignored in (signal.SIGPIPE, signal.SIGXFSZ):  # by this interpreter
    signal.signal(ignored, signal.SIG_DFL)
resource.setrlimit(resource.RLIMIT_NOFILE, (int(sys.argv[1]), resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
os.execvp(sys.argv[2], sys.argv[2:])
"""

_original_limit: int | None = None


def raise_limit() -> None:
    """Raise the soft limit to PREFERRED_LIMIT, or as far as an unprivileged process may."""
    global _original_limit
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if _original_limit is None:
        _original_limit = soft
    for limit in (PREFERRED_LIMIT, FALLBACK_LIMIT):
        if hard != resource.RLIM_INFINITY:
            limit = min(limit, hard)
        if soft == resource.RLIM_INFINITY or soft >= limit:
            return
        try:
            resource.setrlimit(resource.RLIMIT_NOFILE, (limit, hard))
            return
        except OSError, ValueError:
            continue  # the system allows less than the hard limit that it reports


def original_limit() -> int:
    """Return the limit that this process started with."""
    return resource.getrlimit(resource.RLIMIT_NOFILE)[0] if _original_limit is None else _original_limit


def with_original_limit(command: Sequence[str]) -> list[str]:
    """Wrap a command so that it runs with the original limit. The wrapper execs it, so the pid stays the same."""
    current_limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    if current_limit == original_limit():
        return [*command]
    return [sys.executable, "-I", "-S", "-c", _RESTORE_LIMIT_SCRIPT, str(original_limit()), *command]


def connection_budget() -> int:
    """Return how many descriptors all connections together may use."""
    soft = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    if soft == resource.RLIM_INFINITY:
        soft = PREFERRED_LIMIT
    return soft - min(SPARE, soft // SPARE_SHARE)


def nonblocking_pipe() -> tuple[int, int]:
    """Open a pipe for `signal.set_wakeup_fd`."""
    read, write = os.pipe()
    os.set_blocking(read, False)
    os.set_blocking(write, False)
    return read, write
