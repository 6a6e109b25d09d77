"""Maintains one connection to each peer. Either side reconnects when it is lost.

If two nodes dial each other simultaneously, both keep the connection that the lower node ID dialled. A lost connection
is redialled immediately. A *refused* dial is reported, because unlike a timeout it proves that the peer's process is
gone.

The set of peers to dial changes as members join, leave and move. An open connection is kept even if its peer is no
longer in that set, because the peer may know of a newer membership.
"""

from collections.abc import Awaitable, Callable, Mapping

import attrs
import trio

from swarmtui.node.wakeup import Wakeup
from swarmtui.objects.dispatch import AgentMessage
from swarmtui.objects.membership import node_of
from swarmtui.raft.messages import AnyMessage
from swarmtui.wire.calls import PeerRole
from swarmtui.wire.channels import Channel
from swarmtui.wire.connection import Connection
from swarmtui.wire.dial import DialFailed, DialRefused, HungUp

REDIAL_FIRST_S = 0.02
REDIAL_MAX_S = 0.5
REDIAL_HUNG_UP_S = 0.001  # the delay before redialling a peer that hung up and may be exiting
RACE_WINDOW_S = 0.5  # a second connection within this time means that both sides dialled at once

Dial = Callable[[str, str], Awaitable[Connection]]
"""Dials a node, given its ID and address. Raises DialRefused or DialFailed."""


@attrs.define
class PeerEvents:
    """Callbacks for changes of a peer's connection. Each gets the peer's node ID."""

    connected: Callable[[str], None]
    disconnected: Callable[[str], None]
    refused: Callable[[str], None]  # the peer is disconnected and a dial was refused


class UnflushedConnections:
    """The connections that have queued Raft messages and are waiting for a flush."""

    def __init__(self) -> None:
        self._connections: set[Connection] = set()

    def add(self, connection: Connection) -> None:
        self._connections.add(connection)

    def flush(self) -> None:
        while self._connections:
            self._connections.pop().flush()


@attrs.define
class _Peer:
    """Another node, and the current connection to it, if any."""

    node_id: str
    address: str
    connection: Connection | None = None
    dialled_here: bool = False  # whether this node, and not the peer, opened the connection
    connected_at: float = 0.0  # when the connection was adopted
    scope: trio.CancelScope = attrs.field(factory=trio.CancelScope)  # cancelling it ends the connection
    redial: Wakeup = attrs.field(factory=Wakeup)  # set when the connection ends or the address changes
    has_dial_task: bool = False  # a task is running that redials this peer


