"""Accepts incoming connections without letting one client block the others.

A handshake costs some milliseconds of processor time, so of all that are under way one goes a step further at a time, and
everything else has a turn before the next: a thousand clients that dial in the same moment are let in one after another, and no
heartbeat is late. Until its certificate is checked a caller costs one place in a row: when the row is full the one that has
waited longest goes, so that silent strangers cannot keep out a node. Then it needs one of the `connection_slots`. Whoever is
refused is told why, if it speaks TLS at all, and so is the log.
"""

from __future__ import annotations

import errno
import socket
import time
from collections.abc import Awaitable, Callable
from contextlib import nullcontext
from pathlib import Path

import attrs
import trio

from swarmtui.platforms.ports import check_before_bind
from swarmtui.util import descriptors
from swarmtui.wire import admin_socket
from swarmtui.wire.admission import Refusal
from swarmtui.wire.certificates import Credentials, Identity
from swarmtui.wire.channels import MIB
from swarmtui.wire.connection import Connection, ConnectionEnded
from swarmtui.wire.connection_slots import ConnectionSlot, ConnectionSlots, NoSlot, slots_for
from swarmtui.wire.dial import parse_address
from swarmtui.wire.faults import LinkFaults
from swarmtui.wire.queues import Budget
from swarmtui.wire.rules import TOO_MANY
from swarmtui.wire.stream import SocketStream
from swarmtui.wire.tls import HUNG_UP, HandshakeFailed, shake_hands

HANDSHAKE_TIMEOUT_S = 30.0  # the wait for its turn included
HANDSHAKES_MAX = 4096  # each costs a descriptor and some kB
HANDSHAKES_AT_LEAST = 64  # with few descriptors: out of those that are kept for other things
BACKLOG = 4096  # a dial that finds no place in it is tried again by the system a second later
SCARCE = (errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM)  # there may be more of it any moment
SCARCE_S = 10.0  # without a refusal: the next one is news
ACCEPT_PAUSE_S = 0.05  # after a refusal; each further pause is twice as long,
ACCEPT_PAUSE_MAX_S = 1.0  # at most
WAITING_BYTES_MAX = 64 * MIB  # for all clients together

Handler = Callable[[Connection], Awaitable[None]]


@attrs.frozen(kw_only=True)
class ListenerLimits:
    """How many connections may wait for admission, and be open."""

    handshakes_max: int = 0  # under way at once; 0: as many as descriptors allow
    handshake_timeout_s: float = HANDSHAKE_TIMEOUT_S
    connections_max: int = 0  # admitted, nodes and host not counted; 0: as many as `slots_for` says


