"""Runs a node's connections, its agent and, on a manager, Raft, in one nursery.

At startup, link faults are applied and the log is recovered before the port opens. At shutdown, leadership is
transferred before the tasks are stopped.
"""

import errno
import time
from collections.abc import Callable
from functools import partial

import trio

from swarmtui.agent.agent import Agent
from swarmtui.datadir.layout import NodeLayout
from swarmtui.node.addresses import ManagerAddresses
from swarmtui.node.agent_session import AgentConnector
from swarmtui.node.answers import Answers
from swarmtui.node.manager_side import ManagerSide, MembershipCallbacks
from swarmtui.node.power_pipe import Handover
from swarmtui.node.replication.peers import PeerEvents, Peers
from swarmtui.node.replication.writes import Lost, WriteNotSent
from swarmtui.node.reporting.events import Events
from swarmtui.node.reporting.observers import Observers
from swarmtui.node.reporting.refusals import Refusals
from swarmtui.node.role_switch import RoleSwitch
from swarmtui.node.secret_delivery import provide_value
from swarmtui.node.sessions import SessionRouter
from swarmtui.objects.dispatch import (
    PROBE_SESSION,
    Assignment,
    Beat,
    DispatchMessage,
    Register,
    Relay,
    SessionEnded,
    ValueGiven,
    ValueWanted,
)
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import Suspension
from swarmtui.objects.manifest import NodeEntry
from swarmtui.objects.stopping import TRANSFER_TIMEOUTS
from swarmtui.storage.directory import NodeDirectory
from swarmtui.storage.errors import StorageError
from swarmtui.storage.worker import OpenDiskWorker, open_disk_worker
from swarmtui.stretched_clock import NODE_CLOCK
from swarmtui.util.durations import format_age
from swarmtui.util.errors import ErrorWithAdvice
from swarmtui.wire import dial as wire_dial
from swarmtui.wire import rpc
from swarmtui.wire.certificates import Credentials, NotCertified, load_credentials
from swarmtui.wire.channels import Channel
from swarmtui.wire.codec import Message
from swarmtui.wire.connection import Connection
from swarmtui.wire.faults import LinkFaults
from swarmtui.wire.incoming import Received
from swarmtui.wire.listener import serve
from swarmtui.wire.node_calls import Propose, Proposed
from swarmtui.wire.responder import Responder, answer_calls

SUSPENSION_CHECK_INTERVAL_S = 0.25  # how often to check whether this process was suspended
TRANSFER_MESSAGES = 5  # messages in a transfer: last entries, their reply, TimeoutNow, vote request, vote


class CannotListen(ErrorWithAdvice):
    """The node cannot listen on its address, usually because another program uses the port."""

    def __init__(self, entry: NodeEntry, error: OSError) -> None:
        is_in_use = error.errno == errno.EADDRINUSE
        reason = error.strerror or str(error)
        if is_in_use:
            reason = "another program is using the port"
        super().__init__(
            f"{entry.name} cannot listen on {entry.address}: {reason}",
            advice="free the port or run "
            f"swarmtui node update --address auto {entry.name}, then swarmtui start {entry.name}",
        )


MakeAgent = Callable[[AgentConnector], Agent]


