"""Connects to local programs, which may listen on either the IPv4 or the IPv6 loopback address."""

from __future__ import annotations

import socket
from collections.abc import Iterable
from contextlib import suppress

import trio

IPV4 = "127.0.0.1"
IPV6 = "::1"
ADDRESSES = (IPV4, IPV6)
HANG_UP_S = 0.1  # a container engine closes a connection within this time if nothing listens in the container


async def connect(port: int, addresses: Iterable[str] = ADDRESSES) -> trio.SocketStream | None:
    """Connect to the first address that accepts, or return None."""
    for address in addresses:
        try:
            return await dial(address, port)
        except OSError:
            continue
    return None


async def dial(address: str, port: int) -> trio.SocketStream:
    """Connect to an IP address. Raises OSError only if no program can have accepted the connection.

    A local program can accept, reply and reset before `connect` returns. Its reply can then still be read.
    """
    connection = trio.socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET)
    try:
        with suppress(ConnectionResetError, BrokenPipeError):
            await connection.connect((address, port))
    except BaseException:
        connection.close()
        raise
    return trio.SocketStream(connection)


def addresses_to_dial(bound: str) -> tuple[str, ...]:
    """Return the local addresses that may reach a socket bound to this address."""
    bound = bound.removeprefix("::ffff:")
    return {"0.0.0.0": (IPV4,), "::": ADDRESSES}.get(bound, (bound,))


async def stays_open(stream: trio.SocketStream, for_s: float) -> bool:
    """Whether the peer sends data or keeps the connection open for `for_s` seconds. No data is consumed.

    A container engine closes the connection at once when nothing listens inside the container.
    """
    with trio.move_on_after(for_s):
        try:
            return bool(await stream.socket.recv(1, socket.MSG_PEEK))
        except OSError:
            return False
    return True
