"""Finds free ports, and reserves them, because another command could choose the same before they are bound."""

from __future__ import annotations

import fcntl
import math
import os
import socket
import time
import zlib
from collections.abc import Collection, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import IO

import trio

from swarmtui.agent.task.ports import is_free
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.datadir.markers.moved_ports import remembered_ports
from swarmtui.datadir.temporary_clusters import temporary_root
from swarmtui.host.provision.create import NODE_PORTS, CreationFailed, draw_port
from swarmtui.objects.addresses import LOOPBACK
from swarmtui.objects.specs import PORT_MAX
from swarmtui.platforms.ports import bind_error, is_unclaimed, try_lock_port

LOCK_NAME = "ports.lock"
RETRY_S = 0.1
PORT_LOCKS_MAX = 256  # each is a descriptor, and a command may have only 1,024


class Reservations:
    """Reserves ports by locking one byte for each in a file that the user's commands share, until it is closed.

    New nodes and other users' commands do not see that file, so the latest ports also get a lock from `try_lock_port`.
    The ports are not claimed, because a task's program may bind without SO_REUSEADDR.
    """

    def __init__(self, file: IO[bytes]) -> None:
        self._file = file
        self._locked_bytes: set[int] = set()
        self._port_locks: list[socket.socket] = []
        self._avoided_ports = remembered_ports()

    def close(self) -> None:
        for lock in self._port_locks:
            lock.close()

    def avoid(self, ports: Collection[int]) -> None:
        self._avoided_ports.update(ports)

    def reserve_range(self, count: int) -> int:
        """Reserve `count` consecutive free ports and return the first. Raises CommandFailed."""

        def try_reserve_range(first: int) -> bool:
            return all(map(self._try_reserve, range(first, first + count)))

        try:
            return draw_port(try_reserve_range)
        except CreationFailed:
            raise CommandFailed(f"no free port found between {NODE_PORTS[0]} and {NODE_PORTS[-1]}") from None

    async def reserve_when_free(self, port: int, deadline: float) -> bool:
        """Wait until the port can be reserved. Return False at `deadline`, which is on the monotonic clock."""
        while not self._try_lock(port):
            if time.monotonic() >= deadline:
                return False
            await trio.sleep(RETRY_S)
        return True

    async def reserve_project(self, base: Path) -> None:
        """Wait until no other command chooses ports for this directory, or each would start it with its own."""
        byte_after_ports = PORT_MAX + 1 + zlib.crc32(os.fsencode(base))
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
        self._port_locks.append(lock)
        if len(self._port_locks) > PORT_LOCKS_MAX:
            self._port_locks.pop(0).close()
        return True

    def _try_lock(self, byte: int) -> bool:
        """Lock the byte, and return False if this or another process has locked it already."""
        if byte in self._locked_bytes:  # `lockf` does not refuse a lock that this process already holds
            return False
        try:
            fcntl.lockf(self._file, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, byte)
        except (BlockingIOError, PermissionError):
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
