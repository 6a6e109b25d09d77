"""Clears all faults at the end of a run and checks that the cluster recovers in bounded time.

A recovered cluster has a leader, no pending promotion and no joint configuration. Members that lost their disk are
replaced, as an operator would do. Every member applies a new write and reaches the same state. After that only
heartbeats are sent, and every client is served on its first attempt by any member.
"""

from itertools import combinations

import attrs

from swarmtui.raft.changes import AddVoter, Change, Remove
from swarmtui.raft.configuration import Configuration
from swarmtui.raft.errors import InvariantViolation
from swarmtui.raft.progress import ProgressState
from swarmtui.sim.checkers.history import OperationEnding, OperationKind
from swarmtui.sim.clients.kv import Clients
from swarmtui.sim.faults.generator import Faults
from swarmtui.sim.nodes.node import SimulatedNode
from swarmtui.sim.nodes.testbed import Testbed
from swarmtui.sim.parameters import DiskParameters
from swarmtui.sim.scheduling.run import Scheduling

HEALING_TIMEOUTS = 40  # time allowed for recovery, in election timeouts, but at least `HEALING_S`
HEALING_S = 10.0
REPLACING_S = 10.0  # extra time for each member that must be replaced
CHUNK_S = 0.01  # extra time, while a snapshot is sent, for each of its chunks, which may be as small as 100 bytes
TRANSFERS = 2  # the log may be compacted during the first transfer of a snapshot
STEADY_TIMEOUTS = 3  # how long a recovered cluster is watched, in election timeouts
MESSAGES_PER_HEARTBEAT = 2  # a request and a reply per follower
OTHER_MESSAGES_MAX = 20  # other messages allowed while the cluster is watched


