"""Assesses the cluster at one moment: live nodes, partitions, leader and quorum.

The console has only the nodes' reports, which are of different ages and can disagree. It takes them in four steps,
and each step uses only those before it:

1. Each node by itself: whether it is dead, paused or responding, and whether it votes.
2. The leader: of the nodes that claim to lead, the one that still reaches a majority despite the cut links.
3. The quorum: the voters that this leader reaches or, without a leader, the largest connected group.
4. What is displayed, where the leader's verdict overrides a node's own claim.

`SwarmAssessment` replaces what Docker reports directly.
"""

from collections.abc import Mapping
from functools import cached_property
from typing import NamedTuple

from swarmtui.console.model.cluster_snapshot import ConnectionState, CurrentLeader
from swarmtui.console.model.cut_links import CutLinks
from swarmtui.console.model.node_condition import CAMPAIGNING, NodeCondition
from swarmtui.console.model.node_knowledge import CONDITION_OF_POWER, NodeKnowledge
from swarmtui.console.model.services import Outages
from swarmtui.health.managers import partitions
from swarmtui.health.managers.connectivity import Connectivity
from swarmtui.health.managers.quorum import QuorumState
from swarmtui.objects.membership import TERMS_SKIPPED, majority, node_of
from swarmtui.objects.states import NodeState
from swarmtui.wire.node_calls import LinkFault

FIRST_REPLY_S = 0.5  # how long a voter may take to answer a new leader


class ConsoleConnection(NamedTuple):
    state: ConnectionState
    since: float | None = None
    reason: str = ""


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

    # ---- 1. each node by itself ----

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

    @cached_property
    def connection(self) -> ConsoleConnection:
        """The console's own connection. It is LIVE while any node responds."""
        if self.responding_nodes:
            return ConsoleConnection(ConnectionState.LIVE)
        heard_at = max((node.heard_at for node in self.nodes.values() if node.heard_at is not None), default=None)
        if self.is_down:
            return ConsoleConnection(ConnectionState.DOWN, heard_at)
        reason = next((node.link_reason for node in self.nodes.values() if node.link_reason), "")
        state = ConnectionState.CONNECTING if heard_at is None else ConnectionState.STALE
        return ConsoleConnection(state, heard_at, reason)

    # ---- 2. the leader ----

    @cached_property
    def cuts(self) -> CutLinks:
        managers = (name for name, node in self.nodes.items() if node.is_manager)
        pairs = partitions.cut_pairs(self.links, self.names, managers, self.now)
        return CutLinks(tuple(self.nodes), self.voters, pairs)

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
        return self.cuts.is_cut(name, leader.name) and not is_regained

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
    def leadership(self) -> CurrentLeader:
        leader = self.leader
        claims = tuple((node.name, node.term) for node in self.claimed_leaders if node is not leader)
        if leader is None:
            return CurrentLeader(term=max((node.term for node in self.nodes.values()), default=0), claims=claims)
        return CurrentLeader(leader.name, leader.term, leader.leader_since, claims)

    # ---- 3. the quorum ----

    @cached_property
    def cut_off_nodes(self) -> frozenset[str]:
        """The nodes that link faults separate from the leader or, without a leader, from the main side."""
        if self.leader is not None:
            return self.cuts.cut_off_from([self.leader.name])
        managers = [name for name, node in self.nodes.items() if node.is_manager]
        return self.cuts.cut_off_from(managers or list(self.nodes))

    @cached_property
    def reachable_voters(self) -> frozenset[str]:
        """The voters that the leader reaches, including itself. Without a leader, all voters that respond."""
        if self.leader is None:
            return self.responding_nodes.intersection(self.voters)
        return self.voters_reached_by(self.leader)

    @cached_property
    def _awaited_voters(self) -> frozenset[str]:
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
        counted = self.reachable_voters | self._awaited_voters | self.cut_off_nodes
        live = counted.intersection(self.responding_nodes, self.voters)
        return Connectivity(live, majority(len(self.voters)), self.cuts.pairs, self.leadership.name)

    @cached_property
    def quorum(self) -> QuorumState:
        if self.leader is None:
            return self._quorum_without_leader()
        return QuorumState(
            len(self.voters),
            len(self.reachable_voters),
            held=True,
            refuses_writes=self.leader.mark is not None and self.leader.mark.refuses_writes,
            connectivity=self.connectivity if self.cuts.pairs else None,
            awaited=len(self._awaited_voters),
        )

    def _quorum_without_leader(self) -> QuorumState:
        responding = [name for name in self.voters if name in self.responding_nodes]
        connected_count = partitions.largest_side_size(responding, self.cuts.pairs)
        return QuorumState(
            len(self.voters),
            connected_count,
            held=False,
            known=self._is_lack_of_leader_known(connected_count),
            has_candidate=any(condition in CAMPAIGNING for condition in self.direct_conditions.values()),
        )

    def _is_lack_of_leader_known(self, connected_count: int) -> bool:
        """Whether there is evidence. Silence is none, because a node that the console cannot reach may be working."""
        if connected_count == 0 and not self._host_reports_all_voters_off():
            return False
        needed = majority(len(self.voters))
        living = [name for name in self.voters if name not in self.dead_or_paused_nodes]
        if partitions.largest_side_size(living, self.cuts.pairs) < needed:  # even the silent ones could elect nobody
            return True
        return connected_count >= needed and not self._has_unobserved_leader()

    def _host_reports_all_voters_off(self) -> bool:
        """Whether faults have hit every voter. Nodes that await their start, or that `down` stopped, do not count."""
        conditions = {self.direct_conditions.get(name) for name in self.voters}
        has_run = conditions != {NodeCondition.STOPPED} or any(node.heard_at for node in self.nodes.values())
        return not self.is_down and has_run and conditions.issubset(CONDITION_OF_POWER.values())

    def _has_unobserved_leader(self) -> bool:
        """Whether a voter follows a leader that the console cannot reach."""
        for name in self.responding_nodes.intersection(self.voters):
            mark = self.nodes[name].mark
            if mark is None or mark.leader_id not in mark.heard:
                continue
            leader = self.names.get(node_of(mark.leader_id), "")
            if leader and leader not in self.responding_nodes and leader not in self.dead_or_paused_nodes:
                return True
        return False

    # ---- 4. what is displayed ----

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
