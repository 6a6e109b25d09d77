"""Assesses a Docker swarm from what its leader last reported. Docker exposes no terms, votes or log."""

from collections.abc import Mapping, Sequence
from functools import cached_property

from swarmtui.console.model.cluster_assessment import ClusterAssessment, ConsoleConnection
from swarmtui.console.model.cluster_snapshot import Banner, ConnectionState, CurrentLeader
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.node_knowledge import NodeKnowledge
from swarmtui.console.model.observations import SwarmSeen
from swarmtui.docker_swarm.quorum import REACHABLE, UNKNOWN, SwarmQuorum
from swarmtui.health.managers.quorum import QuorumState
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.records import Node
from swarmtui.objects.states import NodeState

SWARM_PROFILE = "docker"  # the manifest profile that identifies a recording of a swarm
WORKER_CONDITIONS = {NodeState.READY: NodeCondition.WORKER, NodeState.DOWN: NodeCondition.DOWN}


def swarm_manifest(context: str, cluster_id: str) -> Manifest:
    return Manifest(id=cluster_id, name=context, profile=SWARM_PROFILE, created_at=0.0, nodes=())


class SwarmAssessment(ClusterAssessment):
    """The state of a Docker swarm at `now`, according to the last poll."""

    def __init__(
        self, nodes: Mapping[str, NodeKnowledge], records: Sequence[Node], seen: SwarmSeen, now: float
    ) -> None:
        super().__init__(nodes, {}, {}, now)
        self._records = records
        self._seen = seen
        self._managers = SwarmQuorum(seen.managers)

    @cached_property
    def direct_conditions(self) -> Mapping[str, NodeCondition]:
        return {name: self._condition(node) for name, node in self.nodes.items()}

    def _condition(self, node: NodeKnowledge) -> NodeCondition:
        manager = self._managers.find_manager(node.id)
        if manager is None:
            return WORKER_CONDITIONS.get(node.recorded_state or NodeState.UNKNOWN, NodeCondition.UNKNOWN)
        if manager.is_leader:
            return NodeCondition.LEADER
        conditions = {REACHABLE: NodeCondition.REACHABLE, UNKNOWN: NodeCondition.UNKNOWN}
        return conditions.get(manager.reachability, NodeCondition.UNREACHABLE)

    def history_condition(self, name: str) -> NodeCondition:
        return NodeCondition.UNKNOWN if self._seen.failure else self.conditions[name]

    @cached_property
    def leader(self) -> NodeKnowledge | None:
        leader = self._managers.leader
        return None if leader is None or self._seen.failure else self.nodes.get(leader.name)

    @cached_property
    def leadership(self) -> CurrentLeader:
        return CurrentLeader(self.leader.name if self.leader else "")

    @cached_property
    def responding_nodes(self) -> frozenset[str]:
        return frozenset(name for name in self.nodes if self.history_condition(name).is_responding)

    @cached_property
    def reachable_voters(self) -> frozenset[str]:
        return self.responding_nodes.intersection(self.voters)

    @property
    def death_times(self) -> Mapping[str, float]:
        """The nodes that are down. An unreachable manager does not count, because it may still run its tasks."""
        return {node.name: node.updated_at for node in self._records if node.status.state is NodeState.DOWN}

    @cached_property
    def quorum(self) -> QuorumState:
        managers = self._managers
        is_held = self.leader is not None and managers.is_held
        return QuorumState(managers.total, managers.reachable, held=is_held, known=not self._seen.failure)

    @cached_property
    def connection(self) -> ConsoleConnection:
        seen = self._seen
        if seen.read_at is None:
            return ConsoleConnection(ConnectionState.CONNECTING, None, seen.failure)
        if seen.failure:
            return ConsoleConnection(ConnectionState.STALE, seen.read_at, seen.failure)
        return ConsoleConnection(ConnectionState.LIVE)

    @property
    def banner(self) -> Banner | None:
        """A banner that names the node that went down last, with Docker's reason."""
        down = [node for node in self._records if node.status.state is NodeState.DOWN]
        if not down:
            return None
        newest = max(down, key=lambda node: node.updated_at)
        text = f"{newest.name} is down: {newest.status.message}".removesuffix(": ")
        others = [f"{len(down) - 1} more down"] if len(down) > 1 else []
        return Banner((text, *others), settled=True, ink="warn", since=newest.updated_at, nodes=(newest.name,))
