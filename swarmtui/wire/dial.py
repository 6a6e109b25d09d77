"""Opens outgoing connections.

A dial fails with `DialRefused` only if the operating system reports that nothing is listening, which proves that the
peer is not running. Any other failure, such as a timeout or a wrong certificate, proves nothing.
"""

import errno
from collections.abc import Callable
from contextlib import suppress
from contextvars import ContextVar
from typing import Protocol

import trio

from swarmtui.platforms.keepalive import keepalive_options
from swarmtui.wire import admin_socket
from swarmtui.wire.admission import RefusedInput
from swarmtui.wire.certificates import Credentials, Identity
from swarmtui.wire.connection import Connection, ConnectionEnded
from swarmtui.wire.faults import LinkFaults
from swarmtui.wire.rules import TOO_MANY
from swarmtui.wire.stream import Stream
from swarmtui.wire.tls import HUNG_UP, HandshakeFailed, handshake

DIAL_TIMEOUT_S = 5.0
PROBE_TIMEOUT_S = 1.0


class DialFailed(Exception):
    """No connection was established."""


class DialRefused(DialFailed):
    """Nothing is listening at the address (ECONNREFUSED)."""


class HungUp(DialFailed):
    """The peer closed the connection during the handshake.

    The peer may be exiting with its listener still open. If so, the next dial raises `DialRefused`.
    """


class TooManyConnections(DialFailed):
    """The peer is running but has no free connection slot. The message says who holds the slots."""


class Dialler(Protocol):
    """The dialling side of a transport. Its methods have no timeout, and raise DialFailed."""

    async def open(self, address: str, credentials: Credentials, node_id: str) -> tuple[Stream, Identity]:
        """Connect to this node and authenticate it. May also raise HandshakeFailed or OSError."""

    async def probe(self, address: str) -> None:
        """Connect, and close the connection without sending anything."""


class SocketDialler:
    """Dials with TLS over TCP, or through the `admin_socket`."""

    async def open(self, address: str, credentials: Credentials, node_id: str) -> tuple[Stream, Identity]:
        if credentials.prefers_socket:
            opened = await admin_socket.connect(address, credentials, node_id)
            if opened is not None:
                return opened
        return await handshake(await _connect(address), credentials.client, dialled=node_id)

    async def probe(self, address: str) -> None:
        await trio.aclose_forcefully(await _connect(address))


DIALLER: ContextVar[Dialler] = ContextVar("dialler", default=SocketDialler())  # noqa: B039  (it has no state)
"""The transport of all outgoing connections. `listener.BIND` is its other side."""


async def dial(
    address: str,
    credentials: Credentials,
    expected_node_id: str,
    *,
    faults: LinkFaults | None = None,
    on_refused: Callable[[RefusedInput], None] | None = None,
    timeout_s: float = DIAL_TIMEOUT_S,
) -> Connection:
    """Connect to the expected node and return a connection that is ready for `async with`. Raises DialFailed."""
    stream: Stream | None = None
    connection: Connection | None = None
    try:
        with trio.move_on_after(timeout_s):
            if faults is not None:
                await faults.wait_until_connectable(expected_node_id)
            credentials.reload_if_renewed()
            stream, identity = await DIALLER.get().open(address, credentials, expected_node_id)
            if identity.cluster != credentials.identity.cluster:
                raise DialFailed(f"{address} belongs to cluster {identity.cluster}, not {credentials.identity.cluster}")
            new_connection = Connection(
                stream, credentials.identity, identity, address=address, faults=faults, on_refused=on_refused
            )
            await new_connection.greet()
            connection = new_connection
    except HandshakeFailed as error:
        kind = HungUp if error.rule == HUNG_UP else DialFailed
        raise kind(f"{address}: {error.reason}") from None
    except ConnectionEnded as error:
        kind = TooManyConnections if error.rule == TOO_MANY else DialFailed
        raise kind(f"{address}: {error}") from None
    except OSError as error:  # a local problem, such as running out of descriptors or memory
        raise DialFailed(f"{address}: {error.strerror or error}") from None
    finally:
        if connection is None and stream is not None:
            stream.close()
    if connection is None:
        raise DialFailed(f"{address}: timed out after {timeout_s:g} s")
    return connection


async def probe(
    address: str, *, node_id: str = "", faults: LinkFaults | None = None, timeout_s: float = PROBE_TIMEOUT_S
) -> bool:
    """Return True if nothing is listening at the address, which proves that the peer is not running.

    The result is False if the connection succeeds, but also after a timeout or any other failure. `node_id` selects the
    link whose `faults` apply.
    """
    with trio.move_on_after(timeout_s):
        try:
            if faults is not None:
                await faults.wait_until_connectable(node_id)
            await DIALLER.get().probe(address)
        except DialRefused:
            return True
        except DialFailed:
            return False
    return False


async def _connect(address: str) -> trio.SocketStream:
    host, port = parse_address(address)
    try:
        addresses = await trio.socket.getaddrinfo(host, port, type=trio.socket.SOCK_STREAM)
        family, kind, protocol, _, target = addresses[0]
        socket = trio.socket.socket(family, kind, protocol)
    except OSError as error:
        raise DialFailed(f"{address}: {error.strerror or error}") from None
    for option in keepalive_options():  # only the dialling side sets these, because clients may stop reading for long
        with suppress(OSError):  # without the option, an outage is only noticed later
            socket.setsockopt(*option)
    try:
        await socket.connect(target)
        return trio.SocketStream(socket)
    except OSError as error:
        socket.close()
        if error.errno == errno.ECONNREFUSED:
            raise DialRefused(f"{address}: connection refused") from None
        raise DialFailed(f"{address}: {error.strerror or error}") from None
    except BaseException:
        socket.close()
        raise


def parse_address(address: str) -> tuple[str, int]:
    """Split an address such as `127.0.0.1:7101` into host and port. Raises ValueError."""
    host, colon, port = address.rpartition(":")
    if not (colon and host and port.isdecimal() and int(port) <= 65535):
        raise ValueError(f"{address!r} is not HOST:PORT")
    return host.strip("[]"), int(port)
