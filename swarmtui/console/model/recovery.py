"""Measures the recovery after a fault is healed, for the banner."""

from __future__ import annotations

from collections.abc import Sequence

import attrs

from swarmtui.console.model.leaderships import LeadershipSpan
from swarmtui.console.model.picture import Banner
from swarmtui.console.model.services import TaskRow
from swarmtui.console.model.situation import Situation
from swarmtui.health.quorum import QuorumHealth
from swarmtui.util.durations import format_duration


@attrs.define
class Recovery:
    """The recovery from faults that were healed at `began`. `subject` is its heading.

    `nodes` were killed, stopped or paused, and `back` has the seconds until each one responded again. `outage_began` is
    when writes stopped, if they did.
    """

    began: float
    subject: str
    nodes: tuple[str, ...]
    had_leader: bool
    outage_began: float | None = None
    outage_s: float | None = None
    back: dict[str, float] = attrs.field(factory=dict)
    leader_after: str = ""
    term_after: int = 0
    leader_after_s: float | None = None
    whole_after_s: float | None = None
    closed: bool = False  # whether measuring has ended

    def record_response(self, node: str, moment: float) -> None:
        """Record that a node responded at `moment`, by its own clock."""
        if node in self.nodes and moment >= self.began and not self.closed:
            self.back.setdefault(node, max(0.001, moment - self.began))

    def record_leaders(self, leaderships: Sequence[LeadershipSpan]) -> None:
        """Record the first leader since the healing, if the cluster had none before."""
        if not self.closed and not self.had_leader and leaderships:
            span = leaderships[0]
            self.leader_after, self.term_after, self.leader_after_s = span.name, span.term, span.led_at - self.began
            # A node that voted is back, even though the console may reconnect to it much later.
            voted = {node: self.leader_after_s for node in (span.name, *span.votes) if node in self.nodes}
            self.back = self.back | {
                node: min(after_s, self.back.get(node, after_s)) for node, after_s in voted.items()
            }
            if self.outage_began is not None and span.wrote_at is not None:
                self.outage_s = span.wrote_at - self.outage_began

    def record_tasks(self, tasks: Sequence[TaskRow], dead: frozenset[str]) -> None:
        """Do nothing: tasks do not move when a node comes back."""

    def banner(self, situation: Situation) -> Banner:
        now, quorum = situation.now, situation.quorum
        whole = quorum.up == quorum.voters
        if whole and self.whole_after_s is None and not self.closed:
            self.whole_after_s = max(0.001, now - self.began)
        cut_off = self._cut_off_text(situation)
        parts = [f"{self.subject} → {cut_off or self._describe_returned_nodes()}"]
        if self.leader_after:
            parts.append(
                f"{self.leader_after} leads term {self.term_after} after {format_duration(self.leader_after_s or 0.0)}"
            )
        if self.outage_s is not None:
            parts.append(f"writes stopped for {format_duration(self.outage_s)}")
        health = quorum.health
        if health.stops_writes:
            parts.append("no writes yet")
        ink = "good" if health in (QuorumHealth.HEALTHY, QuorumHealth.MAY_FAIL) and not cut_off else "warn"
        settled = self.closed or (len(self.back) == len(self.nodes) and quorum.held)
        return Banner(tuple(parts), settled=settled, ink=ink, since=self.began)

    def _cut_off_text(self, situation: Situation) -> str:
        """Describe the nodes that link faults still isolate, such as `n1 is still cut off`, or return ""."""
        names = [name for name in self.nodes or situation.nodes if name in situation.cut_off_nodes]
        if len(names) != 1:
            return f"{' '.join(names)} are still cut off" if names else ""
        term = dict(situation.leadership.claims).get(names[0])
        return f"{names[0]} is still cut off" + (f" and believes it leads term {term}" if term else "")

    def _describe_returned_nodes(self) -> str:
        if not self.nodes:
            after_s = self.whole_after_s
            return "reconnecting" if after_s is None else f"reconnected after {format_duration(after_s)}"
        waiting = [node for node in self.nodes if node not in self.back]
        if waiting:
            return f"waiting for {' '.join(waiting)}"
        return f"back after {format_duration(max(self.back.values()))}"
