"""Generates load and faults at the rates in the run's parameters."""

from collections.abc import Callable

from swarmtui.raft.inputs import LeaderLost
from swarmtui.sim.faults.link_faults import RandomLinkFaults
from swarmtui.sim.faults.member_changes import MemberChanges
from swarmtui.sim.faults.node_faults import NodeFaults
from swarmtui.sim.nodes.node import SimulatedNode
from swarmtui.sim.nodes.testbed import Testbed


def _ignore_read_result(refusal: str) -> None:
    """Discard a read's result, which the observer has already checked."""


class Faults:
    """Triggers each kind of load and fault at random times until `end` is called. Most faults heal after a while."""

    def __init__(self, cluster: Testbed) -> None:
        self.cluster = cluster
        self.links = RandomLinkFaults(cluster)
        self.members = MemberChanges(cluster, self.links)
        self.node_faults = NodeFaults(cluster, self.links, self.members)
        self.is_active = True

    def begin(self) -> None:
        parameters = self.cluster.parameters
        links = self.links
        node_faults = self.node_faults
        for rate, action in (
            (parameters.proposals_rate, self._propose),
            (parameters.reads_rate, self._read),
            (parameters.transfers_rate, self._transfer_leadership),
            (parameters.hints_rate, self._send_false_leader_lost),
            (parameters.stale_leaders_rate, self.make_leader_stale),
            (parameters.partitions_rate, links.partition),
            (parameters.one_way_rate, links.cut_one_way),
            (parameters.clogs_rate, links.congest_paths),
            (parameters.resets_rate, links.reset),
            (parameters.crashes_rate, node_faults.crash_one),
            (parameters.kills_rate, node_faults.kill_one),
            (parameters.midway_crashes_rate, node_faults.schedule_mid_step_crash),
            (parameters.power_cuts_rate, node_faults.cut_power),
            (parameters.pauses_rate, node_faults.pause_one),
            (parameters.tick_bursts_rate, node_faults.send_early_ticks),
            (parameters.disk_failures_rate, node_faults.fail_disk),
            (parameters.damages_rate, node_faults.damage_disk),
            (parameters.copies_rate, node_faults.back_up_or_restore),
            (parameters.changes_rate, self.members.request_random_change),
        ):
            if rate:
                self._schedule(rate, action)

    def end(self) -> None:
        self.is_active = False

    def _schedule(self, rate: float, action: Callable[[], None]) -> None:
        self.cluster.after(self.cluster.rng.expovariate(rate), self._trigger_and_reschedule, rate, action)

    def _trigger_and_reschedule(self, rate: float, action: Callable[[], None]) -> None:
        if self.is_active:
            action()
            self._schedule(rate, action)

    # ---- load ----

    def _any_node(self) -> SimulatedNode:
        return self.cluster.rng.choice(list(self.cluster.nodes.values()))

    def _propose(self) -> None:
        """Propose random entries, usually to the leader and otherwise to a random node."""
        leader = self.cluster.leader
        node = leader if leader is not None and self.cluster.rng.random() < 0.8 else self._any_node()
        count = self.cluster.rng.choice([1, 1, 1, 3, 10])
        size = self.cluster.rng.randint(1, self.cluster.parameters.payload_bytes_max)
        node.requests.propose(tuple(node.machine.payload(self.cluster.rng, size) for _ in range(count)))

    def _propose_if_active(self) -> None:
        if self.is_active:
            self._propose()

    def _read(self) -> None:
        self._any_node().requests.read(_ignore_read_result)

    def _read_if_active(self, node: SimulatedNode) -> None:
        """Start a read, unless the fault phase has ended.

        After that phase, `Healing.check_stable` expects little but heartbeats, and a read causes further messages.
        """
        if self.is_active:
            node.requests.read(_ignore_read_result)

    def _transfer_leadership(self) -> None:
        leader = self.cluster.leader
        if leader is not None:
            target = self.cluster.rng.choice(["", self._any_node().id])  # "" lets the leader choose
            leader.requests.transfer_leadership(target)

    # ---- leadership ----

    def _send_false_leader_lost(self) -> None:
        """Tell a random node that its leader is down, whether or not that is true."""
        node = self._any_node()
        if node.is_running and node.core is not None:
            node.feed(LeaderLost(node.core.role.leader, node.core.term))

    def make_leader_stale(self) -> None:
        """Create a stale leader: cut it off or pause it, make the others replace it, and keep sending it requests."""
        leader = self.cluster.leader
        if leader is None or leader.core is None:
            return
        other_ids = [id for id in self.cluster.nodes if id != leader.id]
        term = leader.core.term
        if self.cluster.rng.random() < 0.5:
            self.links.cut({(leader.id, other) for other in other_ids} | {(other, leader.id) for other in other_ids})
        else:
            self.node_faults.pause(leader)
        for other in other_ids:
            self.cluster.after(
                self.cluster.rng.expovariate(200.0), self.cluster.nodes[other].feed, LeaderLost(leader.id, term)
            )
        if self.cluster.parameters.timed_faults and self.cluster.parameters.changes_rate:
            self.members.request_random_change()  # only the stale leader will know of this change
        for _ in range(10):
            self.cluster.after(self.cluster.rng.expovariate(5.0), self._read_if_active, leader)
            self.cluster.after(self.cluster.rng.expovariate(5.0), self._propose_if_active)
