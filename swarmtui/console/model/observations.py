"""Defines the observations that a backend passes to the model.

`node` is always a node's name.
"""

import attrs

from swarmtui.console.model.key_values import KeyUsed, ValueSeen
from swarmtui.console.model.locks import LocksSeen
from swarmtui.docker_swarm.quorum import SwarmManager
from swarmtui.docker_swarm.usage_gap import UsageGap
from swarmtui.health.managers.split import SwarmSide
from swarmtui.objects.edits import EditStep
from swarmtui.objects.events import Event
from swarmtui.objects.manifest import NodeEntry
from swarmtui.steps.step import StepBatch
from swarmtui.wire.host_calls import ConnectionCounts, HostReport
from swarmtui.wire.node_calls import LogLines, Mark, NodeReport, RecordsChanged
from swarmtui.wire.task_calls import OutputLines


@attrs.frozen
class NodeLinked:
    """A connection to the node was opened, and the node sent its status `report`."""

    node: str
    report: NodeReport


@attrs.frozen
class NodesSeen:
    """The current list of nodes, sent after a node joins, leaves or changes its role."""

    nodes: tuple[NodeEntry, ...]


@attrs.frozen
class NodeLost:
    """The connection to the node closed or could not be opened. Only a `refused` connection proves that it is dead."""

    node: str
    reason: str
    refused: bool = False


@attrs.frozen
class MarkSeen:
    """A node's periodic status update."""

    node: str
    mark: Mark


@attrs.frozen
class StepsSeen:
    """A manager's Raft steps. The timeline keeps them, and the model has no use for them."""

    batch: StepBatch


@attrs.frozen
class EventSeen:
    event: Event


@attrs.frozen
class RecordsSeen:
    """A change to the records, as streamed by one manager."""

    node: str
    change: RecordsChanged


@attrs.frozen
class HostSeen:
    """The host's report, or None with a `reason`. `final` means that the cluster is permanently gone."""

    report: HostReport | None
    reason: str = ""
    final: bool = False


@attrs.frozen
class ConnectionsSeen:
    """The host's counts of one second's connections to published ports."""

    counts: ConnectionCounts


@attrs.frozen
class LogSeen:
    """The response to a request for a range of one node's log."""

    node: str
    lines: LogLines


@attrs.frozen
class OutputSeen:
    node: str
    lines: OutputLines


@attrs.frozen
class TaskUsage:
    task_id: str
    cpu_percent: float  # 100 is one full core
    memory_bytes: int
    is_port_closed: bool = False  # only in recordings whose host does not report its tasks' ports


@attrs.frozen
class UsageSeen:
    """The current resource usage of all running tasks or, on a Docker swarm, of those that were measured."""

    tasks: tuple[TaskUsage, ...]


@attrs.frozen
class NodePast:
    """A node's history at the start of a recording. `lane` has a (time, condition name, term) per change."""

    node: str
    lane: tuple[tuple[float, str, int], ...]
    heard_at: float | None
    link_since: float


@attrs.frozen
class RecordedBanner:
    """A `Banner` as recordings store it. It expires at `until`."""

    parts: tuple[str, ...]
    settled: bool
    ink: str
    since: float
    why: tuple[str, ...]
    recorded_at: float
    until: float


@attrs.frozen
class OpeningSeen:
    """The history that the console had collected when recording began. It ends the recording's initial state.

    `paths` maps each task ID to the states that the task went through, one letter per state.
    """

    nodes: tuple[NodePast, ...]
    paths: dict[str, str]
    banner: RecordedBanner | None


@attrs.frozen
class SwarmSeen:
    """The result of polling a Docker swarm.

    `managers` come from the last successful poll, at `read_at`. After a failed poll, `failure` says why, and
    `is_leaderless` is true if the engine itself responded. `context` is the one in use, if several were named.
    `sides` are those of a swarm that has split. `usage_gaps` say why the tasks of some nodes are not measured.
    """

    managers: tuple[SwarmManager, ...] = ()
    read_at: float | None = None
    failure: str = ""
    is_leaderless: bool = False
    context: str = ""
    sides: tuple[SwarmSide, ...] = ()
    usage_gaps: tuple[UsageGap, ...] = ()


Observation = (
    NodeLinked
    | NodesSeen
    | NodeLost
    | MarkSeen
    | StepsSeen
    | EventSeen
    | RecordsSeen
    | HostSeen
    | ConnectionsSeen
    | LogSeen
    | OutputSeen
    | UsageSeen
    | EditStep
    | LocksSeen
    | KeyUsed
    | ValueSeen
    | OpeningSeen
    | SwarmSeen
)
