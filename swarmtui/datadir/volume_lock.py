"""Keeps `down --volumes` from running at the same time as a command that uses the volumes without a host.

The lock is on `.swarmtui/` itself. `down --volumes` holds it alone, and each `run` shares it.
"""

import fcntl
import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path


@contextmanager
def try_lock(path: Path, *, alone: bool) -> Iterator[bool]:
    """Try to lock `path` for the block, and yield False if another process holds a conflicting lock.

    The lock is exclusive with `alone`, and otherwise shared. If the path is missing or cannot be locked at all, this
    yields True without a lock.
    """
    with ExitStack() as stack:
        is_free = True
        try:
            descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
            stack.callback(os.close, descriptor)
            mode = fcntl.LOCK_EX if alone else fcntl.LOCK_SH
            fcntl.flock(descriptor, mode | fcntl.LOCK_NB)
        except OSError as error:
            is_free = not isinstance(error, BlockingIOError)
        yield is_free
