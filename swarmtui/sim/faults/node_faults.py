"""Injects power, process and disk faults into simulated nodes."""

from swarmtui.raft.effects import Role
from swarmtui.raft.inputs import LeaderLost, Tick, Unreachable
from swarmtui.sim.faults.link_faults import RandomLinkFaults
from swarmtui.sim.faults.member_changes import MemberChanges
from swarmtui.sim.hardware.disk import CrashKind
from swarmtui.sim.hardware.files import StoredDisk
from swarmtui.sim.nodes.node import SimulatedNode
from swarmtui.sim.nodes.testbed import Testbed

LEADER_SHARE = 0.4  # chance that a crash targets the leader
EFFECTS_UNTIL_CRASH_MAX = 30
TICKS_OF_A_BURST_MAX = 20


class NodeFaults:
    """Node faults: crashes, pauses, and disks that hang, fail or lose data."""

    def __init__(self, cluster: Testbed, links: RandomLinkFaults, members: MemberChanges) -> None:
        self.cluster = cluster
        self.links = links
        self.members = members
        self.rng = cluster.rng

    def _any_node(self) -> SimulatedNode:
        return self.rng.choice(list(self.cluster.nodes.values()))

    def _choose_target(self) -> SimulatedNode:
        leader = self.cluster.leader
        return leader if leader is not None and self.rng.random() < LEADER_SHARE else self._any_node()

    def _fault_duration(self) -> float:
        return self.rng.expovariate(1.0) * self.cluster.parameters.fault_s

    # ---- crashes ----

    def crash_one(self) -> None:
        self.crash(self._choose_target())

    def kill_one(self) -> None:
        """Kill a node's process. The machine stays up, so unsynced writes survive."""
        self.crash(self._choose_target(), CrashKind.KILLED)

    def schedule_mid_step_crash(self) -> None:
        """Plan a crash between two effects, so that only some of a step's messages and writes happen."""
        self._choose_target().effects_left = self.rng.randint(1, EFFECTS_UNTIL_CRASH_MAX)

    def cut_power(self) -> None:
        for node in self.cluster.nodes.values():
            self.crash(node)

    def crash(self, node: SimulatedNode, kind: CrashKind = CrashKind.POWER) -> None:
        """Crash a node, let its peers notice the broken connections, and restart it after a random time."""
        if node.core is None:
            return
        cluster = self.cluster
        term = node.core.term
        was_leader = node.core.role.kind is Role.LEADER
        node.crash(kind)
        cluster.counts["crashes" if kind is CrashKind.POWER else f"crashes ({kind})"] += 1
        for peer in cluster.nodes.values():
            if peer is not node:
                delay_s = self.rng.expovariate(500.0)
                cluster.after(
                    delay_s, self._report_crash, peer, peer.incarnation, node, node.incarnation, was_leader, term
                )
        cluster.after(self._fault_duration(), self._restart, node, node.incarnation)

    def _report_crash(
        self,
        peer: SimulatedNode,
        peer_incarnation: int,
        node: SimulatedNode,
        node_incarnation: int,
        was_leader: bool,
        term: int,
    ) -> None:
        """Tell a peer that the crashed node is unreachable. Also send LeaderLost if it led and is still down."""
        if peer.incarnation != peer_incarnation or peer.core is None or (peer.id, node.id) in self.cluster.network.cuts:
            return
        peer.feed(Unreachable(node.id))
        if was_leader and node.incarnation == node_incarnation:
            peer.feed(LeaderLost(node.id, term))

    def _restart(self, node: SimulatedNode, incarnation: int) -> None:
        if node.core is None and node.incarnation == incarnation and not node.cannot_restart:
            self.start(node)

    def start(self, node: SimulatedNode) -> None:
        """Start a node and connect it to its peers. It stays down if it finds its disk damaged."""
        node.start()
        self.links.connect_to_all(node)

    # ---- pauses and time ----

    def pause_one(self) -> None:
        self.pause(self._any_node())

    def pause(self, node: SimulatedNode) -> None:
        if node.is_running:
            self.cluster.note(node.id, "pause", None)
            self.cluster.counts["pauses"] += 1
            node.paused_since = self.cluster.now
            self.cluster.after(self._fault_duration() * 2, self._resume, node, node.incarnation)

    def _resume(self, node: SimulatedNode, incarnation: int) -> None:
        if node.incarnation == incarnation and node.paused_since is not None:
            node.resume()

    def send_early_ticks(self) -> None:
        """Send a random node a burst of ticks, whether or not its deadline has come."""
        node = self._any_node()
        for _ in range(self.rng.randint(2, TICKS_OF_A_BURST_MAX)):
            node.feed(Tick())

    # ---- disks ----

    def fail_disk(self) -> None:
        """Make a disk hang, fill up or return an I/O error. The node crashes in every case."""
        node = self._any_node()
        if node.core is None:
            return
        failure = self.rng.choice(["hangs", CrashKind.IO_ERROR, CrashKind.NO_SPACE])
        self.cluster.note(node.id, f"disk {failure}", None)
        if isinstance(failure, CrashKind):
            self.crash(node, failure)
        else:
            node.is_disk_hung = True
            self.cluster.after(self._fault_duration() * 4, self._crash_hung_node, node, node.incarnation)

    def _crash_hung_node(self, node: SimulatedNode, incarnation: int) -> None:
        if node.incarnation == incarnation:
            self.crash(node)

    def back_up_or_restore(self) -> None:
        """Back up a running node's directory, or restore the backup on a stopped node if a quorum stays intact."""
        node = self._any_node()
        if not isinstance(node.disk, StoredDisk) or node.cannot_restart or node.has_undetected_damage:
            return
        if node.core is not None:
            node.disk.take_backup()
        elif self.members.can_lose_disk(node) and node.disk.restore_backup():
            node.has_undetected_damage = True
            self.cluster.note(node.id, "its directory is restored from an older copy", None)
            self.cluster.counts["copies put back"] += 1

    def damage_disk(self) -> None:
        """Flip a bit on a stopped node's disk, or delete its directory.

        Only a minority is damaged, since no algorithm survives more. A node that detects damage stays down.
        """
        stopped_nodes = [
            node
            for node in self.cluster.nodes.values()
            if node.core is None and not node.cannot_restart and node.incarnation  # 0 if it has never started
        ]
        if not stopped_nodes:
            return
        node = self.rng.choice(stopped_nodes)
        if not self.members.can_lose_disk(node):
            return
        if self.rng.random() < 0.3:
            node.lose_disk("its directory is gone")
        elif node.disk.flip_a_bit():
            node.has_undetected_damage = True
            self.cluster.note(node.id, "a bit flips on its disk", None)
            self.cluster.counts["bit flips"] += 1