class Healing:
    """Ends the faults, waits for the cluster to recover, and checks the recovered cluster."""

    def __init__(self, cluster: Testbed, faults: Faults, clients: Clients, scheduling: Scheduling) -> None:
        self.cluster = cluster
        self.faults = faults
        self.clients = clients
        self.scheduling = scheduling

    def end_faults(self) -> None:
        """Stop all faults: restart and resume the nodes, and repair every link, disk and clock."""
        cluster = self.cluster
        cluster.note("", "heal", None)
        self.faults.end()
        self.clients.end()
        self.scheduling.end_faults()
        cluster.network.heal()
        cluster.disk_parameters = DiskParameters()
        cluster.parameters = attrs.evolve(
            cluster.parameters, tick_late_s=0.0, batching=0.0, apply_late_s=0.0, clock_drift=0.0
        )
        for node in list(cluster.nodes.values()):
            node.effects_left = 0
            if node.is_disk_hung:
                self.faults.node_faults.crash(node)
            if node.core is not None:
                node.remove_clock_drift()
                if node.paused_since is not None:
                    node.resume()
            elif not node.cannot_restart:
                node.start()
        for first, second in combinations(cluster.nodes.values(), 2):
            self.faults.links.connect(first, second)

    # ---- recovery ----

    def run_until_recovered(self) -> None:
        """Run until the cluster has recovered. Raises InvariantViolation if that takes too long."""
        cluster = self.cluster
        timeout_s = cluster.parameters.options.election_timeout_s
        lost_count = sum(1 for node in cluster.nodes.values() if node.lost)
        began = cluster.now
        usual_deadline = began + max(HEALING_S, HEALING_TIMEOUTS * timeout_s) + REPLACING_S * lost_count
        deadline = usual_deadline
        chunk_count = 0  # of the largest snapshot so far, which may be taken only during the recovery
        step_s = timeout_s / 4
        target_index = 0  # the index of the test entry that all members must apply; 0 until it is proposed
        term = 0
        while cluster.now < deadline:
            cluster.run_until(cluster.now + step_s)
            if self._is_sending_snapshot():
                chunk_count = max(chunk_count, self._chunks_of_largest_snapshot())
                deadline = min(deadline + step_s, usual_deadline + TRANSFERS * CHUNK_S * chunk_count)
            leader = cluster.leader
            if leader is None or leader.core is None or self._replace_lost_member(leader):
                continue
            if leader.core.term != term:  # write again, because a new leader may have overwritten the test entry
                target_index = 0
                term = leader.core.term
            if not target_index:
                committed = cluster.observer.last_committed_index
                leader.requests.propose((b"after healing",))
                if leader.core is not None and leader.core.log.last > committed:
                    target_index = leader.core.log.last
            elif self._has_recovered(leader, target_index):
                return
        raise InvariantViolation(
            "a healed cluster recovers", within_s=deadline - began, members=self._describe_members()
        )

    def _is_sending_snapshot(self) -> bool:
        leader = self.cluster.leader
        if leader is None or leader.core is None:
            return False
        return any(peer.state is ProgressState.SNAPSHOT for peer in leader.core.progress.values())

    def _chunks_of_largest_snapshot(self) -> int:
        sizes = (mark.size_bytes for node in self.cluster.nodes.values() for mark in node.disk.snapshots)
        return max(sizes, default=0) // self.cluster.parameters.options.snapshot_chunk_bytes

    def _describe_members(self) -> str:
        leader = self.cluster.leader
        return str(leader.core.members.current) if leader and leader.core else "no leader"

    def _replace_lost_member(self, leader: SimulatedNode) -> bool:
        """Request the replacement of a member that lost its disk. Return whether any such member remains."""
        core = leader.core
        assert core is not None
        current = core.members.current
        lost_ids = [member.id for member in current.members if self.cluster.nodes[member.id].lost]
        promoted_ids = {promotion.id for promotion in current.promotions}
        # Remove lost learners first. They can never catch up, so their promotions would stay pending forever.
        lost_ids.sort(key=lambda id: id not in promoted_ids)
        is_change_in_progress = core.members.index > core.log.commit or current.is_joint
        if not lost_ids or is_change_in_progress:
            return bool(lost_ids)
        changes: tuple[Change, ...] = (Remove(lost_ids[0]),)
        awaits_replacement = any(promotion.instead_of == lost_ids[0] for promotion in current.promotions)
        if lost_ids[0] in core.members.voters and not awaits_replacement:
            newcomer = self.faults.members.choose_newcomer(current)
            changes = (AddVoter(newcomer), Remove(lost_ids[0]))
        elif awaits_replacement:
            return True  # the member leaves once its replacement has caught up
        leader.requests.change_members(changes)
        return True

    def _has_recovered(self, leader: SimulatedNode, target_index: int) -> bool:
        """Whether the membership is settled and all members have applied the same log, up to `target_index` or more."""
        assert leader.core is not None
        current = leader.core.members.current
        if leader.core.members.index > leader.core.log.commit or current.is_joint or current.promotions:
            return False
        members = self.member_nodes(current)
        if any(
            node.core is None or node.core.applied < target_index or node.core.log.commit != node.core.log.last
            for node in members
        ):
            return False
        for node in members:
            self.cluster.observer.check_state_machine(node)
        return len({node.machine.index for node in members}) == 1

    def member_nodes(self, configuration: Configuration) -> list[SimulatedNode]:
        return [self.cluster.nodes[member.id] for member in configuration.members]

    # ---- checks of the recovered cluster ----

    def check_stable(self) -> None:
        """Check that the cluster is stable: it keeps its leader and sends little but heartbeats.

        The check begins after pending requests, leadership transfers and replayed messages have had time to finish. A
        removed voter that can reach a member must know by then that it was removed. Removed nodes may keep requesting
        each other's votes, which does not affect the members.
        """
        cluster = self.cluster
        options = cluster.parameters.options
        seconds = STEADY_TIMEOUTS * options.election_timeout_s
        cluster.run_until(
            cluster.now + 2 * cluster.parameters.client_patience_s, lambda: not self.clients.busy_clients()
        )
        cluster.run_until(max(cluster.now, cluster.last_replay_at) + seconds)
        leader = cluster.leader
        messages_before = cluster.messages
        term = leader.core.term if leader is not None and leader.core is not None else 0
        cluster.run_until(cluster.now + seconds)
        if leader is None or cluster.leader is not leader or leader.core is None or leader.core.term != term:
            raise InvariantViolation("a healed cluster keeps its leader", leader=leader and leader.id, term=term)
        peer_count = len(leader.core.members.current.members) - 1
        heartbeats = (seconds / options.heartbeat_s + 2) * peer_count  # allow an extra round at each end of the period
        if cluster.messages - messages_before > MESSAGES_PER_HEARTBEAT * heartbeats + OTHER_MESSAGES_MAX:
            raise InvariantViolation(
                "a healed cluster is quiet", sent=cluster.messages - messages_before, heartbeats=heartbeats
            )
        for id in sorted(cluster.observer.removed & cluster.nodes.keys()):
            core = cluster.nodes[id].core
            if core is None or not core.is_voter:
                continue
            knows_a_member = bool(set(core.members.voters) & set(leader.core.members.ids))
            if knows_a_member:  # it has requested that member's vote, so it should have been told of its removal
                raise InvariantViolation("removed members are notified", node=id)

    def check_clients_are_served(self) -> None:
        """Check that each client is served on its first attempt, using the members in turn."""
        cluster = self.cluster
        clients = self.clients
        assert cluster.leader is not None
        assert cluster.leader.core is not None
        members = self.member_nodes(cluster.leader.core.members.current)
        timeout_s = 2 * cluster.parameters.client_patience_s
        for number, client in enumerate(clients.all):
            node = members[number % len(members)]
            history_length = len(clients.history)
            kind = OperationKind.GET if number % 2 else OperationKind.PUT
            client.start_operation(kind, clients.keys[number % len(clients.keys)], node)
            cluster.run_until(cluster.now + timeout_s, lambda: not clients.busy_clients())
            if [operation.ending for operation in clients.history[history_length:]] != [OperationEnding.DONE]:
                raise InvariantViolation("a healed cluster serves every client", client=client.name, by=node.id)
