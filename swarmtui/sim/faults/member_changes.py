"""Requests random membership changes, singly or concurrently, from leaders and non-leaders.

A joining node starts with an empty log, and a removed node stops once it is notified. Like a careful operator, this
module never requests a change that leaves too few members with an intact disk. The cluster itself must refuse changes
that the reachable members cannot support.
"""

import attrs

from swarmtui.raft.changes import (
    AddLearner,
    AddVoter,
    Change,
    Demote,
    InvalidChange,
    Move,
    Remove,
    affected_member_id,
    next_configuration,
)
from swarmtui.raft.configuration import Configuration, Member
from swarmtui.raft.quorum import majority
from swarmtui.sim.faults.link_faults import RandomLinkFaults
from swarmtui.sim.nodes.node import SimulatedNode
from swarmtui.sim.nodes.testbed import Testbed

NODES_MAX = 12  # most nodes created in one run
SCENARIO_NODES_MAX = 20  # replaces NODES_MAX in scenarios that focus on membership
VOTERS_MAX = 7
START_LATE_SHARE = 0.3  # chance that a new node is added before it starts


class MemberChanges:
    """Requests membership changes, and tells the disk faults which disks the cluster can afford to lose."""

    def __init__(self, cluster: Testbed, links: RandomLinkFaults) -> None:
        self.cluster = cluster
        self.links = links
        self.rng = cluster.rng

    def request_random_change(self) -> None:
        """Request a random membership change, usually from the leader."""
        cluster = self.cluster
        leader = cluster.leader
        if leader is None or leader.core is None:
            return
        current = leader.core.members.current
        joint_share = cluster.parameters.changes_together
        is_joint = joint_share and self.rng.random() < joint_share
        changes = self._draw_joint_change(current) if is_joint else self._draw_changes(current)
        if not changes or not self._keeps_quorum(current, tuple(changes.values())):
            return
        recipient = leader if self.rng.random() < 0.9 else self.rng.choice(list(cluster.nodes.values()))
        if recipient.core is not None:
            cluster.counts["changes asked"] += 1
            recipient.requests.change_members(tuple(changes.values()))

    def _draw_changes(self, current: Configuration) -> dict[str, Change]:
        """Draw up to three independent changes, and return them by the ID of the member that they affect."""
        changes: dict[str, Change] = {}
        for _ in range(self.rng.choice([1, 1, 1, 2, 3])):
            change = self._draw_change(current)
            if change is not None:
                changes[affected_member_id(change)] = change
        return changes

    def _draw_joint_change(self, current: Configuration) -> dict[str, Change]:
        """Draw a joint change that replaces, demotes, removes or promotes several members at once."""
        changes: dict[str, Change] = {}
        for voter in self.rng.sample(current.voters, min(self.rng.randint(1, 3), len(current.voters))):
            changes[voter.id] = Demote(voter.id) if self.rng.random() < 0.3 else Remove(voter.id)
        for _ in range(self.rng.randint(0, len(changes))):
            if self._may_add_node:
                change = AddVoter(self.choose_newcomer(current))
                changes[affected_member_id(change)] = change
        for learner in current.learners:
            if self.rng.random() < 0.7 and learner.id not in changes:
                changes[learner.id] = AddVoter(learner)
        return changes

    @property
    def _may_add_node(self) -> bool:
        limit = SCENARIO_NODES_MAX if self.cluster.parameters.changes_together else NODES_MAX
        return len(self.cluster.nodes) < limit

    def _draw_change(self, current: Configuration) -> Change | None:
        """Draw one change. Return None if the kind of change that was drawn is not possible now."""
        kind = self.rng.choice(["learner", "voter", "voter", "promote", "demote", "remove", "remove", "move"])
        if kind in ("learner", "voter"):
            if len(current.voters) >= VOTERS_MAX or not self._may_add_node:
                return None
            newcomer = self.choose_newcomer(current)
            return AddLearner(newcomer) if kind == "learner" else AddVoter(newcomer)
        if kind == "promote":
            return AddVoter(self.rng.choice(current.learners)) if current.learners else None
        if kind == "demote":
            return Demote(self.rng.choice(current.voters).id)
        member = self.rng.choice(current.members)
        if kind == "remove":
            return Remove(member.id)
        return Move(attrs.evolve(member, address=f"sim:{self.rng.randint(100, 999)}"))

    def choose_newcomer(self, current: Configuration) -> Member:
        """Return a node to add.

        A node that was created for an earlier request but never became a member is used again. Otherwise a new node is
        created, which may start only after it has been added.
        """
        cluster = self.cluster
        removed_ids = {*cluster.observer.removed, *current.removed}
        later_nodes = (node for node in cluster.nodes.values() if node.has_joined_later and not node.cannot_restart)
        spare_ids = [node.id for node in later_nodes if node.id not in removed_ids and current.member(node.id) is None]
        if spare_ids:
            id = self.rng.choice(spare_ids)
        else:
            node = cluster.add_node(Configuration(current.members))  # a joining node is not told of removed members
            id = node.id
            late_s = self.rng.expovariate(2.0) if self.rng.random() < START_LATE_SHARE else 0.0
            cluster.after(late_s, self._start_newcomer, node)
        return Member(id, id, f"sim:{id}")

    def _start_newcomer(self, node: SimulatedNode) -> None:
        if node.core is None and not node.cannot_restart and node.incarnation == 0:
            node.start()
            self.links.connect_to_all(node)

    # ---- keeping a quorum of intact disks ----

    def _keeps_quorum(self, current: Configuration, changes: tuple[Change, ...]) -> bool:
        """Whether a majority of the voters would have an intact disk after these changes."""
        try:
            next_members = next_configuration(current, changes)
        except InvalidChange:
            return True  # harmless, because the leader will refuse an invalid change
        return self._has_intact_quorum(next_members, set(), 0)

    def can_lose_disk(self, node: SimulatedNode) -> bool:
        """Whether losing this node's disk leaves a quorum in every configuration that may still be in effect.

        Runs with membership changes need one spare voter, since members may change before the loss is noticed.
        """
        spare_voters = 1 if self.cluster.parameters.changes_rate else 0
        return all(
            self._has_intact_quorum(configuration, {node.id}, spare_voters) for configuration in self._configurations()
        )

    def _has_intact_quorum(self, configuration: Configuration, excluded_ids: set[str], spare_voters: int) -> bool:
        """Whether a majority plus `spare_voters` have an intact disk, not counting `excluded_ids`.

        In a joint configuration, this must hold for both the new and the outgoing voters.
        """
        nodes = self.cluster.nodes
        for voters in (configuration.voters, configuration.outgoing):
            staying_ids = (member.id for member in voters if member.id not in excluded_ids)
            intact_ids = [id for id in staying_ids if not nodes[id].lost and not nodes[id].has_undetected_damage]
            if voters and len(intact_ids) < majority(len(voters)) + spare_voters:
                return False
        return True

    def _configurations(self) -> list[Configuration]:
        """Return the current and the previous configuration of every node that is running or can start again."""
        configurations: list[Configuration] = []
        for node in self.cluster.nodes.values():
            if node.core is not None:
                configurations += [node.core.members.current, node.core.members.previous]
            elif not node.cannot_restart:
                configurations += node.disk.configurations()
        return configurations
