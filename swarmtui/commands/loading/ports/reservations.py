"""Finds free ports, and reserves them, because another command could choose the same before they are bound."""

from __future__ import annotations

import fcntl
import math
import os
import time
import zlib
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO

import trio

from swarmtui.agent.task.ports import is_free
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.datadir.markers.moved_ports import remembered_ports
from swarmtui.datadir.temporary_clusters import temporary_root
from swarmtui.host.provision.create import NODE_PORTS, CreationFailed, free_port
from swarmtui.objects.addresses import LOOPBACK
from swarmtui.objects.specs import PORT_MAX
from swarmtui.platforms.ports import bind_error

LOCK_NAME = "ports.lock"
RETRY_S = 0.1


class Reservations:
    """Reserves ports by locking one byte for each in a file that the user's commands share, until it is closed."""

    def __init__(self, file: IO[bytes]) -> None:
        self._file = file
        self._locked_bytes: set[int] = set()
        self._avoided_ports = remembered_ports()

    def avoid(self, ports: Collection[int]) -> None:
        self._avoided_ports.update(ports)

    def reserve_range(self, count: int) -> int:
        """Reserve `count` consecutive free ports and return the first. Raises CommandFailed."""

        def is_taken(first: int) -> bool:
            """Try to reserve the range that begins at `first`, and return True if that fails."""
            return not all(map(self._try_reserve, range(first, first + count)))

        try:
            return free_port(is_taken)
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
        return port not in self._avoided_ports and is_unused(port) and self._try_lock(port)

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
    with file:
        yield Reservations(file)
