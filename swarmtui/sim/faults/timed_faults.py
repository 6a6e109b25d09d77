"""Injects faults at the moment a node enters a rare state.

Rare states are a joint or uncommitted configuration, a pending promotion, a snapshot being received or installed, a
leadership transfer, an election, and a leader that has not committed its first entry. Each occurrence has one chance to
trigger random faults, which happen at once or a few messages later.
"""

import random
from collections.abc import Callable, Iterator

from swarmtui.raft.effects import Role
from swarmtui.raft.inputs import LeaderLost
from swarmtui.raft.leader import Leader
from swarmtui.sim.faults.generator import Faults
from swarmtui.sim.hardware.disk import CrashKind
from swarmtui.sim.nodes.node import SimulatedNode
from swarmtui.sim.nodes.testbed import Testbed

STEPS_UNTIL_FAULT = (0.0, 0.5, 1.0, 3.0)  # mean delays before a fault, in units of one message plus one sync
FAULTS_PER_STATE_MAX = 2  # most faults injected for one rare state
READS_AT_ONCE = 3
TRIGGERS_PER_RUN_MAX = 200

RareState = tuple[str, int]
"""The name of a rare state, and the index or term that identifies this occurrence of it."""


class TimedFaults:
    """Triggers faults on rare states. `seen_states` holds the occurrences already seen on each node."""

    def __init__(self, cluster: Testbed, faults: Faults) -> None:
        self.cluster = cluster
        self.faults = faults
        self.rng = random.Random(f"timed_faults {cluster.seed}")
        self.seen_states: set[tuple[str, RareState]] = set()
        self.triggered_count = 0
        parameters = cluster.parameters
        self.step_s = parameters.network.delay_min_s + parameters.network.delay_mean_s + parameters.disk.sync_mean_s
        # One of these is drawn for each fault. An action that is listed twice is twice as likely.
        self.fault_actions: tuple[Callable[[SimulatedNode], None], ...] = (
            self._crash_leader,
            self._crash_leader,
            self._crash,
            self._kill,
            self._cut_off,
            self._make_leader_stale,
            self._transfer_leadership,
            self._transfer_leadership,
            self._force_snapshots,
            self._force_snapshots,
            self._read,
            self._send_false_leader_lost,
            self._pause,
            self._change_members,
        )

    def after_step(self, node: SimulatedNode) -> None:
        """Possibly schedule faults for each rare state that the node has just entered. Called after every step."""
        for state in rare_states(node):
            if (node.id, state) in self.seen_states:
                continue
            self.seen_states.add((node.id, state))
            if self.rng.random() < self.cluster.parameters.timed_faults and self.triggered_count < TRIGGERS_PER_RUN_MAX:
                self.triggered_count += 1
                for _ in range(self.rng.randint(1, FAULTS_PER_STATE_MAX)):
                    delay_s = self.rng.expovariate(1.0) * self.rng.choice(STEPS_UNTIL_FAULT) * self.step_s
                    self.cluster.after(delay_s, self._inject_faults, node, state)

    def _inject_faults(self, node: SimulatedNode, state: RareState) -> None:
        if self.faults.is_active and node.core is not None:
            fault = self.rng.choice(self.fault_actions)
            self.cluster.note("", f"timed_faults at {node.id} {state[0]} {state[1]}: {fault.__name__}", None)
            self.cluster.counts["timed_faults"] += 1
            fault(node)

    # ---- the faults ----

    def _crash(self, node: SimulatedNode) -> None:
        self.faults.node_faults.crash(node)

    def _kill(self, node: SimulatedNode) -> None:
        self.faults.node_faults.crash(node, CrashKind.KILLED)

    def _crash_leader(self, node: SimulatedNode) -> None:
        self.faults.node_faults.crash(self.cluster.leader or node)

    def _cut_off(self, node: SimulatedNode) -> None:
        other_ids = [other for other in self.cluster.nodes if other != node.id and self.rng.random() < 0.8]
        self.faults.links.cut({path for other in other_ids for path in ((node.id, other), (other, node.id))})

    def _make_leader_stale(self, node: SimulatedNode) -> None:
        self.faults.make_leader_stale()

    def _transfer_leadership(self, node: SimulatedNode) -> None:
        """Transfer leadership, usually to this node and otherwise to the best candidate."""
        leader = self.cluster.leader
        if leader is not None:
            target = node.id if node is not leader and self.rng.random() < 0.6 else ""
            leader.requests.transfer_leadership(target)

    def _force_snapshots(self, node: SimulatedNode) -> None:
        for other in self.cluster.nodes.values():
            if self.rng.random() < 0.6:
                other.snapshot_due_after = 0

    def _read(self, node: SimulatedNode) -> None:
        for _ in range(READS_AT_ONCE):
            node.requests.read(lambda refusal: None)

    def _send_false_leader_lost(self, node: SimulatedNode) -> None:
        """Falsely tell this node and some others that the leader is down."""
        for other in self.cluster.nodes.values():
            if other.core is not None and (other is node or self.rng.random() < 0.3):
                other.feed(LeaderLost(other.core.role.leader, other.core.term))

    def _pause(self, node: SimulatedNode) -> None:
        self.faults.node_faults.pause(node)

    def _change_members(self, node: SimulatedNode) -> None:
        if self.cluster.parameters.changes_rate:
            self.faults.members.request_random_change()


def rare_states(node: SimulatedNode) -> Iterator[RareState]:
    """Yield the rare states that the node is in now."""
    core = node.core
    if core is None:
        return
    members = core.members
    role = core.role
    if members.current.is_joint:
        yield "joint", members.index
        if isinstance(role, Leader):
            yield "leads a joint configuration in term", core.term
    elif members.index > core.log.commit:
        yield "uncommitted members", members.index
    if members.current.promotions and isinstance(role, Leader):
        yield "promotions", members.index
    if core.incoming.installing is not None:
        yield "installs", core.incoming.installing.index
    elif core.incoming.arriving is not None:
        yield "receives", core.incoming.arriving.mark.index
    if isinstance(role, Leader):
        if role.transfer.target:
            yield "hands over in term", core.term
        if core.log.commit < role.first_index:
            yield "new leader of term", core.term
    elif role.kind is Role.CANDIDATE:
        yield "stands in term", core.term