@attrs.define(eq=False)
class _Acceptor:
    """One listener's state. `waiting` is in order of arrival, `wall` the clock by which certificates end."""

    credentials: Credentials
    handler: Handler
    limits: ListenerLimits
    faults: LinkFaults | None
    on_refused: Callable[[Refusal], None] | None
    wall: Callable[[], float]
    admin_pem: Path | None
    slots: ConnectionSlots = attrs.field(init=False)
    handshakes_max: int = attrs.field(init=False)
    turn: trio.Lock = attrs.field(factory=trio.Lock)
    waiting: dict[int, trio.CancelScope] = attrs.field(factory=dict)
    arrivals: int = 0
    waiting_for_clients: Budget = attrs.field(factory=lambda: Budget(WAITING_BYTES_MAX))

    def __attrs_post_init__(self) -> None:
        most = self.limits.connections_max or slots_for(self.credentials.identity.role)
        self.slots = ConnectionSlots(most, self._dismissed)
        left = min(HANDSHAKES_MAX, descriptors.for_connections() - most)
        self.handshakes_max = self.limits.handshakes_max or max(HANDSHAKES_AT_LEAST, left)

    async def accept(self, listener: trio.SocketListener, address: str, nursery: trio.Nursery) -> None:
        """Take connections until cancelled. While the system has none left callers wait in its queue."""
        refused_at, pause_s = float("-inf"), 0.0
        async with listener:
            while True:
                try:
                    nursery.start_soon(self.receive, await listener.accept())
                except OSError as error:
                    if error.errno not in SCARCE:
                        raise
                    if trio.current_time() > refused_at + SCARCE_S:
                        pause_s = ACCEPT_PAUSE_S
                        self._tell(_no_room(address, error))
                    await trio.sleep(pause_s)
                    refused_at, pause_s = trio.current_time(), min(ACCEPT_PAUSE_MAX_S, 2 * pause_s)

    async def receive(self, transport: trio.SocketStream) -> None:
        """One caller from its arrival to its end. Never raises what the caller is to blame for."""
        address = _address_of(transport)
        try:
            place = await self._admit(transport, address)
            if place is not None:
                await self._handle(place)
        finally:
            with trio.CancelScope(shield=True):
                await trio.aclose_forcefully(transport)

    async def _admit(self, transport: trio.SocketStream, address: str) -> ConnectionSlot | None:
        self.arrivals += 1
        arrival = self.arrivals
        with trio.move_on_after(self.limits.handshake_timeout_s) as scope:
            self._make_place()
            self.waiting[arrival] = scope
            try:
                opened = await self._open(transport)
                if opened is None:
                    return None
                stream, identity = opened
                connection = Connection(
                    stream,
                    self.credentials.identity,
                    identity,
                    address=address,
                    faults=self.faults,
                    on_refused=self.on_refused,
                    clients=self.waiting_for_clients,
                )
                if self.faults is not None and identity.is_on_node:
                    await self.faults.wait_reaches(identity.node_id)  # the dial hangs
                return await self._seat(connection)
            except HandshakeFailed as error:
                if error.rule != HUNG_UP:  # it was not refused: a client that has what it wanted leaves its dials
                    self._tell(Refusal(None, address, error.rule, error.reason))
            except ConnectionEnded:
                return None  # gone before it greeted; what was refused of it has been told
            except OSError as error:  # of this machine: no descriptors, no memory. Whoever called tries again
                self._tell(_no_room(address, error))
            finally:
                self.waiting.pop(arrival, None)
        if scope.cancelled_caught:
            self._tell(Refusal(None, address, "handshake-timeout", "the handshake timed out"))
        return None

    async def _open(self, transport: trio.SocketStream) -> tuple[SocketStream, Identity] | None:
        if self.admin_pem is not None and transport.socket.family == socket.AF_UNIX:
            return await admin_socket.admit(transport, self.credentials.identity, self.admin_pem)
        if not await _says_something(transport):
            return None  # a dial that only asked whether anybody listens
        self.credentials.look()
        assert self.credentials.server is not None, "a listener needs a server certificate"
        return await shake_hands(transport, self.credentials.server, turn=self.turn)

    def _make_place(self) -> None:
        if len(self.waiting) >= self.handshakes_max:
            longest = next(iter(self.waiting))
            self.waiting.pop(longest).cancel()

    async def _seat(self, connection: Connection) -> ConnectionSlot | None:
        """Greeted, or turned away."""
        place: ConnectionSlot | None = None
        rule, reason = self._objection(connection.identity)
        if not rule:
            try:
                place = self.slots.take(connection)
            except NoSlot as error:
                rule, reason = TOO_MANY, str(error)
        if place is None:
            self._tell(Refusal(connection.identity, connection.address, rule, reason))
            await connection.turn_away(reason, rule)
            return None
        try:
            await connection.greet()
        except BaseException:
            self.slots.give_back(place)
            raise
        return place

    def _objection(self, peer: Identity) -> tuple[str, str]:
        own = self.credentials.identity
        if peer.cluster != own.cluster:
            return (
                "wrong-cluster",
                f"this is cluster {own.cluster}, but the certificate belongs to cluster {peer.cluster}",
            )
        if peer.until <= self.wall():
            ended = time.strftime("%Y-%m-%d", time.gmtime(peer.until))
            return "ended", f"the certificate of {peer} expired on {ended}; the cluster's own directory has a newer one"
        return "", ""

    async def _handle(self, place: ConnectionSlot) -> None:
        try:
            with place.scope:
                async with place.connection:
                    await self.handler(place.connection)
        finally:
            self.slots.give_back(place)

    def _dismissed(self, connection: Connection, reason: str) -> None:
        self._tell(Refusal(connection.identity, connection.address, TOO_MANY, reason))

    def _tell(self, refusal: Refusal) -> None:
        if self.on_refused is not None:
            self.on_refused(refusal)


async def serve(
    address: str,
    credentials: Credentials,
    handler: Handler,
    *,
    faults: LinkFaults | None = None,
    on_refused: Callable[[Refusal], None] | None = None,
    limits: ListenerLimits = ListenerLimits(),
    wall: Callable[[], float] = time.time,
    admin_pem: Path | None = None,
    task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED,
) -> None:
    """Listen on `address` ("127.0.0.1:0" takes a free port) until cancelled, and call `handler(connection)` in a task of
    its own for every connection that is admitted; the connection is closed when the handler returns. Starts with the
    address that is listened on. Raises OSError when it cannot be (taken). With `admin_pem` there is an `admin_socket` as well."""
    host, port = parse_address(address)
    check_before_bind(host, port)
    listeners = await trio.open_tcp_listeners(port, host=host, backlog=BACKLOG)
    acceptor = _Acceptor(credentials, handler, limits, faults, on_refused, wall, admin_pem)
    bound = f"{host}:{listeners[0].socket.getsockname()[1]}"
    with admin_socket.listening(credentials.identity, bound) if admin_pem else nullcontext() as beside:
        async with trio.open_nursery() as nursery:
            for listener in filter(None, (*listeners, beside)):
                nursery.start_soon(acceptor.accept, listener, bound, nursery)
            task_status.started(bound)


def _no_room(address: str, error: OSError) -> Refusal:
    return Refusal(None, address, "no-room", f"cannot accept the connection: {error.strerror or error}")


async def _says_something(transport: trio.SocketStream) -> bool:
    """False if the caller hangs up without a byte, as a probe does."""
    try:
        return bool(await transport.socket.recv(1, socket.MSG_PEEK))
    except OSError:
        return False


def _address_of(transport: trio.SocketStream) -> str:
    try:
        peer = transport.socket.getpeername()
    except OSError:
        return "gone"
    return f"{peer[0]}:{peer[1]}" if isinstance(peer, tuple) else "this machine"
