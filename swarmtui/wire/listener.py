"""Accepts incoming connections without letting one client block the others.

A handshake takes milliseconds of CPU time, so only one advances at a time and other tasks run in between. That keeps
heartbeats on time even if a thousand clients connect at once. The number of pending handshakes is limited, and the
oldest is dropped first, so idle connections cannot lock out a node. An authenticated client then needs one of the
`connection_slots`. A refusal is reported locally and, if the peer speaks TLS, to the peer.
"""

import errno
import time
from collections.abc import Awaitable, Callable
from contextlib import aclosing
from contextvars import ContextVar
from pathlib import Path

import attrs
import trio

from swarmtui.util import descriptors
from swarmtui.wire.admission import RefusedInput
from swarmtui.wire.certificates import Credentials, Identity
from swarmtui.wire.channels import MIB
from swarmtui.wire.connection import Connection, ConnectionEnded
from swarmtui.wire.connection_slots import ConnectionSlot, ConnectionSlots, NoSlot, slot_limit_for
from swarmtui.wire.faults import LinkFaults
from swarmtui.wire.listening_sockets import AcceptedConnection, Bind, Listener, bind_sockets
from swarmtui.wire.queues import Budget
from swarmtui.wire.rules import TOO_MANY
from swarmtui.wire.throttle import Throttle
from swarmtui.wire.tls import HUNG_UP, HandshakeFailed

HANDSHAKE_TIMEOUT_S = 30.0  # including the wait for other handshakes
HANDSHAKES_MAX = 4096  # each takes a descriptor and a few kB
HANDSHAKES_MIN = 64  # allowed even if file descriptors are scarce
SHORTAGE_ERRNOS = (errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM)  # temporary shortages
SHORTAGE_REPORT_INTERVAL_S = 10.0  # a shortage is logged again only if there was none for this long
ACCEPT_PAUSE_S = 0.05  # the first delay after a failed accept
ACCEPT_PAUSE_MAX_S = 1.0  # the delay doubles up to this
WAITING_BYTES_MAX = 64 * MIB  # queued for all clients together

Handler = Callable[[Connection], Awaitable[None]]

BIND: ContextVar[Bind] = ContextVar("bind", default=bind_sockets)
"""The transport of all incoming connections. `dial.DIALLER` is its other side."""


@attrs.frozen(kw_only=True)
class ListenerLimits:
    """The limits on pending handshakes and open connections."""

    handshakes_max: int = 0  # 0: as many as the descriptor limit allows
    handshake_timeout_s: float = HANDSHAKE_TIMEOUT_S
    connections_max: int = 0  # not counting nodes and the host; 0: as computed by `slot_limit_for`


