"""Tracks what is known about each node and derives its condition.

The newest evidence wins: a node's own status update overrides an earlier report from the host. A closed connection
means only that the node is silent; a refused connection means that it is dead.
"""

import enum
from collections.abc import Mapping

import attrs

from swarmtui.console.model.node_condition import CONDITION_OF_RAFT_ROLE, NodeCondition
from swarmtui.console.model.observations import NodePast
from swarmtui.console.model.role_history import RoleHistory
from swarmtui.objects.manifest import NodeEntry
from swarmtui.objects.records import Node
from swarmtui.objects.states import Availability, NodeRole, NodeState
from swarmtui.wire.host_calls import NodePower, Power
from swarmtui.wire.node_calls import Mark, NodeReport

SILENT_AFTER_S = 2.5  # a connected node counts as silent after this long without a message
CONDITION_OF_POWER = {
    Power.PAUSED: NodeCondition.PAUSED,
    Power.KILLED: NodeCondition.KILLED,
    Power.STOPPED: NodeCondition.STOPPED,
    Power.EXITED: NodeCondition.EXITED,
    Power.REFUSED: NodeCondition.REFUSED,
}


class LinkState(enum.Enum):
    NEVER = enum.auto()  # no response yet
    LINKED = enum.auto()
    LOST = enum.auto()
    REFUSED = enum.auto()  # nothing listens at the node's address