class Peers:
    """The connections of one node to all others. `serve` runs the receive loop of a connection.

    `can_spare_a_peer` returns whether the node can do without the peers that it has lost. While it can, a failed dial
    is repeated only at the longest interval.
    """

    def __init__(
        self,
        node_id: str,
        dial: Dial,
        serve: Callable[[Connection], Awaitable[None]],
        events: PeerEvents,
        can_spare_a_peer: Callable[[], bool] = lambda: False,
    ) -> None:
        self._can_spare_a_peer = can_spare_a_peer
        self._node_id = node_id
        self._dial = dial
        self._serve = serve
        self._events = events
        self._peers: dict[str, _Peer] = {}
        self._addresses_to_dial: dict[str, str] = {}
        self._addresses_changed = Wakeup()
        self.outgoing = UnflushedConnections()

    # ---- sending ----

    def send_raft(self, message: AnyMessage) -> float | None:
        """Queue a Raft message until `outgoing` is flushed. Drop it if that fails, since Raft retries.

        Return the real seconds for which the message is delayed, or None if it is dropped.
        """
        peer = self._peers.get(node_of(message.target))
        if peer is None or peer.connection is None or not self.is_manager(peer.node_id):
            return None
        is_queued = peer.connection.post(Channel.RAFT, message)
        self.outgoing.add(peer.connection)
        return peer.connection.last_delay_s if is_queued else None

    def send_agent_message(self, node_id: str, message: AgentMessage) -> bool:
        """Send a message on the AGENT channel without blocking. Return False if it could not be queued."""
        peer = self._peers.get(node_id)
        if peer is None or peer.connection is None:
            return False
        return peer.connection.send_soon(Channel.AGENT, message)

    def connection(self, node_id: str) -> Connection | None:
        peer = self._peers.get(node_id)
        return peer.connection if peer else None

    def is_manager(self, node_id: str) -> bool:
        """Whether the peer is connected with a manager's certificate, which Raft messages require."""
        connection = self.connection(node_id)
        return connection is not None and connection.identity.role is PeerRole.MANAGER

    def connected(self) -> list[str]:
        return [peer.node_id for peer in self._peers.values() if peer.connection is not None]

    def peers_heard_within(self, seconds: float) -> list[str]:
        """Return the IDs of the peers from which data arrived in the last `seconds`."""
        since = trio.current_time() - seconds
        connections = ((peer.node_id, peer.connection) for peer in self._peers.values() if peer.connection is not None)
        return [node_id for node_id, connection in connections if connection.heard_at >= since]

    # ---- connections ----

    async def adopt(self, connection: Connection, *, dialled_here: bool) -> None:
        """Use this connection for its peer until it ends or is replaced. If both sides dialled, only one is kept."""
        node_id = connection.identity.node_id
        peer = self._peers.setdefault(node_id, _Peer(node_id, ""))
        now = trio.current_time()
        if peer.connection is not None:
            is_race = now - peer.connected_at < RACE_WINDOW_S
            if (
                is_race
                and self._wins_dial_race(node_id, peer.dialled_here)
                and not self._wins_dial_race(node_id, dialled_here)
            ):
                await connection.aclose("these nodes are already connected")
                return
            peer.scope.cancel()
            self._disconnect(peer)
        scope = trio.CancelScope()
        peer.connection = connection
        peer.dialled_here = dialled_here
        peer.connected_at = now
        peer.scope = scope
        self._events.connected(node_id)
        try:
            with scope:
                await self._serve(connection)
        finally:
            if peer.connection is connection:
                self._disconnect(peer)
                peer.redial.set()

    def _disconnect(self, peer: _Peer) -> None:
        peer.connection = None
        self._events.disconnected(peer.node_id)

    def _wins_dial_race(self, peer_id: str, dialled_here: bool) -> bool:
        """Whether to keep this connection when both sides dialled at once. The lower node ID's dial wins."""
        return dialled_here == (self._node_id < peer_id)

    def set_peers_to_dial(self, members: Mapping[str, str]) -> None:
        """Set the peers to keep dialling. `members` maps their node IDs to their addresses."""
        addresses = {node_id: address for node_id, address in members.items() if node_id != self._node_id}
        if addresses != self._addresses_to_dial:
            self._addresses_to_dial = addresses
            self._addresses_changed.set()

    def close_all(self) -> None:
        """Close every connection, so that the new ones use this node's current certificate."""
        for peer in self._peers.values():
            if peer.connection is not None:
                peer.scope.cancel()

    async def run(self) -> None:
        """Run a dialling task for each wanted peer, until cancelled."""
        async with trio.open_nursery() as nursery:
            while True:
                for node_id, address in self._addresses_to_dial.items():
                    peer = self._peers.setdefault(node_id, _Peer(node_id, address))
                    if peer.address != address:
                        peer.address = address
                        peer.redial.set()
                    if not peer.has_dial_task:
                        peer.has_dial_task = True
                        nursery.start_soon(self._keep_dialling, peer)
                await self._addresses_changed.wait()

    async def _keep_dialling(self, peer: _Peer) -> None:
        """Redial a peer with exponential backoff whenever it is disconnected, until it is no longer wanted."""
        pause_s = REDIAL_FIRST_S
        while True:
            if peer.connection is not None:
                await peer.redial.wait()
                pause_s = REDIAL_FIRST_S
                continue
            if peer.node_id not in self._addresses_to_dial:
                peer.has_dial_task = False
                return
            try:
                connection = await self._dial(peer.node_id, peer.address)
            except DialRefused:
                pause_s = max(pause_s, REDIAL_FIRST_S)
                if peer.connection is None:
                    self._events.refused(peer.node_id)
            except HungUp:
                # The peer may be exiting. If so, the next dial is refused, which proves that, so make it soon.
                if pause_s == REDIAL_FIRST_S:
                    pause_s = REDIAL_HUNG_UP_S
            except DialFailed:
                pause_s = max(pause_s, REDIAL_FIRST_S)
            else:
                async with connection:
                    await self.adopt(connection, dialled_here=True)
                if peer.connected_at > trio.current_time() - REDIAL_FIRST_S:
                    await trio.sleep(REDIAL_FIRST_S)  # the connection ended at once; avoid a tight loop
                continue
            wait_s = REDIAL_MAX_S if self._can_spare_a_peer() else pause_s
            with trio.move_on_after(wait_s):
                await peer.redial.wait()
            pause_s = min(2 * pause_s, REDIAL_MAX_S)
