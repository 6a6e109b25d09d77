"""Connections to programs on this machine. One that binds `localhost` may listen on either loopback address."""

from __future__ import annotations

import socket
from collections.abc import Iterable

import trio

IPV4, IPV6 = "127.0.0.1", "::1"
ADDRESSES = (IPV4, IPV6)
HANG_UP_S = 0.1  # within which an engine closes a connection to a container's port that nothing listens on


async def connect(port: int, addresses: Iterable[str] = ADDRESSES) -> trio.SocketStream | None:
    """Connects to the first of the addresses that accepts; None if none does."""
    for address in addresses:
        try:
            return await trio.open_tcp_stream(address, port)
        except OSError:
            continue
    return None


def reaching(bound: str) -> tuple[str, ...]:
    """The local addresses that may reach a socket bound to this address."""
    bound = bound.removeprefix("::ffff:")
    return {"0.0.0.0": (IPV4,), "::": ADDRESSES}.get(bound, (bound,))


async def stays_open(stream: trio.SocketStream, for_s: float) -> bool:
    """False if the peer closes the connection in this time without sending anything. A container engine does that when nothing
    listens inside the container. What the peer sends stays unread."""
    with trio.move_on_after(for_s):
        try:
            return bool(await stream.socket.recv(1, socket.MSG_PEEK))
        except OSError:
            return False
    return True
