"""Simulates quorum reads by clients (`swarmtui.raft.attestation`), with each request delivered separately.

One member returns the value, and every queried member returns an attestation. If these are insufficient or late, the
client falls back to an ordinary read, as `swarmtui.client` does. This module has its own random stream, so that it does
not change runs without quorum reads.
"""

import random
from collections.abc import Callable

import attrs

from swarmtui.objects.records import KeyValue
from swarmtui.raft.attestation import Attestation, attest, is_read_linearizable
from swarmtui.raft.effects import Role
from swarmtui.raft.quorum import majority
from swarmtui.sim.nodes.node import SimulatedNode
from swarmtui.sim.nodes.testbed import Testbed

DELAYS_S = (0.0005, 0.0005, 0.02)  # mean one-way delays; the long one makes replies arrive far apart
TIMEOUT_SHARE = (0.02, 0.3)  # range of a quorum read's timeout, as a share of the client's overall timeout


@attrs.define(eq=False)
class _QuorumRead:
    """A quorum read in progress. Exactly one of `on_result` and `fall_back` is called, once.

    `min_index` is the highest index acknowledged before the read began. `record` is the value that was returned, and
    `applied` the last index that its node had applied.
    """

    min_index: int
    replies_missing: int
    on_result: Callable[[KeyValue | None], None]
    fall_back: Callable[[], None]
    attestations: list[Attestation] = attrs.field(factory=list)
    record: KeyValue | None = None
    applied: int = 0
    is_over: bool = False


class AttestedReads:
    """The quorum reads of one client. `share` is the chance that one of its reads is a quorum read."""

    def __init__(self, cluster: Testbed, client: str) -> None:
        self.cluster = cluster
        self.rng = random.Random(f"attested {cluster.seed} {client}")
        self.share = cluster.parameters.attested

    def should_use_quorum_read(self) -> bool:
        """Decide whether the next read is a quorum read. Draws no random number in runs without quorum reads."""
        return self.share > 0 and self.rng.random() < self.share

    def start_read(
        self,
        value_node: SimulatedNode,
        key: str,
        on_result: Callable[[KeyValue | None], None],
        fall_back: Callable[[], None],
    ) -> None:
        """Request the value from `value_node`, and attestations from it and some other nodes."""
        cluster = self.cluster
        nodes = self._choose_nodes(value_node)
        value_node = nodes[0]
        pending = _QuorumRead(cluster.observer.acknowledged, len(nodes), on_result, fall_back)
        queried = [node.id for node in nodes]
        for node in nodes:
            requested_key = key if node is value_node else ""
            cluster.after(self._draw_delay(), self._on_query_received, pending, node, requested_key, queried)
        cluster.after(cluster.parameters.client_patience_s * self.rng.uniform(*TIMEOUT_SHARE), self._fall_back, pending)

    def _choose_nodes(self, value_node: SimulatedNode) -> list[SimulatedNode]:
        """Choose the nodes to query, `value_node` first: a majority, all, or too few.

        The leader with the oldest term is preferred, since it may be stale. If only one node is to be queried, choose
        that leader, to check that its reply alone is not taken for a quorum.
        """
        nodes = list(self.cluster.nodes.values())
        other_nodes = [node for node in nodes if node is not value_node]
        self.rng.shuffle(other_nodes)
        leaders = [node for node in nodes if node.core is not None and node.core.role.kind is Role.LEADER]
        oldest_leader = min(leaders, key=lambda node: node.core.term if node.core else 0, default=None)
        other_nodes.sort(key=lambda node: node is not oldest_leader)
        others_needed = majority(self.cluster.parameters.nodes) - 1
        count = self.rng.choice([others_needed, others_needed, len(other_nodes), max(0, others_needed - 1)])
        if count == 0 and oldest_leader is not None:
            return [oldest_leader]
        return [value_node, *other_nodes[:count]]

    def _draw_delay(self) -> float:
        return self.rng.expovariate(1.0) * self.rng.choice(DELAYS_S)

    def _on_query_received(self, read: _QuorumRead, node: SimulatedNode, key: str, queried_ids: list[str]) -> None:
        if node.core is None:
            self.cluster.after(self._draw_delay(), self._fall_back, read)
        else:
            node.run_when_unpaused(lambda: self._reply(read, node, key, queried_ids))

    def _reply(self, read: _QuorumRead, node: SimulatedNode, key: str, queried_ids: list[str]) -> None:
        """Reply with an attestation, and with the value if `key` is set. Both are read in one atomic step."""
        if node.core is not None:
            attestation = attest(node.core, queried_ids)
            record = node.machine.read(key) if key else None
            applied = node.machine.index if key else 0
            self.cluster.after(self._draw_delay(), self._on_reply, read, node, attestation, record, applied)

    def _on_reply(
        self, read: _QuorumRead, node: SimulatedNode, attestation: Attestation, record: KeyValue | None, applied: int
    ) -> None:
        if read.is_over:
            return
        read.attestations.append(attestation)
        read.replies_missing -= 1
        if applied:
            read.record = record
            read.applied = applied
        if read.replies_missing:
            return
        if not is_read_linearizable(read.applied, read.attestations):
            self.cluster.counts["attested reads not served"] += 1
            self._fall_back(read)
            return
        read.is_over = True
        self.cluster.counts["attested reads"] += 1
        self.cluster.observer.check_quorum_read(read.min_index, read.applied)
        read.on_result(read.record)

    @staticmethod
    def _fall_back(pending: _QuorumRead) -> None:
        if not pending.is_over:
            pending.is_over = True
            pending.fall_back()
