"""Defines the immutable snapshot of the cluster that the panes draw."""

import enum
from collections import Counter
from collections.abc import Iterable, Mapping

import attrs

from swarmtui.console.model.capabilities import Capabilities
from swarmtui.console.model.connection_history import ByService
from swarmtui.console.model.key_values import KeyValues
from swarmtui.console.model.locks import LocksSeen
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.observations import SwarmSeen, TaskUsage
from swarmtui.console.model.role_history import ConditionChanges
from swarmtui.console.model.services import ServiceRow, TaskRow
from swarmtui.console.model.task_moves import TaskMove
from swarmtui.console.model.traffic_marks import TrafficMark
from swarmtui.console.model.write_rate import GRAPH_SECONDS
from swarmtui.explain.facts import Facts
from swarmtui.health.faults import ActiveFault
from swarmtui.health.headline import Headline, headline
from swarmtui.health.managers.connectivity import Connectivity
from swarmtui.health.managers.quorum import QuorumState
from swarmtui.health.notes import HealthNote
from swarmtui.health.problems import Problem
from swarmtui.objects.faults.fault_kinds import FaultKind
from swarmtui.objects.records import Node
from swarmtui.objects.states import Availability


@attrs.frozen
class NodeRow:
    """One node as the panes show it.

    `reached` has the voters that it is in contact with, and `votes` those that voted for it in its term. `cut_off`
    means that link faults separate it from the leader's side. `since` is when its death, pause or silence began.
    `timer` is the election timer's (remaining, total) seconds.

    `commit`, `applied`, `first` and `last` are indexes in its Raft log. `reason` describes a problem with its disk, or
    says why it is dead or does not respond.
    """

    id: str
    name: str
    is_manager: bool
    condition: NodeCondition
    term: int
    commit: int
    applied: int
    first: int
    last: int
    reached: frozenset[str]
    votes: frozenset[str]
    electorate: tuple[str, ...]  # for a leader, the voters at the time of its election; empty if unknown
    timer: tuple[float, float] | None
    availability: Availability
    cut_off: bool
    since: float | None
    reason: str
    address: str
    pid: int
    tasks: tuple[TaskRow, ...]
    role_history: ConditionChanges
    record: Node | None
    stopped_timer_s: float | None = None  # what remains of a stopped timer, in seconds at full speed
    late_votes: frozenset[str] = frozenset()  # for a leader, the votes without which it won; they are not in `votes`


@attrs.frozen
class CurrentLeader:
    """The current leader. `claims` has the (name, term) of other nodes that claim to lead, as in a partition."""

    name: str = ""
    term: int = 0
    since: float | None = None
    claims: tuple[tuple[str, int], ...] = ()
    awaits_first_commit: bool = False  # it has won, but has not committed an entry of its term yet


class ConnectionState(enum.Enum):
    """The state of the console's connection to the cluster."""

    CONNECTING = "CONNECTING"
    LIVE = "LIVE"
    STALE = "STALE"  # no node responds, so the last known state is shown
    DOWN = "STOPPED"  # no node responds, because `swarmtui down` was run


@attrs.frozen
class Banner:
    """A row of "What happened": a fault or change, and its consequences.

    The first of its `parts` has the form `cause → first step`, and the others are further steps. `settled` means that
    its numbers are final. `ink` names its style. `term` is the term of the election that it reports, and `faults` has
    the IDs of the faults that it reports.
    """

    parts: tuple[str, ...]
    settled: bool
    ink: str
    since: float
    why: tuple[str, ...] = ()  # explanations, the most important first
    term: int = attrs.field(default=0, eq=False)
    faults: tuple[int, ...] = attrs.field(default=(), eq=False)
    nodes: tuple[str, ...] = attrs.field(default=(), eq=False)  # the names of the nodes that it reports on
    task: str = attrs.field(default="", eq=False)  # the name of the task, if it reports a signal to one
    paused_service: str = attrs.field(default="", eq=False)  # the service's ID, if it reports a paused update
    failure: str = attrs.field(default="", eq=False)  # the step that says why an update failed, which outranks all
    bad_news: tuple[str, ...] = attrs.field(default=(), eq=False)  # the steps that are left out last for lack of room

    @property
    def cause(self) -> str:
        """The fault that the banner reports: the text before the `→` in its first part."""
        return self.parts[0].partition(" → ")[0]

    @property
    def steps(self) -> tuple[str, ...]:
        """The consequences that the banner reports: everything after its cause."""
        return tuple(filter(None, (self.parts[0].partition(" → ")[2], *self.parts[1:])))


