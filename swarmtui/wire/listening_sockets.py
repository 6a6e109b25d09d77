"""The listening side of the transport: its interface, and the sockets that implement it."""

import socket
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager, nullcontext
from pathlib import Path
from typing import Protocol

import trio
from msgspec import Struct

from swarmtui.platforms.ports import check_before_bind
from swarmtui.wire import admin_socket
from swarmtui.wire.certificates import Credentials, Identity
from swarmtui.wire.dial import parse_address
from swarmtui.wire.stream import Stream
from swarmtui.wire.tls import handshake

BACKLOG = 4096  # if the backlog is full, the client's kernel retries after a second


class AcceptedConnection(Protocol):
    """An incoming connection whose peer is not authenticated yet."""

    def peer_address(self) -> str: ...

    async def authenticate(self, lock: trio.Lock) -> tuple[Stream, Identity] | None:
        """Return the stream and its peer, or None if the peer left. Raises HandshakeFailed or OSError.

        The handshake holds `lock` while it computes.
        """

    async def aclose(self) -> None: ...


class Listener(Protocol):
    async def accept(self) -> AcceptedConnection:
        """Wait for the next connection. Raises OSError."""

    async def aclose(self) -> None: ...


Bound = tuple[str, Sequence[Listener]]
"""A bound address, and the listeners at which its connections arrive."""

Bind = Callable[[str, Credentials, Path | None], AbstractAsyncContextManager[Bound]]


@asynccontextmanager
async def bind_sockets(address: str, credentials: Credentials, admin_pem: Path | None) -> AsyncIterator[Bound]:
    """Listen on a TCP address and, with `admin_pem`, on its `admin_socket`. Raises OSError."""
    host, port = parse_address(address)
    check_before_bind(host, port)
    listeners = await trio.open_tcp_listeners(port, host=host, backlog=BACKLOG)
    bound = f"{host}:{listeners[0].socket.getsockname()[1]}"
    admin_listening = admin_socket.listening(credentials.identity, bound) if admin_pem else nullcontext()
    with admin_listening as admin_listener:
        if admin_listener is not None:
            listeners.append(admin_listener)
        yield bound, [_SocketListener(listener, credentials, admin_pem) for listener in listeners]


class _SocketListener(Struct):
    listener: trio.SocketListener
    credentials: Credentials
    admin_pem: Path | None

    async def accept(self) -> AcceptedConnection:
        return _AcceptedSocket(await self.listener.accept(), self.credentials, self.admin_pem)

    async def aclose(self) -> None:
        await self.listener.aclose()


class _AcceptedSocket(Struct):
    transport: trio.SocketStream
    credentials: Credentials
    admin_pem: Path | None

    def peer_address(self) -> str:
        try:
            peer = self.transport.socket.getpeername()
        except OSError:
            return "gone"
        return f"{peer[0]}:{peer[1]}" if isinstance(peer, tuple) else "this machine"

    async def authenticate(self, lock: trio.Lock) -> tuple[Stream, Identity] | None:
        if self.admin_pem is not None and self.transport.socket.family == socket.AF_UNIX:
            return await admin_socket.admit(self.transport, self.credentials.identity, self.admin_pem)
        if not await _wait_for_first_byte(self.transport):
            return None  # the peer only checked that the port is open
        self.credentials.reload_if_renewed()
        assert self.credentials.server is not None, "a listener needs a server certificate"
        return await handshake(self.transport, self.credentials.server, lock=lock)

    async def aclose(self) -> None:
        await trio.aclose_forcefully(self.transport)


async def _wait_for_first_byte(transport: trio.SocketStream) -> bool:
    """Wait for the peer's first byte. Return False if it disconnects first, as a probe does."""
    try:
        return bool(await transport.socket.recv(1, socket.MSG_PEEK))
    except OSError:
        return False
