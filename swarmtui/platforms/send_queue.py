"""Reads whether the data written to a TCP connection has reached the peer's kernel. A reset discards what has not."""

import fcntl
import socket
import sys
import termios
from typing import Any, Protocol

SO_NWRITE = 0x1024  # macOS's sys/socket.h


class _Socket(Protocol):
    def fileno(self) -> int: ...
    def getpeername(self) -> Any: ...
    def getsockopt(self, level: int, option: int, /) -> int: ...


def is_connected(connection: _Socket) -> bool:
    """Whether the connection has neither been reset nor closed by both sides. This leaves a pending error in place."""
    try:
        connection.getpeername()
    except OSError:
        return False
    return True


def has_undelivered_data(connection: _Socket) -> bool:
    """Whether the kernel is still trying to deliver data. False if the system does not tell."""
    try:
        if sys.platform == "linux":
            is_queued = any(fcntl.ioctl(connection.fileno(), termios.TIOCOUTQ, bytes(4)))
        else:
            is_queued = connection.getsockopt(socket.SOL_SOCKET, SO_NWRITE) > 0
    except OSError, ValueError:  # ValueError means that the socket is closed
        return False
    return is_queued and is_connected(connection)
