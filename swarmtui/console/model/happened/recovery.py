"""Measures the recovery after a fault is healed, for the banner."""

from collections.abc import Sequence
from typing import ClassVar

import attrs

from swarmtui.console.model.cluster_assessment import ClusterAssessment
from swarmtui.console.model.cluster_snapshot import Banner
from swarmtui.console.model.happened.catch_ups import CatchUps
from swarmtui.console.model.happened.incident import SAME_STEP_S
from swarmtui.console.model.happened.task_places import describe_moves, nodes_of_moves
from swarmtui.console.model.leaderships import Leaderships, LeadershipSpan
from swarmtui.console.model.task_moves import MoveReason, TaskMove
from swarmtui.health.managers.quorum import QuorumHealth
from swarmtui.util.durations import format_duration
from swarmtui.util.natural_order import natural_sort_key

SAME_RETURN_S = 3.0  # after an outage, managers that return this soon after each other share a row
MOVES_AFTER_S = 30.0  # and the tasks that are replaced this soon are part of it


@attrs.define
class Recovery:
    """The recovery from faults that were healed at `began`.

    `returned` says of each node whether it was `started` or `resumed`, and `back_after_s` has the seconds until it
    responded again. `healed` describes the network `faults` that ended. `outage_began` is when writes stopped, if they
    did. `moves` are those of the tasks that could not be replaced until then.
    """

    NETWORK: ClassVar[str] = "network healed"  # the description when no fault between nodes is left

    began: float
    returned: dict[str, str] = attrs.field(factory=dict)
    healed: tuple[str, ...] = ()
    healed_nodes: tuple[str, ...] = ()  # the nodes that `healed` names
    faults: tuple[int, ...] = ()
    last_change_at: float = attrs.Factory(lambda self: self.began, takes_self=True)
    had_leader: bool = False  # whether the cluster had a leader when the recovery began
    has_taken_effect: bool = False  # whether the host no longer lists the healed faults
    outage_began: float | None = None
    outage_s: float | None = None
    back_after_s: dict[str, float] = attrs.field(factory=dict)
    kept_leader: tuple[str, int] | None = None  # the leader and term, if they have outlasted the outage
    quorum_at: float | None = None  # when that leader had a majority again
    leader_after: str = ""
    term_after: int = 0
    leader_after_s: float | None = None
    reconnected_after_s: float | None = None  # the seconds until all living voters were in contact again
    moves: tuple[TaskMove, ...] = ()
    closed: bool = False  # whether measuring has ended

    @property
    def nodes(self) -> tuple[str, ...]:
        return tuple(sorted(self.returned, key=natural_sort_key))

    def should_merge_with(self, later: Recovery) -> bool:
        """Whether the later recovery shares this row. A row of its own would hide that the outage has ended."""
        return later.began - self.last_change_at < (SAME_STEP_S if self.outage_began is None else SAME_RETURN_S)

    def merge_later(self, later: Recovery) -> Recovery:
        return attrs.evolve(
            self,
            returned=self.returned | later.returned,
            healed=later.healed if later.healed == (self.NETWORK,) else self.healed + later.healed,
            healed_nodes=() if later.healed == (self.NETWORK,) else self.healed_nodes + later.healed_nodes,
            faults=self.faults + later.faults,
            last_change_at=later.began,
            has_taken_effect=False,
            reconnected_after_s=None,
            closed=False,
        )

    def record_response(self, node: str, moment: float) -> None:
        """Record that a node responded at `moment`, by its own clock."""
        if node in self.returned and moment >= self.began and not self.closed:
            self.back_after_s.setdefault(node, max(0.001, moment - self.began))

    def record_moves(self, moves: Sequence[TaskMove]) -> None:
        """Keep the finished moves of the tasks that were lost during the outage, if there was one."""
        if self.outage_began is None:
            return
        known = {move.new_id: move for move in self.moves}
        for move in moves:
            is_in_time = self.began - SAME_STEP_S < move.at < self.last_change_at + MOVES_AFTER_S
            if move.reason is MoveReason.NODE_DOWN and move.settled_at is not None and is_in_time:
                known[move.new_id] = move
        self.moves = tuple(known.values())

    def with_moves(self, row: Banner) -> Banner:
        """Return the row with the moves as its last step. They can follow long after its numbers are final."""
        nodes = (*row.nodes, *nodes_of_moves(self.moves))
        return attrs.evolve(row, parts=(*row.parts, *describe_moves(self.moves)), nodes=nodes)

    def measure(self, assessment: ClusterAssessment, host_fault_ids: frozenset[int], leaderships: Leaderships) -> None:
        """Record when the managers were in contact again, and who leads if the cluster had no leader before."""
        self.has_taken_effect |= host_fault_ids.isdisjoint(self.faults)
        living = set(assessment.voters) - assessment.dead_or_paused_nodes
        if self.has_taken_effect and self.reconnected_after_s is None and assessment.quorum.up >= len(living):
            self.reconnected_after_s = max(0.001, assessment.now - self.began)
        if self.had_leader:
            return
        # The host can report a repair after the election that it allowed.
        if spans := leaderships.started_since(max(self.began - SAME_STEP_S, self.outage_began or self.began)):
            self._record_election(next((span for span in spans if span.wrote_at is not None), spans[-1]))
        elif self.outage_began is not None and self.kept_leader is None:
            self._record_kept_leader(assessment, self.outage_began)

    def _record_kept_leader(self, assessment: ClusterAssessment, outage_began: float) -> None:
        """End the outage once the old leader has a majority again, and its next status update confirms that."""
        leader = assessment.leader
        if leader is None or leader.mark is None:
            self.quorum_at = None
            return
        self.quorum_at = self.quorum_at or assessment.now
        if leader.mark.time >= self.began:
            self.kept_leader = leader.name, leader.term
            self.outage_s = self.quorum_at - outage_began

    def _record_election(self, span: LeadershipSpan) -> None:
        self.kept_leader = None
        self.leader_after = span.name
        self.term_after = span.term
        self.leader_after_s = max(0.001, span.led_at - self.began)
        # A node that voted is back, even though the console may reconnect to it much later.
        voted = {node: self.leader_after_s for node in (span.name, *span.votes) if node in self.nodes}
        self.back_after_s = self.back_after_s | {
            node: min(after_s, self.back_after_s.get(node, after_s)) for node, after_s in voted.items()
        }
        if self.outage_began is not None and span.wrote_at is not None:
            self.outage_s = span.wrote_at - self.outage_began

    def close(self) -> None:
        self.closed = True

    def banner(self, assessment: ClusterAssessment, catch_ups: CatchUps) -> Banner:
        quorum = assessment.quorum
        cut_off = self._cut_off_text(assessment)
        parts = [f"{self._heading()} → {cut_off or self._describe_returned_nodes()}"]
        nodes = [*self.nodes, *self.healed_nodes, *self._still_cut_off(assessment)]
        if self.leader_after and quorum.voters > 1:  # a single manager always leads
            nodes.append(self.leader_after)
            parts.append(
                f"{self.leader_after} leads term {self.term_after} after {format_duration(self.leader_after_s or 0.0)}"
            )
        if self.kept_leader is not None and quorum.voters > 1:
            leader, term = self.kept_leader
            nodes.append(leader)
            parts.append(f"{leader} still leads term {term}")
        if self.outage_s is not None:
            parts.append(f"writes stopped for {format_duration(self.outage_s)}")
        for name, steps in catch_ups.ended_since(self.began).items():
            nodes.append(name)
            parts += steps
        health = quorum.health
        if health.stops_writes:
            parts.append("no writes yet")
        ink = "good" if health in (QuorumHealth.HEALTHY, QuorumHealth.MAY_FAIL) and not cut_off else "warn"
        if self.returned:
            is_back = len(self.back_after_s) == len(self.returned)
        else:
            is_back = self.reconnected_after_s is not None or bool(cut_off)
        awaits_writes = self.outage_began is not None and self.outage_s is None
        is_settled = bool(self.has_taken_effect and is_back and quorum.held and not awaits_writes)
        is_settled &= not catch_ups.under_way(assessment)
        return Banner(
            tuple(parts),
            settled=is_settled,
            ink=ink,
            since=self.began,
            term=self.term_after,
            nodes=tuple(nodes),
        )

    def as_cut_short(self, row: Banner) -> Banner:
        """Return the row without what it is still waiting for, because nothing will ever update it."""
        if row.parts[0] != f"{self._heading()} → {self._waiting_text()}":
            return row
        first_step, *steps = row.parts[1:] or [""]
        heading = f"{self._heading()} → {first_step}" if first_step else self._heading()
        return attrs.evolve(row, parts=(heading, *steps))

    def _heading(self) -> str:
        parts = list(self.healed)
        for verb in ("started", "resumed"):
            nodes = [node for node in self.nodes if self.returned[node] == verb]
            if nodes:
                parts.append(f"{' '.join(nodes)} {verb}")
        return ", ".join(parts)

    def _still_cut_off(self, assessment: ClusterAssessment) -> list[str]:
        if not self.has_taken_effect:
            return []
        return [name for name in self.nodes or assessment.nodes if name in assessment.cut_off_nodes]

    def _cut_off_text(self, assessment: ClusterAssessment) -> str:
        """Describe the nodes that link faults still isolate, such as `n1 is still cut off`, or return ""."""
        names = self._still_cut_off(assessment)
        if not names:
            return ""
        if len(names) > 1:
            return f"{' '.join(names)} are still cut off"
        if term := dict(assessment.leadership.claims).get(names[0]):
            return f"{names[0]} is still cut off and believes it leads term {term}"
        return f"{names[0]} is still cut off"

    def _waiting_text(self) -> str:
        """Say which nodes or connections are not back yet, or return ""."""
        if not self.nodes:
            return "reconnecting" if self.reconnected_after_s is None else ""
        waiting = [node for node in self.nodes if node not in self.back_after_s]
        return f"waiting for {' '.join(waiting)}" if waiting else ""

    def _describe_returned_nodes(self) -> str:
        if waiting := self._waiting_text():
            return waiting
        if not self.nodes:
            return f"reconnected after {format_duration(self.reconnected_after_s or 0.0)}"
        return f"back after {format_duration(max(self.back_after_s.values()))}"
