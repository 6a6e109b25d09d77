"""Finds a free port for a node, a lesson or a moved port. `commands.ports.moved.reservations` keeps it free."""

import errno
import os
import random
from collections.abc import Callable

from swarmtui.platforms.ports import bind_error, is_unclaimed, try_lock_port

DRAWN_PORTS = range(10_000, 20_000)  # below the tasks' ports and the system's ephemeral ports
PORT_DRAWS_MAX = 2_000


class NoFreePort(Exception):
    def __init__(self) -> None:
        super().__init__(f"no free port found between {DRAWN_PORTS[0]} and {DRAWN_PORTS[-1]}")


def is_free(port: int) -> bool:
    """Whether a server could bind the port now. Connections in TIME_WAIT do not count, as with SO_REUSEADDR."""
    error = bind_error("127.0.0.1", port)
    if error in (errno.EMFILE, errno.ENFILE):
        raise OSError(error, os.strerror(error))  # We are out of descriptors, so the port's state is unknown.
    return not error and bind_error("::1", port) != errno.EADDRINUSE  # The machine may have no IPv6.


def free_port(excluded: Callable[[int], bool]) -> int:
    """Return a free port for a node or the host, which is not `excluded`. Raises NoFreePort.

    The port is claimed, so that no other cluster chooses it before they listen.
    """
    return draw_port(lambda port: not excluded(port) and _try_claim(port))


def draw_port(try_take: Callable[[int], bool]) -> int:
    """Return the first random port for which `try_take` succeeds. Raises NoFreePort."""
    for _ in range(PORT_DRAWS_MAX):
        port = random.choice(DRAWN_PORTS)
        if try_take(port):
            return port
    raise NoFreePort


def _try_claim(port: int) -> bool:
    lock = try_lock_port(port)
    if lock is None:
        return False
    with lock:
        return is_free(port) and is_unclaimed("127.0.0.1", port, claim=True)