@attrs.frozen
class ClusterSnapshot:
    """Everything that the panes show about the cluster at the time `now`."""

    now: float
    name: str
    connection: ConnectionState
    connection_since: float | None
    connection_reason: str
    quorum: QuorumState
    leadership: CurrentLeader
    nodes: tuple[NodeRow, ...]
    voters: tuple[str, ...]
    reachable: frozenset[str]  # the voters that the leader reaches; without a leader, all that respond
    connectivity: Connectivity  # the voters that a prediction can count on, and the cut links of all nodes
    problems: tuple[Problem, ...]  # worst first
    notes: tuple[HealthNote, ...]  # newest first
    has_records: bool  # whether the services and tasks have been received
    services: tuple[ServiceRow, ...]
    tasks: tuple[TaskRow, ...]
    faults: tuple[ActiveFault, ...]  # newest first
    traffic_marks: Mapping[str, TrafficMark]  # network fault labels, by task ID
    host_responds: bool
    host_reason: str
    gone_reason: str  # why the cluster is permanently gone, or ""
    banner: Banner | None
    earlier_banners: tuple[Banner, ...]  # the other rows of "What happened", oldest first
    sides: tuple[frozenset[str], ...]  # the sides of a partition, or one set of all nodes
    writes: Mapping[int, int]  # entries committed, by second
    connections: Mapping[int, ByService]  # to published ports, for the seconds with traffic
    outages: tuple[tuple[float, float | None], ...]  # (start, end) of each period without writes
    leaders: tuple[tuple[str, int, float], ...]  # (name, term, start time), oldest first
    capabilities: Capabilities
    facts: Facts  # what the `e` key's explanations are built from
    usage: Mapping[str, TaskUsage]  # by task ID
    tasks_by_service: Mapping[str, tuple[TaskRow, ...]]
    moves: tuple[TaskMove, ...]  # the recent ones, oldest first
    swarm: SwarmSeen | None  # None unless this is a Docker swarm
    locks: LocksSeen
    used_keys: tuple[KeyValues, ...]  # those that the user has written or read, the last one first
    are_chips_put_away: bool = False

    @property
    def key_values(self) -> KeyValues | None:
        """The values that the managers' chips show, or None if they have none."""
        return self.used_keys[0] if self.used_keys and not self.are_chips_put_away else None

    def node(self, name: str) -> NodeRow | None:
        return next((node for node in self.nodes if node.name == name), None)

    def task(self, task_id: str) -> TaskRow | None:
        return next((task for task in self.tasks if task.id == task_id), None)

    def service(self, name: str) -> ServiceRow | None:
        return next((service for service in self.services if service.name == name), None)

    def notes_on(self, service: ServiceRow) -> list[HealthNote]:
        return [note for note in self.notes if note.subject == service.name]

    def traffic_summary(self, tasks: Iterable[TaskRow]) -> str:
        """Summarise how network faults affect these tasks: `cut`, `+100ms`, `1 of 3 cut` or ""."""
        marks = [self.traffic_marks.get(task.id) for task in tasks if not task.past] if self.traffic_marks else []
        counts = Counter(mark.word for mark in marks if mark is not None)
        return ", ".join(
            word if count == len(marks) else f"{count} of {len(marks)} {word}" for word, count in counts.items()
        )

    @property
    def last_minute(self) -> range:
        """The complete seconds that the chart shows."""
        return range(int(self.now) - GRAPH_SECONDS, int(self.now))

    @property
    def has_connections(self) -> bool:
        return any(second in self.last_minute for second in self.connections)

    @property
    def has_warnings(self) -> bool:
        has_split = self.swarm is not None and bool(self.swarm.sides)
        return has_split or any(fault.warnings for fault in self.faults)

    @property
    def can_heal(self) -> bool:
        """Whether the key that heals has a fault to end. It leaves a paused task paused, and the pace as it is."""
        return any(not fault.task and fault.kind != FaultKind.PACE for fault in self.faults)

    @property
    def is_in_slow_motion(self) -> bool:
        """Whether the timers run slowly or are stopped."""
        return any(fault.kind == FaultKind.PACE for fault in self.faults)

    @property
    def are_timers_stopped(self) -> bool:
        return any(fault.stops_timers for fault in self.faults)

    @property
    def managers(self) -> tuple[NodeRow, ...]:
        return tuple(node for node in self.nodes if node.is_manager)

    @property
    def headline(self) -> Headline:
        return headline(self.problems)
