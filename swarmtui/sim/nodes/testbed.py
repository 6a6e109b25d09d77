"""The simulated nodes and their message delivery. Faults, clients and scheduling are built on this."""

from collections.abc import Callable

from swarmtui.raft.configuration import Configuration, Member, encode_configuration
from swarmtui.raft.effects import Role
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.inputs import Received
from swarmtui.raft.messages import AnyMessage
from swarmtui.sim.hardware.network import Packet
from swarmtui.sim.nodes.node import NodeHooks, SimulatedNode
from swarmtui.sim.nodes.simulation import Simulation
from swarmtui.sim.parameters import Parameters


class Testbed(Simulation):
    """A simulation with its nodes. The initial nodes are all voters, and are not started yet."""

    def __init__(self, seed: int, parameters: Parameters, trace: Callable[[str], None] | None) -> None:
        self.nodes: dict[str, SimulatedNode] = {}
        super().__init__(seed, parameters, trace, self.nodes)
        self.hooks = NodeHooks(self.transmit)
        self.messages = 0  # Raft messages sent, except between removed nodes
        self.last_replay_at = 0.0  # when the last replayed message arrives
        members = Configuration(
            tuple(Member(f"n{i}", f"n{i}", f"sim:{i}") for i in range(1, self.parameters.nodes + 1))
        )
        genesis = Entry(1, 1, EntryKind.CONFIGURATION, encode_configuration(members))
        for member in members.voters:
            self.nodes[member.id] = SimulatedNode(self, self.hooks, member.id, members, genesis)

    @property
    def leader(self) -> SimulatedNode | None:
        """The leader with the highest term, if any."""
        leaders = [node for node in self.nodes.values() if node.core and node.core.role.kind is Role.LEADER]
        return max(leaders, key=lambda node: node.core.term if node.core else 0, default=None)

    def add_node(self, initial_members: Configuration) -> SimulatedNode:
        """Create a stopped node that has an empty log and is not yet a member."""
        id = f"n{len(self.nodes) + 1}"
        node = self.nodes[id] = SimulatedNode(self, self.hooks, id, initial_members, None)
        self.counts["nodes added"] += 1
        return node

    # ---- the network ----

    def transmit(self, node: SimulatedNode, message: AnyMessage) -> None:
        if not {node.id, message.target} <= self.observer.removed:
            self.messages += 1
        self.observer.check_sent_message(node, message)
        network = self.network
        target = self.nodes.get(message.target)
        if target is None:
            return  # the recipient is a member whose node has not been created yet
        packet = network.pack(message)
        for arrival in network.arrival_times(node.id, message.target, self.now):
            self.at(arrival, self._deliver, target, packet)
        replay_at = network.draw_replay_time(self.now)
        if replay_at is not None:
            self.last_replay_at = max(self.last_replay_at, replay_at)
            self.at(replay_at, self._deliver_again, target, message)

    def send_request(self, source: SimulatedNode, target: SimulatedNode, on_arrival: Callable[[], None]) -> None:
        """Deliver a non-Raft message over the network, at most once and never after the target has restarted."""
        for arrival in self.network.arrival_times(source.id, target.id, self.now)[:1]:
            self.at(arrival, self.deliver_if_alive, target, target.incarnation, on_arrival)

    @staticmethod
    def deliver_if_alive(target: SimulatedNode, incarnation: int, on_arrival: Callable[[], None]) -> None:
        """Call `on_arrival` once the target is not paused, unless it has crashed since `incarnation`."""
        if target.core is not None and target.incarnation == incarnation:
            target.run_when_unpaused(on_arrival)

    def _deliver(self, target: SimulatedNode, packet: Packet) -> None:
        """Feed a message to its target, unless the target is down or the connection has broken since it was sent."""
        if target.core is None:
            return
        if packet.connection == self.network.connections[packet.path]:
            target.feed(Received(packet.unpack()))
        else:
            packet.check_truncated_frame(self.rng)

    def _deliver_again(self, target: SimulatedNode, message: AnyMessage) -> None:
        """Deliver a replayed message, without counting its immediate replies in `messages`."""
        if target.core is not None:
            messages_before = self.messages
            target.feed(Received(message))
            self.messages = messages_before
