"""Defines the picture: the immutable state that the panes draw."""

from __future__ import annotations

import enum
from collections import Counter
from collections.abc import Iterable, Mapping

import attrs

from swarmtui.commands.framework.quorum import Quorum
from swarmtui.commands.query.headline import Headline, headline
from swarmtui.commands.query.service_health import worst_first
from swarmtui.console.model.capabilities import Capabilities
from swarmtui.console.model.lanes import Changes
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.observations import SwarmSeen, TaskUsage
from swarmtui.console.model.services import ServiceRow, TaskRow
from swarmtui.console.model.traffic_marks import TrafficMark
from swarmtui.explain.facts import Facts
from swarmtui.objects.records import Node
from swarmtui.objects.states import Availability


@attrs.frozen
class NodeRow:
    """One row of the node strip. `reached`: the voters it can vouch for. `votes`: who voted for it in its term.
    `cut_off`: link faults part it from the leader's
    side. `since`: since when it stands so where that is known (a death, a pause, a silence). `timer`: (left, total)."""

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
    timer: tuple[float, float] | None
    availability: Availability
    cut_off: bool
    since: float | None
    reason: str
    address: str
    pid: int
    tasks: tuple[TaskRow, ...]
    lane: Changes
    record: Node | None


@attrs.frozen
class FaultRow:
    """What is broken on purpose."""

    id: int
    kind: str
    glyph: str
    text: str
    since: float
    until: float | None
    nodes: tuple[str, ...]  # none for a fault between services
    stops_timers: bool = False
    held: int = 0  # connections between tasks
    warnings: tuple[str, ...] = ()  # traffic that it does not affect, with the remedy


@attrs.frozen
class Leadership:
    """Who leads. `claims`: others that say so too, as (name, term): the other side of a partition."""

    name: str = ""
    term: int = 0
    since: float | None = None
    claims: tuple[tuple[str, int], ...] = ()


class Connection(enum.Enum):
    """How the console stands with the cluster."""

    CONNECTING = "CONNECTING"
    LIVE = "LIVE"
    STALE = "STALE"  # no node answers: this is the last known state
    DOWN = "STOPPED"  # as above, and for a good reason: `swarmtui down` was run
    MISMATCH = "VERSION"  # the nodes speak another version of the protocol


@attrs.frozen
class Banner:
    """What came of the last fault, in parts. `settled`: no figure will change any more.
    `ink`: good | warn | bad."""

    parts: tuple[str, ...]
    settled: bool
    ink: str
    since: float
    why: tuple[str, ...] = ()  # sentences, the most important first

    @property
    def cause(self) -> str:
        """The first part has the form `cause → first step`, which is how recordings store it."""
        return self.parts[0].partition(" → ")[0]

    @property
    def steps(self) -> tuple[str, ...]:
        return tuple(filter(None, (self.parts[0].partition(" → ")[2], *self.parts[1:])))


@attrs.frozen
class Picture:
    now: float
    name: str
    connection: Connection
    connection_since: float | None
    connection_reason: str
    quorum: Quorum
    leadership: Leadership
    nodes: tuple[NodeRow, ...]
    voters: tuple[str, ...]
    reachable: frozenset[str]  # the voters that the leader reaches, itself included; with no leader all that answer
    has_records: bool  # some manager has told which services and tasks there are
    services: tuple[ServiceRow, ...]
    tasks: tuple[TaskRow, ...]
    faults: tuple[FaultRow, ...]
    traffic_marks: Mapping[str, TrafficMark]  # by task id
    host_answers: bool
    host_reason: str
    gone: str  # why this cluster will never answer again, "" while it may
    banner: Banner | None
    earlier: tuple[Banner, ...]  # before `banner`, the oldest first
    sides: tuple[frozenset[str], ...]  # of a partition, or else one with all nodes
    writes: Mapping[int, int]  # entries committed, by second
    outages: tuple[tuple[float, float | None], ...]  # when writes stopped, and when they went on
    leaders: tuple[tuple[str, int, float], ...]  # name, term and since when, the oldest first
    can: Capabilities
    facts: Facts  # what `e` explains from
    usage: Mapping[str, TaskUsage]  # by task id
    tasks_by_service: Mapping[str, tuple[TaskRow, ...]]
    swarm: SwarmSeen | None  # None unless this is a Docker swarm

    def node(self, name: str) -> NodeRow | None:
        return next((node for node in self.nodes if node.name == name), None)

    def task(self, task_id: str) -> TaskRow | None:
        return next((task for task in self.tasks if task.id == task_id), None)

    def service(self, name: str) -> ServiceRow | None:
        return next((service for service in self.services if service.name == name), None)

    def marks_of(self, tasks: Iterable[TaskRow]) -> str:
        """What network faults do to these tasks: `cut`, `+100ms`, `1 of 3 cut` or nothing."""
        current = [self.traffic_marks.get(task.id) for task in tasks if not task.past] if self.traffic_marks else []
        counts = Counter(mark.word for mark in current if mark is not None)
        return ", ".join(
            word if count == len(current) else f"{count} of {len(current)} {word}" for word, count in counts.items()
        )

    @property
    def has_warnings(self) -> bool:
        return any(fault.warnings for fault in self.faults)

    @property
    def managers(self) -> tuple[NodeRow, ...]:
        return tuple(node for node in self.nodes if node.is_manager)

    @property
    def headline(self) -> Headline:
        troubles = worst_first(service.trouble for service in self.services if service.trouble)
        return headline(self.quorum, troubles, (service.replicas for service in self.services))
