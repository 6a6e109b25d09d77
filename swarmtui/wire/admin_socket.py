"""A Unix socket next to each TLS port, for the cluster owner's commands. Linux only.

It exists because TLS handshakes with seven nodes would double the time that `status` takes.

    digest of admin.pem -->                      both ends have checked the other's user (SO_PEERCRED)
                        <-- role and name        then frames, as over TLS

It admits no client that TLS would refuse. After any failure the client dials the TLS port, which reports the cause.
"""

import contextlib
import hmac
import os
import socket
import time
from collections.abc import Iterator
from pathlib import Path

import trio

from swarmtui.platforms import IS_LINUX
from swarmtui.util.local_sockets import admin_socket_path, is_peer_same_user, is_private, listen_at, remove
from swarmtui.wire.certificates import Credentials, Identity, credentials_digest
from swarmtui.wire.roles import PeerRole
from swarmtui.wire.stream import SocketStream

DIGEST_BYTES = 32
GREETING_BYTES = 128  # a fixed size, so that reading the greeting never consumes part of a frame


@contextlib.contextmanager
def listening(local: Identity, address: str) -> Iterator[trio.SocketListener | None]:
    """Listen on the admin socket that belongs to a TLS address. Yield None if the socket cannot be created."""
    listener = None
    if IS_LINUX:
        with contextlib.suppress(OSError):
            path = admin_socket_path(local.cluster, local.node_id, address)
            listener = socket.socket(fileno=listen_at(path))
    if listener is None:
        yield None
        return
    with listener:
        try:
            yield trio.SocketListener(trio.socket.from_stdlib_socket(listener))
        finally:
            remove(path)


async def admit(transport: trio.SocketStream, local: Identity, admin_pem: Path) -> tuple[SocketStream, Identity] | None:
    """Authenticate a client. Return its stream and identity, or None if it is not the admin. Has no timeout."""
    with contextlib.suppress(OSError):
        if is_peer_same_user(transport.socket):
            presented = await transport.socket.recv(DIGEST_BYTES)
            if hmac.compare_digest(presented, credentials_digest(admin_pem.read_bytes())):  # noqa: ASYNC240  (a kilobyte)
                greeting = f"{local.role} {local.name}".encode()
                await transport.socket.send(greeting.ljust(GREETING_BYTES)[:GREETING_BYTES])
                admin = Identity(local.cluster, PeerRole.ADMIN, str(PeerRole.ADMIN))
                return SocketStream(socket.socket(fileno=transport.socket.detach())), admin
    return None


async def connect(address: str, credentials: Credentials, node_id: str) -> tuple[SocketStream, Identity] | None:
    """Connect to a node's admin socket. Return its stream and identity, or None to fall back to TLS. Has no timeout."""
    local = credentials.identity
    if not IS_LINUX or local.role is not PeerRole.ADMIN or local.until <= time.time():
        return None
    with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as sock:
        path = admin_socket_path(local.cluster, node_id, address)
        if not is_private(os.path.dirname(path)):
            return None
        sock.setblocking(False)
        sock.connect(path)  # a Unix socket connects or fails immediately
        if not is_peer_same_user(sock):
            return None
        sock.send(credentials.digest)
        await trio.lowlevel.wait_readable(sock)
        role, _, name = sock.recv(GREETING_BYTES).decode(errors="replace").rstrip().partition(" ")
        if role:
            identity = Identity(local.cluster, PeerRole(role), node_id, name)
            return SocketStream(socket.socket(fileno=sock.detach())), identity
    return None
