"""Assesses the cluster at one moment: live nodes, leader, partitions and quorum."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Mapping
from functools import cached_property

import attrs

from swarmtui.console.model.cluster_snapshot import ConnectionState, CurrentLeader
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.node_knowledge import CONDITION_OF_POWER, NodeKnowledge
from swarmtui.console.model.services import Outages
from swarmtui.health.managers import partitions
from swarmtui.health.managers.connectivity import Connectivity
from swarmtui.health.managers.quorum import QuorumState
from swarmtui.objects.membership import TERMS_SKIPPED, majority, node_of
from swarmtui.objects.states import NodeState
from swarmtui.wire.node_calls import LinkFault

FIRST_REPLY_S = 0.5  # how long a voter may take to answer a new leader
VERSION_WORDS = ("this version speaks", "this version reads")  # substrings of the protocol's version mismatch errors


@attrs.frozen
class MinorityLeader:
    """A leader without a majority. `reached` counts the voters that it reaches, including itself.

    `elects_in_s` has the shortest and longest time left on the other managers' election timers, or None if unknown.
    """

    name: str
    reached: int
    voters: int
    is_cut_off: bool
    elects_in_s: tuple[float, float] | None

    @property
    def description(self) -> str:
        """The state as text, such as `n5 is in the minority: it cannot commit`."""
        if self.is_cut_off:
            return f"{self.name} is in the minority: it cannot commit"
        return f"{self.name} reaches {self.reached} of {self.voters} managers: it cannot commit"

    @property
    def election_forecast(self) -> str:
        """The forecast in words, such as `election expected in 2 to 4 s`."""
        if self.elects_in_s is None:
            return "election expected"
        soonest, latest = self.elects_in_s
        low = int(soonest)
        high = math.ceil(latest)
        if high <= 1:
            return "election expected within a second"
        if low:
            return f"election expected in {low} to {high} s"
        return f"election expected within {high} s"


class ClusterAssessment:
    """The cluster's state at `now`, derived lazily. It caches its results, so a new one is created for each use.

    `nodes` is keyed by name. `names` (including removed nodes) and the host's `links` are keyed by node ID. `is_down`
    means that the whole cluster was stopped.

    `timers_run` is false while a fault has stopped the election timers. `pace` is how many times slower than normal the
    cluster runs.
    """

    def __init__(
        self,
        nodes: Mapping[str, NodeKnowledge],
        names: Mapping[str, str],
        links: Mapping[str, tuple[LinkFault, ...]],
        now: float,
        *,
        is_down: bool = False,
        timers_run: bool = True,
        pace: float = 1.0,
    ) -> None:
        self.nodes = nodes
        self.names = names
        self.links = links
        self.now = now
        self.is_down = is_down
        self.timers_run = timers_run
        self.pace = pace

    @cached_property
    def voters(self) -> tuple[str, ...]:
        """The voters according to the most up-to-date node, or all managers until one has reported."""
        reporting = [node for node in self.nodes.values() if node.voters]
        if not reporting:
            return tuple(name for name, node in self.nodes.items() if node.is_manager)
        return tuple(name for _, name in max(reporting, key=lambda node: node.voters_as_of).voters)

    @cached_property
    def direct_conditions(self) -> Mapping[str, NodeCondition]:
        """Each node's condition, ignoring what other nodes report."""
        return {name: node.condition(self.now) for name, node in self.nodes.items()}

    @cached_property
    def conditions(self) -> Mapping[str, NodeCondition]:
        """Each node's displayed condition. A node that claims to lead but is not `leader` is DOUBTED."""
        return {name: self._displayed_condition(name, direct) for name, direct in self.direct_conditions.items()}

    def history_condition(self, name: str) -> NodeCondition:
        """Return the condition to record in the node's role history."""
        return self.conditions[name]

    def _displayed_condition(self, name: str, direct: NodeCondition) -> NodeCondition:
        if direct is NodeCondition.LEADER and self.nodes[name] is not self.leader:
            return NodeCondition.DOUBTED
        if name in self.excluded_managers:
            return NodeCondition.EXCLUDED
        return NodeCondition.STOPPED if self.is_down and direct is NodeCondition.DOWN else direct

    @cached_property
    def excluded_managers(self) -> tuple[str, ...]:
        """The old managers that are not part of a cluster made by `--force-new-cluster`.

        That option raises the term by TERMS_SKIPPED. So once a node reports such a term, a manager whose start was
        refused and which is no voter counts as excluded.
        """
        refused = [name for name, condition in self.direct_conditions.items() if condition is NodeCondition.REFUSED]
        if not refused or all(node.term < TERMS_SKIPPED for node in self.nodes.values()):
            return ()
        return tuple(name for name in refused if self.nodes[name].is_manager and name not in self.voters)

    @cached_property
    def dead_nodes(self) -> frozenset[str]:
        return frozenset(name for name, condition in self.direct_conditions.items() if condition.is_dead)

    @property
    def death_times(self) -> Mapping[str, float]:
        """Each dead node's time of death, or 0 if it is unknown."""
        return {name: self.nodes[name].outage_began_at(self.direct_conditions[name]) or 0.0 for name in self.dead_nodes}

    @cached_property
    def paused_nodes(self) -> frozenset[str]:
        return frozenset(
            name for name, condition in self.direct_conditions.items() if condition is NodeCondition.PAUSED
        )

    @property
    def outages(self) -> Outages:
        """The nodes that are dead, paused, or down according to the managers."""
        unreachable = frozenset(
            name
            for name, node in self.nodes.items()
            if node.recorded_state is NodeState.DOWN and name not in self.dead_nodes
        )
        return Outages(self.death_times, self.paused_nodes, unreachable, self.is_down)

    @cached_property
    def responding_nodes(self) -> frozenset[str]:
        return frozenset(name for name, condition in self.direct_conditions.items() if condition.is_responding)

    @cached_property
    def dead_or_paused_nodes(self) -> frozenset[str]:
        return self.dead_nodes | self.paused_nodes

    def voters_reached_by(self, node: NodeKnowledge) -> frozenset[str]:
        """Return the voters that a node is in contact with, including itself.

        The node's last status update may be outdated. So this excludes voters that have since died, been paused, been
        cut off or started a new election. A pre-vote does not count, because the leader's next message ends it.
        """
        heard_members = node.mark.heard if node.mark is not None else ()
        heard = {self.names.get(node_of(member), member): member for member in heard_members}
        lost = {
            name
            for name, member in heard.items()
            if name in self.dead_or_paused_nodes
            or self._is_still_cut(name, member, node)
            or self._has_started_election(name, node)
        }
        return frozenset(name for name in self.voters if name == node.name or (name in heard and name not in lost))

    def _is_still_cut(self, name: str, member_id: str, leader: NodeKnowledge) -> bool:
        """Whether the link is still cut. The leader can regain contact before the host reports the fault as healed."""
        is_regained = leader.regained_at.get(member_id, 0.0) > leader.power_at
        return frozenset((name, leader.name)) in self.cut_pairs and not is_regained

    def _has_started_election(self, name: str, leader: NodeKnowledge) -> bool:
        """Whether the node `name` has reported a candidacy or a higher term since the leader's last status update."""
        other = self.nodes.get(name)
        if other is None or other.mark is None or leader.mark is None or other.mark_at <= leader.mark_at:
            return False
        return other.mark.term > leader.mark.term or other.mark.raft_role == "candidate"

    @cached_property
    def claimed_leaders(self) -> tuple[NodeKnowledge, ...]:
        responding = (node for name, node in self.nodes.items() if name in self.responding_nodes)
        return tuple(node for node in responding if node.mark is not None and node.mark.raft_role == "leader")

    @cached_property
    def leader(self) -> NodeKnowledge | None:
        """The node with the highest term among those that claim to lead and reach a quorum."""
        with_quorum = (node for node in self.claimed_leaders if node.mark is not None and node.mark.holds_quorum)
        leaders = [node for node in with_quorum if len(self.voters_reached_by(node)) >= majority(len(self.voters))]
        return max(leaders, key=lambda node: node.term, default=None)

    @cached_property
    def reachable_voters(self) -> frozenset[str]:
        """The voters that the leader reaches, including itself. Without a leader, all voters that respond."""
        if self.leader is None:
            return self.responding_nodes.intersection(self.voters)
        return self.voters_reached_by(self.leader)

    @cached_property
    def awaited_voters(self) -> frozenset[str]:
        """The voters that respond to the console, but have not answered a new leader yet.

        A candidate wins as soon as a majority has voted, so the others are not counted as lost for FIRST_REPLY_S.
        """
        leader = self.leader
        if leader is None or self.now - (leader.leader_since or 0.0) > FIRST_REPLY_S * self.pace:
            return frozenset()
        return self.responding_nodes.intersection(self.voters) - self.reachable_voters - self.cut_off_nodes

    @cached_property
    def connectivity(self) -> Connectivity:
        """The voters that a prediction can count on, and the cut links.

        A voter that is out of reach without a cut, as on a lossy link, counts as lost.
        """
        counted = self.reachable_voters | self.awaited_voters | self.cut_off_nodes
        live = counted.intersection(self.responding_nodes, self.voters)
        return Connectivity(live, majority(len(self.voters)), self.cut_pairs, self.leadership.name)

    @cached_property
    def minority_leader(self) -> MinorityLeader | None:
        """The leader that has lost its majority, if the other voters can elect a new one. Otherwise None."""
        if self.leader is not None or self.quorum.up < self.quorum.needed:
            return None
        node = max(self.claimed_leaders, key=lambda node: node.term, default=None)
        if node is None:
            return None
        others = [self.nodes[name] for name in self.voters if name in self.responding_nodes and name != node.name]
        is_cut_off = any(frozenset((node.name, other.name)) in self.cut_pairs for other in others)
        if is_cut_off:
            others = [other for other in others if frozenset((node.name, other.name)) in self.cut_pairs]
        all_timers = (other.election_timer(self.now) for other in others)
        timers = [timer[0] for timer in all_timers if timer is not None]
        return MinorityLeader(
            name=node.name,
            reached=len(self.voters_reached_by(node)),
            voters=len(self.voters),
            is_cut_off=is_cut_off,
            elects_in_s=(min(timers), max(timers)) if timers and self.timers_run else None,
        )

    @cached_property
    def split_candidates(self) -> list[str]:
        """The candidates of the newest term, if they have split the votes so that none of them can win it."""
        term = self.leadership.term
        votes: Counter[str] = Counter()
        undecided = 0
        for name in self.nodes.keys() & self.voters:
            mark = self.nodes[name].mark
            if mark is not None and mark.term == term and mark.vote:  # a vote still counts after its voter has died
                votes[self.names.get(node_of(mark.vote), "")] += 1
            elif name not in self.dead_nodes:
                undecided += 1
        if len(votes) < 2 or max(votes.values()) + undecided >= majority(len(self.voters)):
            return []
        return [name for name in self.nodes if name in votes]

    @cached_property
    def leadership(self) -> CurrentLeader:
        leader = self.leader
        claims = tuple((node.name, node.term) for node in self.claimed_leaders if node is not leader)
        if leader is None:
            return CurrentLeader(term=max((node.term for node in self.nodes.values()), default=0), claims=claims)
        return CurrentLeader(leader.name, leader.term, leader.leader_since, claims)

    @cached_property
    def quorum(self) -> QuorumState:
        """The voters that the leader reaches or, without a leader, the largest connected group of voters."""
        if self.leader is not None:
            return QuorumState(
                len(self.voters),
                len(self.reachable_voters),
                held=True,
                refuses_writes=self.leader.mark is not None and self.leader.mark.refuses_writes,
                connectivity=self.connectivity if self.cut_pairs else None,
                awaited=len(self.awaited_voters),
            )
        needed = majority(len(self.voters))
        responding_count = partitions.largest_side_size(
            [name for name in self.voters if name in self.responding_nodes], self.cut_pairs
        )
        living_count = partitions.largest_side_size(
            [name for name in self.voters if name not in self.dead_or_paused_nodes], self.cut_pairs
        )
        # Report "no quorum" or "no leader" only with evidence: a node that the console cannot reach may be working.
        is_known = living_count < needed or (responding_count >= needed and not self.unobserved_leader)
        campaigning = (NodeCondition.PRE_CANDIDATE, NodeCondition.CANDIDATE)
        has_candidate = any(condition in campaigning for condition in self.direct_conditions.values())
        is_known = is_known and (responding_count > 0 or self._host_reports_all_voters_off())
        return QuorumState(len(self.voters), responding_count, held=False, known=is_known, has_candidate=has_candidate)

    def _host_reports_all_voters_off(self) -> bool:
        """Whether faults have hit every voter. Nodes that await their start, or that `down` stopped, do not count."""
        conditions = {self.direct_conditions.get(name) for name in self.voters}
        has_run = conditions != {NodeCondition.STOPPED} or any(node.heard_at for node in self.nodes.values())
        return not self.is_down and has_run and conditions.issubset(CONDITION_OF_POWER.values())

    @cached_property
    def unobserved_leader(self) -> str:
        """The leader that other voters follow although the console cannot reach it, or "" if there is none."""
        for name in self.voters:
            mark = self.nodes[name].mark if name in self.responding_nodes else None
            if mark is None:
                continue
            leader = self.names.get(node_of(mark.leader_id), "")
            is_following = mark.leader_id in mark.heard and leader != name
            if is_following and leader not in self.responding_nodes and leader not in self.dead_or_paused_nodes:
                return leader
        return ""

    @cached_property
    def cut_pairs(self) -> frozenset[frozenset[str]]:
        managers = (name for name, node in self.nodes.items() if node.is_manager)
        return partitions.cut_pairs(self.links, self.names, managers, self.now)

    @cached_property
    def cut_off_nodes(self) -> frozenset[str]:
        """The nodes that link faults separate from the leader or, without a leader, from the main side."""
        if not self.cut_pairs:
            return frozenset()
        if self.leader is not None:
            centres = [self.leader.name]
        else:
            centres = [name for name, node in self.nodes.items() if node.is_manager] or list(self.nodes)
        sides = (frozenset(self._reachable_from(name)) for name in centres)
        return frozenset(self.nodes) - partitions.main_side_first(sides, self.voters)[0]

    @cached_property
    def partition_sides(self) -> tuple[frozenset[str], ...]:
        """The groups of nodes between which every link is cut, the main side first."""
        if not self.cut_pairs:
            return (frozenset(self.nodes),)
        sides: list[frozenset[str]] = []
        for name in self.nodes:
            reached = frozenset(self._reachable_from(name))
            overlapping = [side for side in sides if side & reached]
            sides = [side for side in sides if not side & reached]
            sides.append(reached.union(*overlapping))
        return tuple(partitions.main_side_first(sides, self.voters))

    def _reachable_from(self, name: str) -> tuple[str, ...]:
        """Return the nodes whose direct link to this node is not cut, including the node itself."""
        return tuple(other for other in self.nodes if frozenset((name, other)) not in self.cut_pairs)

    @cached_property
    def connection(self) -> tuple[ConnectionState, float | None, str]:
        """The connection state, its start time and its reason. It is LIVE while any node responds."""
        heard_times = [node.heard_at for node in self.nodes.values() if node.heard_at is not None]
        reasons = [node.link_reason for node in self.nodes.values() if node.link_reason]
        if self.responding_nodes:
            return ConnectionState.LIVE, None, ""
        if self.is_down:
            return ConnectionState.DOWN, max(heard_times, default=None), ""
        for reason in reasons:
            if any(words in reason for words in VERSION_WORDS):
                return ConnectionState.MISMATCH, None, reason
        first_reason = reasons[0] if reasons else ""
        if not heard_times:
            return ConnectionState.CONNECTING, None, first_reason
        return ConnectionState.STALE, max(heard_times), first_reason
