"""Simulates promotions and demotions.

An operator requests a role, the leader's role manager changes the membership, and the host applies the role in each
node's record. When a record says worker, the node stops, its Raft member and log are gone for good, and its tasks move
elsewhere. A node that is promoted again returns as a new member with an empty disk.
"""

import random
from collections.abc import Mapping, Sequence

import attrs

from swarmtui.manager.membership import Memberships
from swarmtui.node.members import current_memberships
from swarmtui.objects.operations import Transaction, Update
from swarmtui.objects.records import Node
from swarmtui.objects.states import NodeRole
from swarmtui.raft.configuration import Configuration, Member
from swarmtui.raft.core import RaftCore
from swarmtui.sim.faults.node_faults import NodeFaults
from swarmtui.sim.hardware.disk import CrashKind
from swarmtui.sim.nodes.machine import StoreMachine
from swarmtui.sim.nodes.node import SimulatedNode
from swarmtui.sim.scheduling.agents import SimulatedAgent
from swarmtui.sim.scheduling.state import SchedulingState
from swarmtui.store import Store

HOST_LATE_S = 0.1  # mean delay before the host applies a recorded role
MEMBERS_MAX = 24  # most members created in one run
DEMOTIONS_SHARE = 0.6  # chance that a request is a demotion, if another manager would remain


