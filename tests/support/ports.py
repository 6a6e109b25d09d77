"""Ports for tests that close and reopen one, outside the range that the OS assigns to outgoing connections.

Each test process locks its own block of ports, so that parallel workers and suites never collide.
"""

import random
import socket
from functools import cache

import pytest

FIRST_PORT, LAST_PORT = 30_200, 32_700  # above the ranges of nodes and tasks, and the first ports that `up` chooses
BLOCK = 100


def free_port() -> int:
    """Return a free port on 127.0.0.1 that was not returned recently.

    It may have connections in TIME_WAIT, so bind it with SO_REUSEADDR, as `socket.create_server` does.
    """
    block = _block()
    for _ in block:
        _tried.append(block[len(_tried) % len(block)])
        if is_free(_tried[-1]):
            return _tried[-1]
    raise RuntimeError(f"no port of {block} is free")


def free_ports(count: int) -> int:
    """Return the first of `count` consecutive free ports."""
    while True:
        ports = [free_port() for _ in range(count)]
        if ports[-1] - ports[0] == count - 1:
            return ports[0]


def try_lock(port: int) -> socket.socket | None:
    """Bind this port as a lock that lasts until the socket is closed. Return None if another process has it.

    Unlike a lock file, a port is the same for all users and checkouts, and leaves nothing behind.
    """
    lock = socket.socket()
    try:
        lock.bind(("127.0.0.1", port))
    except OSError:
        lock.close()
        return None
    return lock


@cache
def _block() -> range:
    """Lock a block by its first port, and return the others. The lock is released when the process exits."""
    starts = list(range(FIRST_PORT, LAST_PORT, BLOCK))
    for start in random.sample(starts, len(starts)):
        if lock := try_lock(start):
            _locks.append(lock)
            return range(start + 1, start + BLOCK)
    raise RuntimeError(f"other processes hold all {len(starts)} blocks of test ports")


_locks: list[socket.socket] = []  # keeps the sockets open
_tried: list[int] = []  # ports tried so far; the block is used in rotation


def is_free(port: int) -> bool:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
        return True


def _has_ipv6() -> bool:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        return False
    return True


needs_ipv6 = pytest.mark.skipif(not _has_ipv6(), reason="this machine has no IPv6 loopback address")
