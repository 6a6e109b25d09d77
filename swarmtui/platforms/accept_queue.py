"""Reads a listener's queue: the connections that the kernel has opened, and the program has not accepted yet."""

import select
import socket
import struct
import sys
from collections.abc import Iterator
from contextlib import contextmanager

QUEUE_MAX = 4096  # far above macOS's default limit of 128
_TCP_INFO = struct.Struct("=24xI")  # up to tcpi_unacked, which for a listener is the length of its queue


def count_queued(descriptor: int) -> int:
    """Return the length of the queue. If the system does not tell it, return QUEUE_MAX unless the queue is empty."""
    poll = select.poll()
    poll.register(descriptor, select.POLLIN)
    if not poll.poll(0):
        return 0
    count = 0
    if sys.platform == "linux":
        with _borrow(descriptor) as listener:
            (count,) = _TCP_INFO.unpack(listener.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _TCP_INFO.size))
    return count or QUEUE_MAX


def accept_queued(descriptor: int) -> socket.socket:
    """Take the first connection from the queue of a non-blocking listener. Raises BlockingIOError if it is empty."""
    with _borrow(descriptor) as listener:
        return listener.accept()[0]


@contextmanager
def _borrow(descriptor: int) -> Iterator[socket.socket]:
    borrowed = socket.socket(fileno=descriptor)
    try:
        yield borrowed
    finally:
        borrowed.detach()
