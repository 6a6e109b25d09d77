"""Finds free ports, and reserves them, because another command could choose the same before they are bound.

There are three kinds of reservation, and none can replace another:

    Kind       Is                             Systems  Seen by               Needed because
    claim      a socket in TIME_WAIT          all      all users             it outlives its command, by a minute
    byte lock  a locked byte of `ports.lock`  all      this user's commands  it can be waited for, also on macOS
    name lock  an abstract socket's name      Linux    all users             new nodes and other users see it

The port of a node or a lesson gets a claim (`platforms.free_ports`). A moved port gets both locks, but no claim,
because a task's program may bind without SO_REUSEADDR.
"""

import fcntl
import math
import os
import time
import zlib
from collections.abc import Collection, Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import IO

import trio

from swarmtui import tentative
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note, Output
from swarmtui.datadir.markers.moved_ports import remembered_ports
from swarmtui.datadir.temporary_clusters import temporary_root
from swarmtui.objects.addresses import LOOPBACK
from swarmtui.objects.specs import PORT_MAX
from swarmtui.platforms.free_ports import NoFreePort, draw_port, is_free
from swarmtui.platforms.ports import bind_error, is_unclaimed, try_lock_port
from swarmtui.util.descriptors import connection_budget

LOCK_NAME = "ports.lock"
RETRY_S = 0.1
SILENT_WAIT_S = 1.0  # a command that builds nothing is done by then
NAME_LOCKS_MAX = 256
NAME_LOCKS_SHARE = 3  # each is a descriptor, so they get at most a third of those that a command may use


class Reservations:
    """Holds byte locks and name locks until it is closed. Only the latest ports keep their name locks."""

    def __init__(self, file: IO[bytes]) -> None:
        self._file = file
        self._locked_bytes: set[int] = set()
        self._name_locks: list[ExitStack] = []
        self._name_locks_max = min(NAME_LOCKS_MAX, connection_budget() // NAME_LOCKS_SHARE)
        self._avoided_ports = remembered_ports()

    def close(self) -> None:
        for lock in self._name_locks:
            lock.close()

    def avoid(self, ports: Collection[int]) -> None:
        self._avoided_ports.update(ports)

    def reserve_range(self, count: int) -> int:
        """Reserve `count` consecutive free ports and return the first. Raises CommandFailed."""

        def try_reserve_range(first: int) -> bool:
            return all(map(self._try_reserve, range(first, first + count)))

        try:
            return draw_port(try_reserve_range)
        except NoFreePort as error:
            raise CommandFailed(str(error)) from None

    async def reserve_when_free(self, port: int, deadline: float) -> bool:
        """Wait until the port can be reserved. Return False at `deadline`, which is on the monotonic clock."""
        while not self._try_lock(port):
            if time.monotonic() >= deadline:
                return False
            await trio.sleep(RETRY_S)
        return True

    async def reserve_project(self, base: Path, out: Output) -> None:
        """Wait until no other command chooses ports for this directory, or each would start it with its own."""
        byte_after_ports = PORT_MAX + 1 + zlib.crc32(os.fsencode(base))
        if not await self.reserve_when_free(byte_after_ports, time.monotonic() + SILENT_WAIT_S):
            tentative.require_own_process()  # or the note would be held back
            out.show(Note("waiting for another command that starts this project"))
            await self.reserve_when_free(byte_after_ports, math.inf)

    def _try_reserve(self, port: int) -> bool:
        if port in self._avoided_ports:
            return False
        # Lock first. Even the checks bind the port for a moment, which could fail the program that it is reserved for.
        lock = try_lock_port(port)
        if lock is None:
            return False
        if not (is_unused(port) and is_unclaimed(LOOPBACK, port) and self._try_lock(port)):
            lock.close()
            return False
        self._name_locks.append(lock)
        if len(self._name_locks) > self._name_locks_max:
            self._name_locks.pop(0).close()
        return True

    def _try_lock(self, byte: int) -> bool:
        """Lock the byte, and return False if this or another process has locked it already."""
        if byte in self._locked_bytes:  # `lockf` does not refuse a lock that this process already holds
            return False
        try:
            fcntl.lockf(self._file, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, byte)
        except BlockingIOError, PermissionError:
            return False
        self._locked_bytes.add(byte)
        return True


def is_unused(port: int) -> bool:
    """Whether the port is free for both TCP and UDP."""
    return is_free(port) and not bind_error(LOOPBACK, port, "udp")


@contextmanager
def open_reservations() -> Iterator[Reservations]:
    """Open the lock file, which is beside the temporary clusters. Raises CommandFailed."""
    directory = temporary_root()
    try:
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        file = (directory / LOCK_NAME).open("ab")
    except OSError as error:
        raise CommandFailed(f"cannot reserve ports in {directory}: {error.strerror}") from None
    with file, closing(Reservations(file)) as reservations:
        yield reservations
