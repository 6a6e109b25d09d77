"""Simulates quorum reads by clients (`swarmtui.raft.attestation`), with each request delivered separately.

One member returns the value, and every queried member returns an attestation. If these are insufficient or late, the
client falls back to an ordinary read, as `swarmtui.client` does. This module has its own random stream, so that it does
not change runs without quorum reads.
"""

from __future__ import annotations

import random
from collections.abc import Callable

import attrs

from swarmtui.objects.records import KeyValue
from swarmtui.raft.attestation import Attestation, attest, may_serve
from swarmtui.raft.effects import Role
from swarmtui.raft.quorum import majority
from swarmtui.sim.node import SimulatedNode
from swarmtui.sim.testbed import Testbed

WAY_S = (0.0005, 0.0005, 0.02)  # mean one-way delays; the long one lets much happen between two replies
PATIENCE = (0.02, 0.3)  # range of the timeout, as a share of the client's, leaving time for the fallback


@attrs.define(eq=False)
class _Asked:
    """A quorum read in progress. Exactly one of `found` and `fall_back` is called, once.

    `missing` counts the outstanding replies. `floor` is the highest index acknowledged before the read began.
    """

    floor: int
    missing: int
    found: Callable[[KeyValue | None], None]
    fall_back: Callable[[], None]
    words: list[Attestation] = attrs.field(factory=list)
    record: KeyValue | None = None
    applied: int = 0
    is_over: bool = False


class AttestedReads:
    """The quorum reads of one client."""

    def __init__(self, cluster: Testbed, client: str) -> None:
        self.cluster = cluster
        self.rng = random.Random(f"attested {cluster.seed} {client}")
        self.share = cluster.parameters.attested

    def wanted(self) -> bool:
        """Decide whether the next read is a quorum read. Draws no random number in runs without quorum reads."""
        return self.share > 0 and self.rng.random() < self.share

    def begin(
        self, giver: SimulatedNode, key: str, found: Callable[[KeyValue | None], None], fall_back: Callable[[], None]
    ) -> None:
        """Request the value from `giver`, and attestations from it and some other nodes."""
        cluster = self.cluster
        nodes = self._asked_with(giver)
        giver = nodes[0]
        asked = _Asked(cluster.observer.acknowledged, len(nodes), found, fall_back)
        together = [node.id for node in nodes]
        for node in nodes:
            cluster.after(self._way(), self._arrive, asked, node, key if node is giver else "", together)
        cluster.after(cluster.parameters.client_patience_s * self.rng.uniform(*PATIENCE), self._give_up, asked)

    def _asked_with(self, giver: SimulatedNode) -> list[SimulatedNode]:
        """Choose the nodes to query, `giver` first: a majority, all, or too few.

        The leader with the oldest term is preferred, since it may be stale. If only one node is queried, it is that
        leader, which exposes a leader that wrongly reports itself as a quorum.
        """
        nodes = list(self.cluster.nodes.values())
        others = [node for node in nodes if node is not giver]
        self.rng.shuffle(others)
        leading = [node for node in nodes if node.core is not None and node.core.role.kind is Role.LEADER]
        oldest = min(leading, key=lambda node: node.core.term if node.core else 0, default=None)
        others.sort(key=lambda node: node is not oldest)
        enough = majority(self.cluster.parameters.nodes) - 1
        count = self.rng.choice([enough, enough, len(others), max(0, enough - 1)])
        return [giver, *others[:count]] if count or oldest is None else [oldest]

    def _way(self) -> float:
        return self.rng.expovariate(1.0) * self.rng.choice(WAY_S)

    def _arrive(self, asked: _Asked, node: SimulatedNode, key: str, together: list[str]) -> None:
        if node.core is None:
            self.cluster.after(self._way(), self._give_up, asked)
        else:
            node.when_awake(lambda: self._speak(asked, node, key, together))

    def _speak(self, asked: _Asked, node: SimulatedNode, key: str, together: list[str]) -> None:
        """Reply with an attestation, and with the value if `key` is set. Both are read in one atomic step."""
        if node.core is not None:
            word = attest(node.core, together)
            record = node.machine.read(key) if key else None
            applied = node.machine.index if key else 0
            self.cluster.after(self._way(), self._hear, asked, node, word, record, applied)

    def _hear(
        self, asked: _Asked, node: SimulatedNode, word: Attestation, record: KeyValue | None, applied: int
    ) -> None:
        if asked.is_over:
            return
        asked.words.append(word)
        asked.missing -= 1
        if applied:
            asked.record, asked.applied = record, applied
        if asked.missing:
            return
        if not may_serve(asked.applied, asked.words):
            self.cluster.counts["attested reads not served"] += 1
            self._give_up(asked)
            return
        asked.is_over = True
        self.cluster.counts["attested reads"] += 1
        self.cluster.observer.reads_attested(asked.floor, asked.applied)
        asked.found(asked.record)

    @staticmethod
    def _give_up(asked: _Asked) -> None:
        if not asked.is_over:
            asked.is_over = True
            asked.fall_back()