class RunningNode:
    """One node: builds its parts, and routes messages between them and the network."""

    def __init__(
        self,
        directory: NodeDirectory,
        handover: Handover,
        events: Events,
        make_agent: MakeAgent,
        open_worker: OpenDiskWorker = open_disk_worker,
    ) -> None:
        self._directory = directory
        self.entry = entry = directory.node
        self.manifest = manifest = directory.birth.manifest
        self.events = events
        self._credentials = self._read_credentials()
        self._faults = LinkFaults(handover.faults)
        NODE_CLOCK.stretch(handover.stretch, manifest.raft.election_timeout_s)
        self._refusals = Refusals(events)
        self._callers: dict[str, rpc.Caller] = {}
        addresses = handover.managers or {node.id: node.address for node in manifest.managers}
        self._manager_addresses = ManagerAddresses(addresses)
        peer_events = PeerEvents(self._on_peer_connected, self._on_peer_disconnected, self._on_peer_refused)
        self.peers = Peers(entry.id, self._dial, self._serve_peer, peer_events, self._can_spare_a_peer)
        self.sessions = SessionRouter(
            entry.id, self.peers.send_agent_message, self._send_to_local_agent, self._probe, self._provide_value
        )
        self._connector = AgentConnector(entry.id, self._send_from_agent, self._managers_for_agent)
        self.agent: Agent = make_agent(self._connector)
        self._stopping = trio.Event()
        self.observers = Observers(entry.id, events)
        self._role_switch = RoleSwitch(
            directory, events, open_worker, on_promoted=self._become_manager, on_demoted=self._become_worker
        )
        self.answers = Answers(
            entry,
            manifest.raft.election_timeout_s,
            time.time(),
            self.peers,
            self.agent,
            self.observers,
            self._faults,
            self.stop,
            self._reload_role,
        )

    @property
    def _manager_side(self) -> ManagerSide | None:
        return self._role_switch.side

    def _provide_value(self, node_id: str, request: ValueWanted) -> ValueGiven | None:
        side = self._manager_side
        return provide_value(side.store, self._directory.path, node_id, request) if side is not None else None

    def _read_credentials(self) -> Credentials:
        layout = NodeLayout(self._directory.path)
        return load_credentials(layout.certificate, layout.authority_certificate)

    # ---- lifetime ----

    async def run(self) -> None:
        """Run the node until `stop` is called and the shutdown is complete. Any exception must end the process."""
        async with trio.open_nursery() as nursery:
            await nursery.start(self._role_switch.run)
            await nursery.start(self._listen)
            self._update_wanted_peers()
            nursery.start_soon(self.peers.run)
            await nursery.start(self.agent.run)
            nursery.start_soon(self._detect_suspensions)
            await self._stopping.wait()
            await self._shut_down()
            nursery.cancel_scope.cancel()

    async def _listen(self, task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED) -> None:
        cluster = NodeLayout(self._directory.path).cluster
        try:
            await serve(
                self.entry.address,
                self._credentials,
                self._serve,
                faults=self._faults,
                on_refused=self._refusals.report,
                admin_pem=cluster.certificate("admin"),
                task_status=task_status,
            )
        except OSError as error:
            raise CannotListen(self.entry, error) from None

    def stop(self) -> None:
        """Begin a clean shutdown: transfer leadership, stop the tasks, then return from `run`."""
        self._stopping.set()

    async def _shut_down(self) -> None:
        if self._manager_side is not None and self._manager_side.should_transfer_leadership():
            answered = trio.Event()
            with trio.move_on_after(TRANSFER_TIMEOUTS * self.manifest.raft.election_timeout_s):
                # With no target, Raft chooses the most up-to-date member. The node stops even if the transfer fails.
                self._manager_side.consensus.transfer("", lambda _reason: answered.set())
                await answered.wait()
            # In slow motion, outgoing messages are delayed in this process and would be lost if it exited now.
            await trio.sleep(TRANSFER_MESSAGES * NODE_CLOCK.transit_s * NODE_CLOCK.factor)
        await self.agent.stop()

    async def _detect_suspensions(self) -> None:
        """Detect that this process was paused or the machine slept, by measuring how late a timer fires."""
        while True:
            due = trio.current_time() + SUSPENSION_CHECK_INTERVAL_S
            await trio.sleep_until(due)
            late_s = trio.current_time() - due
            if late_s > self.manifest.raft.election_timeout_s:
                self._on_gap(late_s)

    def _on_gap(self, seconds: float) -> None:
        """Report a gap, a period in which this process did not run, and restart the timeouts that ran on during it."""
        gap_text = f"gap {format_age(round(seconds))}: this node was paused or its machine slept"
        self.events.emit(EventKind.GAP, gap_text, data=Suspension(seconds=round(seconds, 3)))
        self.agent.on_gap()
        if self._manager_side is not None:
            self._manager_side.on_gap()

    # ---- roles ----

    async def _reload_role(self) -> str:
        """Reload the certificate and role from the directory and apply them. Return "" or the reason for a failure."""
        try:
            self._directory.reload()
            self._credentials.replace_with(self._read_credentials())
        except (StorageError, NotCertified, OSError) as error:
            return str(error)
        self.entry = self.answers.node = self._directory.node
        await self._role_switch.apply_role()
        self.peers.close_all()  # reconnect with the new certificate
        return ""

    def _become_manager(self, side: ManagerSide) -> Callable[[], None]:
        """Connect a new manager to this node's other parts. Return the callback for changes of its Raft status."""
        callbacks = MembershipCallbacks(members_changed=self._update_wanted_peers, expelled=self._role_switch.expel)
        self.answers.manager = side.attach(
            self.peers, self.sessions, self._forward, lambda: self.answers.reachable(), callbacks
        )
        consensus = side.consensus
        self.observers.set_manager(consensus.status, side.store, lambda: bool(consensus.proposals.new_data_refusal))
        self._update_wanted_peers()
        return self.observers.status_changed

    def _become_worker(self) -> None:
        self.answers.manager = None
        self.observers.set_manager(lambda: None, None)
        self.sessions.on_leader_changed("")
        self._connector.on_disconnected(self.entry.id)
        self._update_wanted_peers()

    def _update_wanted_peers(self) -> None:
        """Update the peers to stay connected to: the known managers and, on the leader, the nodes that are down."""
        lost_addresses = {} if self._manager_side is None else self._manager_side.lost_nodes.addresses
        self.peers.set_peers_to_dial(
            {**lost_addresses, **self._manager_addresses.addresses_to_dial(self._manager_side)}
        )

    # ---- connections ----

    async def _dial(self, node_id: str, address: str) -> Connection:
        return await wire_dial.dial(
            address, self._credentials, node_id, faults=self._faults, on_refused=self._refusals.report
        )

    def _can_spare_a_peer(self) -> bool:
        """Whether redialling a lost peer can wait, because this is a worker and it still has a connection.

        A worker needs only one manager. If all workers redialled a dead leader quickly, they would slow down the
        election of its successor.
        """
        return self._manager_side is None and bool(self.peers.connected())

    async def _probe(self, node_id: str, address: str) -> bool:
        """Return whether the node refuses connections, which shows that its process is gone."""
        return await wire_dial.probe(address, node_id=node_id, faults=self._faults)

    async def _serve(self, connection: Connection) -> None:
        """Serve an incoming connection, from another node or from a client, until it closes."""
        if connection.identity.is_node:
            await self.peers.adopt(connection, dialled_here=False)
        else:
            await answer_calls(connection, self.answers, on_refused=self._refusals.report)

    async def _serve_peer(self, connection: Connection) -> None:
        """Receive from another node until the connection closes. Meanwhile `_forward` can make calls over it."""
        peer_id = connection.identity.node_id
        caller = rpc.Caller(connection, Channel.FORWARD)
        self._callers[peer_id] = caller
        try:
            async with trio.open_nursery() as nursery:
                responder = Responder(connection, self.answers, nursery, on_refused=self._refusals.report)
                await connection.receive_loop(partial(self._receive, peer_id, caller, responder))
                nursery.cancel_scope.cancel()
        finally:
            caller.fail_pending(connection.ended or "closed locally")
            if self._callers.get(peer_id) is caller:
                del self._callers[peer_id]

    def _receive(self, peer_id: str, caller: rpc.Caller, responder: Responder, messages: Received) -> None:
        """Dispatch a batch of messages from a peer. Raft messages go first and together, to share one disk write."""
        raft_messages = [message for channel, message in messages if channel is Channel.RAFT]
        side = self._manager_side
        if raft_messages and side is not None:
            side.receive(raft_messages)  # type: ignore[arg-type]
        for channel, message in messages:
            if channel is Channel.AGENT:
                self._receive_for_agent(peer_id, message)
            elif channel is not Channel.RAFT and not caller.handle(message):
                responder.handle(message, channel)

    def _receive_for_agent(self, peer_id: str, message: Message) -> None:
        """Route a message of the AGENT channel to the local agent, the dispatcher or a relayed session."""
        if isinstance(message, Relay):
            self.sessions.on_relayed_message(peer_id, message)
        elif self._manager_side is None and isinstance(message, Register | Beat) and _seeks_leader(message):
            redirection = self._manager_addresses.redirect_message(
                message.session, f"{self.entry.name} is not a manager"
            )
            self.peers.send_agent_message(peer_id, redirection)
        elif self._manager_side is None or self._connector.is_for_local_agent(peer_id, message):  # type: ignore[arg-type]
            # From the leader to this node's agent.
            self._deliver_to_agent(peer_id, message)  # type: ignore[arg-type]
        else:
            # From the peer's agent to the dispatcher.
            self.sessions.on_agent_message(peer_id, message)  # type: ignore[arg-type]

    def _on_peer_connected(self, node_id: str) -> None:
        if self._manager_side is not None:
            self._manager_side.on_peer_connected(node_id)

    def _on_peer_disconnected(self, node_id: str) -> None:
        self._connector.on_disconnected(node_id)
        if self._manager_side is not None:
            self._manager_side.on_peer_disconnected(node_id)

    def _on_peer_refused(self, node_id: str) -> None:
        if self._manager_side is not None:
            self._manager_side.on_peer_refused(node_id)

    async def _forward(self, node_id: str, call: Propose, timeout_s: float) -> Proposed:
        """Forward a write to the leader. Raises WriteNotSent if it was certainly not appended, or else Lost."""
        caller = self._callers.get(node_id)
        if caller is None:
            raise WriteNotSent("there is no connection to the leader")
        try:
            answer = await caller.call(call, timeout_s)
        except rpc.NotSent as error:
            raise WriteNotSent(str(error)) from None
        except rpc.CallRefused as error:
            if error.rule in rpc.FAILED_RULES:
                raise Lost(error.reason) from None
            raise WriteNotSent(error.reason) from None
        except rpc.Broken as error:
            raise Lost(str(error)) from None
        if not isinstance(answer, Proposed):
            raise Lost(f"the response was an unexpected {type(answer).__name__}")
        return answer

    # ---- the agent ----

    def _managers_for_agent(self) -> list[str]:
        """Return the managers that the agent may use: this node if it is a voter, or else the connected ones."""
        if self._manager_side is not None and self._manager_side.is_voter:
            return [self.entry.id]
        managers = self._manager_addresses.addresses_to_dial(self._manager_side)
        return [node_id for node_id in self.peers.connected() if node_id in managers or self.peers.is_manager(node_id)]

    def _send_from_agent(self, via: str, message: DispatchMessage) -> bool:
        """Send the local agent's message through the manager `via`, which may be this node. Return False on failure."""
        if via != self.entry.id:
            return self.peers.send_agent_message(via, message)
        if self._manager_side is None:
            return False
        self.sessions.on_agent_message(self.entry.id, message)
        return True

    def _send_to_local_agent(self, message: DispatchMessage) -> None:
        self._deliver_to_agent(self.entry.id, message)

    def _deliver_to_agent(self, via: str, message: DispatchMessage) -> None:
        if isinstance(message, Assignment | SessionEnded) and self._manager_addresses.update(message):
            self._update_wanted_peers()
        self._connector.deliver(via, message)


def _seeks_leader(message: Register | Beat) -> bool:
    """Whether the message is a registration or a probe, which an agent sends while it is looking for the leader.

    A worker also receives heartbeats that are not probes. Those are the leader's replies to its own agent.
    """
    return isinstance(message, Register) or message.session == PROBE_SESSION