@attrs.define
class NodeKnowledge:
    """Everything observed about one node. Times come from the console's clock, and None means never."""

    id: str
    name: str
    role: NodeRole
    address: str = ""
    link: LinkState = LinkState.NEVER  # the state of the console's connection to the node
    link_reason: str = ""  # why that connection was lost
    link_since: float = 0.0
    heard_at: float | None = None
    mark: Mark | None = None  # the latest status update, which arrived at `mark_at`
    mark_at: float = 0.0
    regained_at: Mapping[str, float] = attrs.field(factory=dict)  # when this leader regained contact, by member
    voters: tuple[tuple[str, str], ...] = ()
    voters_as_of: tuple[int, int] = (0, 0)  # the term and last index of the report that listed `voters`
    leader_since: float | None = None
    pid: int = 0
    power: NodePower | None = None  # the host's latest report on the node's process, which arrived at `power_at`
    power_at: float = 0.0
    availability: Availability = Availability.ACTIVE
    recorded_state: NodeState | None = None  # the state in the node's record
    disk: str = ""  # why its disk refuses writes, if it does
    role_history: RoleHistory = attrs.field(factory=RoleHistory)

    @property
    def is_manager(self) -> bool:
        return self.role is NodeRole.MANAGER

    def apply_entry(self, entry: NodeEntry) -> None:
        self.name = entry.name
        self.role = entry.role
        self.address = entry.address

    def apply_record(self, record: Node) -> None:
        self.availability = record.spec.availability
        self.recorded_state = record.status.state

    def apply_connect(self, report: NodeReport, now: float) -> None:
        self.link = LinkState.LINKED
        self.link_reason = ""
        self.link_since = now
        self.apply_report(report, now)

    def apply_report(self, report: NodeReport, now: float) -> None:
        self.pid = report.pid
        self.disk = report.disk
        self.address = report.address or self.address
        if report.voters:
            self.voters = report.voters
            self.voters_as_of = (report.term, report.last)
        if report.raft_role == "leader":
            self.leader_since = report.leader_since
        self.apply_mark(
            Mark(
                node_id=report.node_id,
                time=now,
                raft_role=report.raft_role,
                term=report.term,
                leader_id=report.leader_id,
                last=report.last,
                commit=report.commit,
                applied=report.applied,
                first=report.first,
                heard=report.heard,
                holds_quorum=report.holds_quorum,
                timer_left_s=report.timer_left_s,
                timer_total_s=report.timer_total_s,
                vote=report.vote,
                refuses_writes=report.refuses_writes,
            ),
            now,
        )

    def apply_mark(self, mark: Mark, now: float) -> None:
        before = self.mark
        if mark.raft_role != "leader":
            self.leader_since = None
        elif before is None or before.raft_role != "leader" or before.term != mark.term:
            self.leader_since = self.leader_since or mark.time
        elif mark.heard != before.heard:
            regained = set(mark.heard).difference(before.heard)
            if regained:
                self.regained_at = {**self.regained_at, **dict.fromkeys(regained, now)}
        self.mark = mark
        self.mark_at = now
        self.heard_at = now
        if self.link is not LinkState.LINKED:
            self.link = LinkState.LINKED
            self.link_since = now

    def apply_disconnect(self, reason: str, refused: bool, now: float) -> None:
        state = LinkState.REFUSED if refused else LinkState.LOST
        if self.link is not state:
            self.link = state
            self.link_since = now
        self.link_reason = reason

    def apply_process_state(self, power: NodePower, now: float) -> None:
        self.power = power
        self.power_at = now
        self.address = power.address or self.address
        if power.pid:
            self.pid = power.pid

    def history(self) -> NodePast:
        """Return the node's history in the form that a recording stores."""
        lane = tuple((change.began_at, change.condition.name, change.term) for change in self.role_history.changes)
        return NodePast(self.name, lane, self.heard_at, self.link_since)

    def restore(self, past: NodePast) -> None:
        conditions = NodeCondition.__members__  # a recording from a later version may have unknown conditions
        self.role_history = RoleHistory()
        for moment, name, term in past.lane:
            self.role_history.record(moment, conditions.get(name, NodeCondition.SILENT), term)
        self.heard_at = past.heard_at
        self.link_since = past.link_since

    def condition(self, now: float) -> NodeCondition:
        """Return the node's condition, ignoring what other nodes report."""
        if (reported := self._condition_from_host()) is not None:
            return reported
        if self.link is LinkState.REFUSED:
            has_started = (
                self.power is not None and self.power.power is Power.RUNNING and self.power.since > self.link_since
            )
            # The node may have started since it refused the connection.
            return NodeCondition.ASKING if has_started else NodeCondition.DOWN
        if self.link is LinkState.NEVER:
            return NodeCondition.ASKING
        if self.link is LinkState.LOST or self.heard_at is None or now - self.heard_at > SILENT_AFTER_S:
            return NodeCondition.SILENT
        if self.mark is None or not self.is_manager:
            return NodeCondition.WORKER
        condition = CONDITION_OF_RAFT_ROLE.get(self.mark.raft_role, NodeCondition.FOLLOWER)
        if condition is NodeCondition.LEADER and not self.mark.holds_quorum:
            return NodeCondition.DOUBTED
        return condition

    def _condition_from_host(self) -> NodeCondition | None:
        """Return the condition that the host reports, unless the node has responded since that report."""
        if self.power is None:
            return None
        condition = CONDITION_OF_POWER.get(self.power.power)
        if condition is None:
            return None
        heard_later = self.link is LinkState.LINKED and self.heard_at is not None and self.heard_at > self.power_at
        # A status update that was sent before the fault can arrive after the host's report, and proves nothing.
        was_in_flight = self.mark is not None and self.mark.time < self.power.since
        # A kill is reported before the signal arrives. Only a new connection shows that the node runs again.
        was_in_flight |= condition is NodeCondition.KILLED and self.link_since < self.power.since
        return None if heard_later and not was_in_flight else condition

    def outage_began_at(self, condition: NodeCondition) -> float | None:
        """Return when a death, pause or silence began, or None if that is unknown."""
        if condition in (NodeCondition.SILENT, NodeCondition.DOWN):
            return self.link_since if self.link is not LinkState.LINKED else self.heard_at
        if self.power is not None and CONDITION_OF_POWER.get(self.power.power) is condition:
            return self.power.since or None
        return self.link_since if condition.is_dead else None  # the host's report still has the time of the start

    def condition_began_at(self, condition: NodeCondition, now: float) -> float:
        """Return when a condition that was detected at `now` began. That is `now`, except for a silent node."""
        if condition is NodeCondition.SILENT and self.link is LinkState.LINKED and self.heard_at is not None:
            return min(now, max(self.heard_at + SILENT_AFTER_S, self.power.since if self.power else 0.0))
        return now

    @property
    def term(self) -> int:
        return self.mark.term if self.mark is not None else 0

    def election_timer(self, now: float) -> tuple[float, float] | None:
        """Return the election timer's extrapolated (remaining, total) seconds, or None if it is not running."""
        mark = self.mark
        if mark is None or mark.timer_left_s is None or not mark.timer_total_s:
            return None
        return max(0.0, mark.timer_left_s - (now - self.mark_at)), mark.timer_total_s
