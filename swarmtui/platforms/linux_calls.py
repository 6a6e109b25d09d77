"""System calls for optimizations that only Linux has. Elsewhere each raises OSError, and its caller falls back.

Every command imports this module, so it imports very little.
"""

import _socket
import errno
import os
import resource
import sys


def peer_credentials(connection: _socket.socket) -> tuple[int, int]:
    """Return the pid and uid at the other end of a Unix socket."""
    if sys.platform == "linux":
        # The result is a `struct ucred` of 12 bytes: the pid, the uid and the gid.
        pid, uid, _ = memoryview(connection.getsockopt(_socket.SOL_SOCKET, _socket.SO_PEERCRED, 12)).cast("I")
        return pid, uid
    raise _unsupported_error()


def open_path(path: str) -> int:
    """Open a descriptor that only names the path, which needs no read permission."""
    if sys.platform == "linux":
        return os.open(path, os.O_PATH)
    raise _unsupported_error()


def open_process(pid: int) -> int:
    """Open a descriptor that becomes readable when the process exits."""
    if sys.platform == "linux" and hasattr(os, "pidfd_open"):  # Conda's Python lacks it
        return os.pidfd_open(pid)
    raise _unsupported_error()


def get_process_limit(pid: int, limit: int) -> tuple[int, int]:
    """Like `resource.getrlimit`, for another process."""
    if sys.platform == "linux":
        return resource.prlimit(pid, limit)
    raise _unsupported_error()


def _unsupported_error() -> OSError:
    return OSError(errno.ENOSYS, os.strerror(errno.ENOSYS))
