"""Connects to local programs, which may listen on either the IPv4 or the IPv6 loopback address."""

import errno
import math
import os
import socket
from collections.abc import Iterable

import trio

from swarmtui.platforms.ip_addresses import unmap_ipv4
from swarmtui.platforms.send_queue import is_connected

IPV4 = "127.0.0.1"
IPV6 = "::1"
ADDRESSES = (IPV4, IPV6)
HANG_UP_S = 0.1  # a container engine closes a connection within this time if nothing listens in the container


async def connect(
    port: int, addresses: Iterable[str] = ADDRESSES, *, within_s: float = math.inf
) -> trio.SocketStream | None:
    """Connect to the first address that accepts, or return None. Raises TooSlowError like `dial`."""
    for address in addresses:
        try:
            return await dial(address, port, within_s=within_s)
        except OSError:
            continue
    return None


async def dial(address: str, port: int, *, within_s: float = math.inf) -> trio.SocketStream:
    """Connect to an IP address. Raises OSError or TooSlowError only if no program can have accepted the connection.

    A local program can accept, reply and reset before this returns. Its reply can then still be read.
    """
    connection = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET)
    try:
        connection.setblocking(False)
        await trio.lowlevel.checkpoint_if_cancelled()
        code = connection.connect_ex((address, port))
        if code == errno.EINPROGRESS:
            code = await _wait_for_handshake(connection, within_s)
        if code not in (0, errno.ECONNRESET, errno.EPIPE):
            raise OSError(code, os.strerror(code))
    except BaseException:
        connection.close()
        raise
    return trio.SocketStream(trio.socket.from_stdlib_socket(connection))


async def _wait_for_handshake(connection: socket.socket, within_s: float) -> int:
    """Return its error number, or 0. A timeout around trio's `connect` could close a connection that was just made."""
    if is_connected(connection):
        return 0
    with trio.move_on_after(within_s) as waiting:
        await trio.lowlevel.wait_writable(connection)
    if is_connected(connection):
        return 0
    code = connection.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
    if waiting.cancelled_caught and not code:
        raise trio.TooSlowError
    return code


def reaches(bound: str) -> bool:
    """Whether `connect` reaches a socket that is bound to this address."""
    return addresses_to_dial(bound)[0] in ADDRESSES


def addresses_to_dial(bound: str) -> tuple[str, ...]:
    """Return the local addresses that may reach a socket bound to this address."""
    bound = unmap_ipv4(bound)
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


async def is_any_accepting(ports: Iterable[int], hang_up_s: float) -> bool:
    """Whether a test connection to one of the ports stays open. The program sees that connection."""
    for port in ports:
        try:
            stream = await connect(port, within_s=hang_up_s)
        except trio.TooSlowError:  # its queue is full
            return True
        if stream is not None:
            async with stream:
                if await stays_open(stream, hang_up_s):
                    return True
    return False