@attrs.define(eq=False)
class _Acceptor:
    """The state of one listener."""

    credentials: Credentials
    handler: Handler
    limits: ListenerLimits
    faults: LinkFaults | None
    on_refused: Callable[[RefusedInput], None] | None
    wall: Callable[[], float]  # the wall clock, to check whether a certificate has expired
    slots: ConnectionSlots = attrs.field(init=False)
    handshakes_max: int = attrs.field(init=False)
    handshake_lock: trio.Lock = attrs.field(factory=trio.Lock)
    handshakes: dict[int, trio.CancelScope] = attrs.field(factory=dict)  # those in progress, oldest first
    arrivals: int = 0  # the number of connections so far, which gives each handshake its key
    throttle: Throttle = attrs.field(factory=Throttle)
    client_budget: Budget = attrs.field(factory=lambda: Budget(WAITING_BYTES_MAX))

    def __attrs_post_init__(self) -> None:
        connections_max = self.limits.connections_max or slot_limit_for(self.credentials.identity.role)
        self.slots = ConnectionSlots(connections_max, self._report_eviction)
        spare_descriptors = min(HANDSHAKES_MAX, descriptors.connection_budget() - connections_max)
        self.handshakes_max = self.limits.handshakes_max or max(HANDSHAKES_MIN, spare_descriptors)

    async def accept(self, listener: Listener, address: str, nursery: trio.Nursery) -> None:
        """Accept connections until cancelled. During a shortage of descriptors, clients wait in the backlog."""
        refused_at = float("-inf")
        pause_s = 0.0
        async with aclosing(listener):
            while True:
                try:
                    nursery.start_soon(self.serve_connection, await listener.accept())
                except OSError as error:
                    if error.errno not in SHORTAGE_ERRNOS:
                        raise
                    if trio.current_time() > refused_at + SHORTAGE_REPORT_INTERVAL_S:
                        pause_s = ACCEPT_PAUSE_S
                        self._report_refusal(_out_of_resources_refusal(address, error))
                    await trio.sleep(pause_s)
                    refused_at = trio.current_time()
                    pause_s = min(ACCEPT_PAUSE_MAX_S, 2 * pause_s)

    async def serve_connection(self, accepted: AcceptedConnection) -> None:
        """Admit and serve one connection until it ends. A misbehaving peer never causes an exception here."""
        address = accepted.peer_address()
        try:
            slot = await self._admit(accepted, address)
            if slot is not None:
                await self._handle(slot)
        finally:
            with trio.CancelScope(shield=True):
                await accepted.aclose()

    async def _admit(self, accepted: AcceptedConnection, address: str) -> ConnectionSlot | None:
        """Authenticate the peer and allocate its slot. Return None if it is refused or disconnects."""
        self.arrivals += 1
        arrival = self.arrivals
        with trio.move_on_after(self.limits.handshake_timeout_s) as scope:
            self._drop_oldest_if_full()
            self.handshakes[arrival] = scope
            try:
                opened = await accepted.authenticate(self.handshake_lock)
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
                    client_budget=self.client_budget,
                    throttle=self.throttle,
                )
                if self.faults is not None and identity.is_node_or_task:
                    # During a network cut, the dial must hang.
                    await self.faults.wait_until_connectable(identity.node_id)
                return await self._greet_or_refuse(connection)
            except HandshakeFailed as error:
                if error.rule != HUNG_UP:  # clients abandon the dials that they no longer need
                    self._report_refusal(RefusedInput(None, address, error.rule, error.reason))
            except ConnectionEnded:
                return None  # the peer left before its Hello; any refusal is already reported
            except OSError as error:  # a local shortage of descriptors or memory; the peer will retry
                self._report_refusal(_out_of_resources_refusal(address, error))
            finally:
                self.handshakes.pop(arrival, None)
        if scope.cancelled_caught:
            self._report_refusal(RefusedInput(None, address, "handshake-timeout", "the handshake timed out"))
        return None

    def _drop_oldest_if_full(self) -> None:
        if len(self.handshakes) >= self.handshakes_max:
            oldest = next(iter(self.handshakes))
            self.handshakes.pop(oldest).cancel()

    async def _greet_or_refuse(self, connection: Connection) -> ConnectionSlot | None:
        """Allocate a slot and greet the peer, or refuse it with a reason and return None."""
        slot: ConnectionSlot | None = None
        rule, reason = self._check_certificate(connection.identity)
        if not rule:
            try:
                slot = self.slots.allocate(connection)
            except NoSlot as error:
                rule = TOO_MANY
                reason = str(error)
        if slot is None:
            self._report_refusal(RefusedInput(connection.identity, connection.address, rule, reason))
            await connection.refuse(reason, rule)
            return None
        try:
            await connection.greet()
        except BaseException:
            self.slots.release(slot)
            raise
        return slot

    def _check_certificate(self, peer: Identity) -> tuple[str, str]:
        """Return the code and reason for refusing an authenticated peer, or two empty strings."""
        local = self.credentials.identity
        if peer.cluster != local.cluster:
            detail = f"this is cluster {local.cluster}, but the certificate belongs to cluster {peer.cluster}"
            return "wrong-cluster", detail
        if peer.until <= self.wall():
            expiry_date = time.strftime("%Y-%m-%d", time.gmtime(peer.until))
            return (
                "ended",
                f"the certificate of {peer} expired on {expiry_date}; the cluster's own directory has a newer one",
            )
        return "", ""

    async def _handle(self, slot: ConnectionSlot) -> None:
        try:
            with slot.scope:
                async with slot.connection:
                    await self.handler(slot.connection)
        finally:
            self.slots.release(slot)

    def _report_eviction(self, connection: Connection, reason: str) -> None:
        self._report_refusal(RefusedInput(connection.identity, connection.address, TOO_MANY, reason))

    def _report_refusal(self, refusal: RefusedInput) -> None:
        if self.on_refused is not None:
            self.on_refused(refusal)


async def serve(
    address: str,
    credentials: Credentials,
    handler: Handler,
    *,
    faults: LinkFaults | None = None,
    on_refused: Callable[[RefusedInput], None] | None = None,
    limits: ListenerLimits = ListenerLimits(),
    wall: Callable[[], float] = time.time,
    admin_pem: Path | None = None,
    task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED,
) -> None:
    """Listen on `address` until cancelled, and run `handler(connection)` in a new task for each admitted peer.

    The connection is closed when the handler returns. The task starts with the bound address, so port 0 selects a free
    port. With `admin_pem`, it also listens on an `admin_socket`. Raises OSError if it cannot listen.
    """
    acceptor = _Acceptor(credentials, handler, limits, faults, on_refused, wall)
    bind = BIND.get()
    async with bind(address, credentials, admin_pem) as (bound, listeners), trio.open_nursery() as nursery:
        for listener in listeners:
            nursery.start_soon(acceptor.accept, listener, bound, nursery)
        task_status.started(bound)


def _out_of_resources_refusal(address: str, error: OSError) -> RefusedInput:
    return RefusedInput(None, address, "no-room", f"cannot accept the connection: {error.strerror or error}")
