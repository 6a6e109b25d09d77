"""Defines the observations that a backend passes to the model.

`node` is always a node's name.
"""

from __future__ import annotations

import attrs

from swarmtui.docker_swarm.quorum import Manager
from swarmtui.objects.events import Event
from swarmtui.objects.manifest import NodeEntry
from swarmtui.wire.host_calls import HostReport
from swarmtui.wire.node_calls import LogLines, Mark, NodeReport, RecordsChanged
from swarmtui.wire.task_calls import OutputLines


@attrs.frozen
class NodeLinked:
    """A connection to this node is open; `report` is what it says of itself."""

    node: str
    report: NodeReport


@attrs.frozen
class NodesSeen:
    """Which nodes there are, and what each is by now: nodes join, leave, and are promoted and demoted."""

    nodes: tuple[NodeEntry, ...]


@attrs.frozen
class NodeLost:
    """The connection to this node ended or could not be made. `refused`: nothing listens at its address, which is
    evidence of death; anything else is silence."""

    node: str
    reason: str
    refused: bool = False


@attrs.frozen
class MarkSeen:
    node: str
    mark: Mark


@attrs.frozen
class EventSeen:
    event: Event


@attrs.frozen
class RecordsSeen:
    """Records as one node knows them."""

    node: str
    change: RecordsChanged


@attrs.frozen
class HostSeen:
    """What the host says; None: it does not answer, `reason` says why. `final`: it never will, as this cluster is gone."""

    report: HostReport | None
    reason: str = ""
    final: bool = False


@attrs.frozen
class LogSeen:
    """The answer to a question for a range of one node's log."""

    node: str
    lines: LogLines


@attrs.frozen
class OutputSeen:
    node: str
    lines: OutputLines


@attrs.frozen
class TaskUsage:
    task_id: str
    cpu_percent: float  # 100 is one processor
    memory_bytes: int


@attrs.frozen
class UsageSeen:
    """What all running tasks use now."""

    tasks: tuple[TaskUsage, ...]


@attrs.frozen
class NodePast:
    """`lane`: since when it was in which condition (by name) and term."""

    node: str
    lane: tuple[tuple[float, str, int], ...]
    heard_at: float | None
    link_since: float


@attrs.frozen
class RecordedBanner:
    """A `Banner` as recordings store it; it is shown `until` this time."""

    parts: tuple[str, ...]
    settled: bool
    ink: str
    since: float
    why: tuple[str, ...]
    recorded_at: float
    until: float


@attrs.frozen
class OpeningSeen:
    """Ends the opening of a recording with what the console remembered and no node reports. `paths` by task id."""

    nodes: tuple[NodePast, ...]
    paths: dict[str, str]
    banner: RecordedBanner | None


@attrs.frozen
class SwarmSeen:
    """The result of polling a Docker swarm. `managers` are as of `read_at`, the last poll that succeeded. If this one
    failed, `failure` says why, and `is_leaderless` is true if the engine itself responded."""

    managers: tuple[Manager, ...] = ()
    read_at: float | None = None
    failure: str = ""
    is_leaderless: bool = False


Observation = (
    NodeLinked
    | NodesSeen
    | NodeLost
    | MarkSeen
    | EventSeen
    | RecordsSeen
    | HostSeen
    | LogSeen
    | OutputSeen
    | UsageSeen
    | OpeningSeen
    | SwarmSeen
)