class SimulatedRoles:
    """Simulates the operator and the host process in role changes. Does nothing if `roles_rate` is 0."""

    def __init__(
        self, scheduling: SchedulingState, agents: Mapping[str, SimulatedAgent], node_faults: NodeFaults
    ) -> None:
        self.scheduling = scheduling
        self.agents = agents
        self.node_faults = node_faults
        self.cluster = scheduling.cluster
        self.rate = self.cluster.parameters.roles_rate
        self.rng = random.Random(f"roles {self.cluster.seed}")
        self._corrected: set[tuple[str, int]] = set()  # the (node ID, second) of each correction that was requested
        self._recorded_roles: dict[str, tuple[NodeRole, int]] = {}  # each node's role and its count of promotions

    def begin(self) -> None:
        if self.rate:
            self.cluster.after(self.rng.expovariate(self.rate), self._change_a_role)

    # ---- the operator ----

    def _change_a_role(self) -> None:
        """Request the promotion or demotion of a random node, always keeping one manager."""
        if not self.scheduling.in_fault_phase:
            return
        self.cluster.after(self.rng.expovariate(self.rate), self._change_a_role)
        store = self._leaders_store()
        nodes = [] if store is None else store.all(Node)
        managers = [node for node in nodes if node.spec.role is NodeRole.MANAGER]
        workers = [node for node in nodes if node.spec.role is NodeRole.WORKER]
        if len(managers) > 1 and self.rng.random() < DEMOTIONS_SHARE:
            self._request_role(self.rng.choice(managers), NodeRole.WORKER)
        elif workers and len(self.cluster.nodes) < MEMBERS_MAX:
            self._request_role(self.rng.choice(workers), NodeRole.MANAGER)

    def _leaders_store(self) -> Store | None:
        leader = self.cluster.leader
        if leader and leader.is_running and isinstance(leader.machine, StoreMachine):
            return leader.machine.store
        return None

    def _request_role(self, node: Node, role: NodeRole) -> None:
        leader = self.cluster.leader
        assert leader is not None
        assert leader.core is not None
        changed_node = attrs.evolve(node, spec=attrs.evolve(node.spec, role=role))
        update = Update(changed_node, spec_version=node.spec_version)
        self.cluster.counts["promotions wished" if role is NodeRole.MANAGER else "demotions wished"] += 1
        leader.requests.write(Transaction((update,)), lambda outcome: None)

    # ---- the host ----

    def on_applied(self, store: Store) -> None:
        """Schedule the host's reaction to every role that a newly committed entry changed."""
        if not self.rate:
            return
        for record in store.all(Node):
            recorded = (record.role, record.promotions)
            if self._recorded_roles.setdefault(record.id, recorded) != recorded:
                self._recorded_roles[record.id] = recorded
                other_managers = (
                    node for node in store.all(Node) if node.role is NodeRole.MANAGER and node.id != record.id
                )
                initial_members = Configuration(
                    tuple(Member(node.member_id, node.name, node.status.address) for node in other_managers)
                )
                late_s = self.rng.expovariate(1 / HOST_LATE_S)
                self.cluster.after(late_s, self._apply_role, record, initial_members)

    def _apply_role(self, record: Node, initial_members: Configuration) -> None:
        """Act as the host: stop a demoted node's Raft member, or give a promoted node a new one."""
        agent = self.agents[record.id]
        if (record.role, record.promotions) != self._recorded_roles[record.id]:
            return  # the role has changed again
        if record.role is NodeRole.WORKER:
            self._retire(agent.node)
        elif agent.node.id != record.member_id:
            self._retire(agent.node)
            agent.move_to(self._new_member(record, initial_members))

    def _retire(self, node: SimulatedNode) -> None:
        """Stop a member for good, as if its log and vote were deleted."""
        if node.core is not None:
            self.node_faults.crash(node, CrashKind.KILLED)
        node.is_retired = True

    def _new_member(self, record: Node, initial_members: Configuration) -> SimulatedNode:
        cluster = self.cluster
        node = cluster.nodes[record.member_id] = SimulatedNode(
            cluster, cluster.hooks, record.member_id, initial_members, None
        )
        cluster.counts["promoted again"] += 1
        self.node_faults.start(node)
        return node

    # ---- convergence ----

    def describe_role_mismatch(self, core: RaftCore, store: Store) -> str:
        """Describe a node whose desired role, recorded role and membership disagree on this leader, or return ""."""
        if not self.rate:
            return ""
        if store.index < core.log.last:
            return "pending log entries, which may change a role"
        nodes = store.all(Node)
        memberships = current_memberships(core)
        agents = self.agents
        if nodes and self._correct_roles_if_needed(nodes, memberships):
            return "unfulfilled role changes"
        for node in nodes:
            node_memberships = memberships.for_node(node.id)
            voting_memberships = [
                membership for membership in node_memberships if membership.id == node.member_id and membership.votes
            ]
            if node.role is not node.spec.role:
                return f"{node.name}: wanted as {node.spec.role}, recorded as {node.role}"
            is_manager = node.role is NodeRole.MANAGER
            if bool(voting_memberships) != is_manager or len(node_memberships) != len(voting_memberships):
                return f"{node.name}: {node.role}, and its memberships are {node_memberships}"
            if voting_memberships and agents[node.id].node.id != node.member_id:
                return f"{node.name}: runs as {agents[node.id].node.id}, its membership is that of {node.member_id}"
        return ""

    def _correct_roles_if_needed(self, nodes: Sequence[Node], memberships: Memberships) -> bool:
        """Request a role correction that only an operator can make, and return whether one was needed.

        A manager whose Raft member was removed is demoted. If every node is to become a worker, one stays a manager.
        """
        for node in nodes:
            is_manager = node.spec.role is NodeRole.MANAGER and node.role is NodeRole.MANAGER
            if is_manager and node.member_id in memberships.removed:
                self._request_correction(node, NodeRole.WORKER)
                return True
        if all(node.spec.role is NodeRole.WORKER for node in nodes):
            self._request_correction(next(node for node in nodes if memberships.for_node(node.id)), NodeRole.MANAGER)
            return True
        return False

    def _request_correction(self, node: Node, role: NodeRole) -> None:
        """Request a role at most once per second. It is repeated because a request can be refused or lost."""
        key = (node.id, int(self.cluster.now))
        if key not in self._corrected:
            self._corrected.add(key)
            self._request_role(node, role)
