"""The transport in memory. A peer is who its certificate says, but there is no TLS, and buffers have no limit."""

import errno
import itertools
import math
import os
import random
from collections import deque
from contextlib import asynccontextmanager

import trio

from swarmtui.wire.certificates import Credentials, Identity
from swarmtui.wire.dial import DialFailed, DialRefused, HungUp
from tests.system.virtual.processes import CURRENT, Process

TICK_S = 1 / 2048  # Delays end on a multiple of this, so that one turn of the event loop handles many of them.
LATE_SHARE = 0.2  # of the delays take one more tick
FIRST_FREE_PORT = 50_000
HELLO = b"!"  # stands for the server's part of the handshake


def after_short_delay(chance: random.Random) -> float:
    """Return the time at which a message or a disk write that starts now is done."""
    ticks = int(trio.current_time() / TICK_S) + 1
    if chance.random() < LATE_SHARE:
        ticks += 1
    return ticks * TICK_S


class MemoryStream:
    """One end of a connection: a `wire.stream.Stream`."""

    other: MemoryStream

    def __init__(self, owner: Process) -> None:
        self._owner = owner
        # The product flushes its connections in the order of a set, which must not change their delays.
        self._chance = random.Random(random.getrandbits(32))
        self._inbox: deque[tuple[float, bytes]] = deque()  # by time of arrival; b"" is the end
        self._waiting = trio.CancelScope()
        self._is_closed = False
        owner.at_exit[self] = self.close

    def write(self, data: bytes) -> bool:
        if self._is_closed:
            raise trio.ClosedResourceError
        if data:
            self.other._deliver(bytes(data))
            if self._owner.on_send is not None:
                self._owner.on_send(data)
        return True

    def _deliver(self, data: bytes) -> None:
        self._inbox.append((after_short_delay(self._chance), data))
        if len(self._inbox) == 1:
            self._waiting.deadline = self._inbox[0][0]

    async def drain(self) -> None:
        await trio.lowlevel.checkpoint()

    async def receive_one(self) -> bytes:
        """Return the data of the peer's next write."""
        if not self._is_closed:
            with trio.CancelScope(deadline=self._inbox[0][0] if self._inbox else math.inf) as self._waiting:
                await trio.sleep_forever()
        if self._is_closed:
            raise trio.ClosedResourceError
        data = self._inbox[0][1]
        if data:
            self._inbox.popleft()
        return data

    async def receive_some(self) -> bytes:
        data = await self.receive_one()
        while self._inbox and self._inbox[0][1] and self._inbox[0][0] <= trio.current_time():
            data += self._inbox.popleft()[1]
        return data

    def close(self) -> None:
        if not self._is_closed:
            self._is_closed = True
            self.other._deliver(b"")
            self._waiting.cancel()
            del self._owner.at_exit[self]

    async def aclose(self) -> None:
        self.close()
        await trio.lowlevel.checkpoint()


class MemoryAccepted:
    def __init__(self, stream: MemoryStream, peer: Identity) -> None:
        self.stream = stream
        self._peer = peer

    def peer_address(self) -> str:
        return "memory"

    async def authenticate(self, lock: trio.Lock) -> tuple[MemoryStream, Identity] | None:
        try:
            self.stream.write(HELLO)
        except trio.ClosedResourceError:
            return None
        return self.stream, self._peer

    async def aclose(self) -> None:
        await self.stream.aclose()


class MemoryListener:
    """Queues connections even while its process is paused, as the kernel does."""

    def __init__(self, credentials: Credentials) -> None:
        self.owner = CURRENT.get()
        self.credentials = credentials
        self.is_closed = False
        self.backlog, self._arrivals = trio.open_memory_channel(math.inf)

    async def accept(self) -> MemoryAccepted:
        return await self._arrivals.receive()

    async def aclose(self) -> None:
        self.is_closed = True
        while self._arrivals.statistics().current_buffer_used:
            self._arrivals.receive_nowait().stream.close()


class Network:
    """A `wire.dial.Dialler`, and in `bind` its listening side."""

    def __init__(self) -> None:
        self._listeners: dict[str, MemoryListener] = {}
        self.foreign_servers: dict[int, str] = {}  # the names of programs outside all clusters, by their ports
        self._free_ports = itertools.count(FIRST_FREE_PORT)

    @asynccontextmanager
    async def bind(self, address: str, credentials: Credentials, admin_pem: object):
        if address.endswith(":0"):
            address = f"127.0.0.1:{next(self._free_ports)}"
        if self.is_listening(address):
            raise OSError(errno.EADDRINUSE, os.strerror(errno.EADDRINUSE))
        self._listeners[address] = MemoryListener(credentials)
        yield address, [self._listeners[address]]

    def is_listening(self, address: str) -> bool:
        listener = self._listeners.get(address)
        return listener is not None and listener.owner.is_alive and not listener.is_closed

    def holders(self) -> dict[int, Process]:
        """Return the process that listens on each port."""
        addresses = filter(self.is_listening, self._listeners)
        return {int(address.rpartition(":")[2]): self._listeners[address].owner for address in addresses}

    def holder_of(self, port: int) -> Process | None:
        return self.holders().get(port)

    async def probe(self, address: str) -> None:
        await trio.sleep_until(after_short_delay(random))
        if not self.is_listening(address):
            raise DialRefused(f"{address}: connection refused")

    async def open(self, address: str, credentials: Credentials, node_id: str) -> tuple[MemoryStream, Identity]:
        await self.probe(address)
        listener = self._listeners[address]
        near = MemoryStream(CURRENT.get())
        far = MemoryStream(listener.owner)
        near.other, far.other = far, near
        listener.backlog.send_nowait(MemoryAccepted(far, credentials.identity))
        try:
            if await near.receive_one() != HELLO:
                raise HungUp(f"{address}: the peer closed the connection")
            peer = listener.credentials.identity
            if peer.node_id != node_id:
                raise DialFailed(f"{address}: the certificate is that of {peer}")
        except BaseException:
            near.close()
            raise
        return near, peer
