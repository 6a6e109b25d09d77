"""Request and response types for the host, the parent process of a cluster's nodes."""

from __future__ import annotations

import enum
from collections.abc import Mapping
from typing import ClassVar, Literal

import attrs

from swarmtui.objects.manifest import NodeEntry
from swarmtui.objects.traffic import End, TrafficRule
from swarmtui.wire.node_calls import LinkFault, RecordsChanged

CONNECTION_DRAIN_S = 2.0  # the longest that a node waits for the answer to DrainTask

PowerAction = Literal["kill", "stop", "start", "restart", "pause", "resume"]


@attrs.frozen
class GetHost:
    """The machine's side of the cluster. Answered by HostReport."""


class Power(enum.StrEnum):
    """What the host knows of a node's process."""

    RUNNING = "running"
    PAUSED = "paused"
    KILLED = "killed"
    STOPPED = "stopped"  # in order, by us
    EXITED = "exited"  # by itself, see `text`
    REFUSED = "refused"  # its directory is gone or damaged: see `text`


@attrs.frozen
class NodePower:
    """The power of one node. `pid` is 0 while it has no process; `since` in seconds since the epoch."""

    node_id: str
    name: str
    role: str
    address: str
    pid: int
    power: Power
    text: str = ""
    since: float = 0.0


@attrs.frozen
class Bypass:
    """A direct connection between two tasks, which a fault between them does not affect. `caller` and `target` are task
    names; `published_port` is a port that swarmtui forwards to the same `port`, or 0."""

    caller: str
    target: str
    port: int
    published_port: int = 0

    @property
    def remedy(self) -> str:
        if self.published_port:
            return f"connect to its published port {self.published_port}"
        return f'publish it as "PORT:{self.port}" with another PORT, and connect to that'

    @property
    def text(self) -> str:
        return (
            f"{self.caller} connects to {self.target} directly on port {self.port}, "
            f"which this fault does not affect; {self.remedy}"
        )


@attrs.frozen
class FaultReport:
    """One fault that is in force, as shown and undone. `id` rises. `kind`: kill, pause, stop, partition, cut, link, pace."""

    id: int
    kind: str
    text: str
    since: float
    until: float | None
    nodes: tuple[str, ...]
    pace: float | None = None  # of slow motion
    order: str = ""  # the same for all faults that one command caused
    traffic: TrafficRule | None = None  # what a network fault does to tasks; `nodes` is empty if it names services
    held: int = 0  # connections between tasks that this cut holds now
    bypasses: tuple[Bypass, ...] = ()  # seen since it began; short connections can go unnoticed
    gaps: tuple[str, ...] = ()  # other traffic that it does not affect, one sentence each
    stops_timers: bool = False

    @property
    def warnings(self) -> tuple[str, ...]:
        """What this fault misses, and the remedy."""
        return (*(bypass.text for bypass in self.bypasses), *self.gaps)


@attrs.frozen
class PublishedPort:
    """A port that a service publishes here. `tasks` may answer there; `trouble` is why nobody listens, "" while somebody
    does, or is about to."""

    port: int
    service: str
    tasks: int = 0
    listening: bool = False
    trouble: str = ""


@attrs.frozen
class HostReport:
    """Answer to GetHost: what is powered here, and what was broken here on purpose."""

    name: str
    cluster_id: str
    pid: int
    nodes: tuple[NodePower, ...]
    faults: tuple[FaultReport, ...]
    links: Mapping[str, tuple[LinkFault, ...]]  # by the id of the node that enforces them
    published: tuple[PublishedPort, ...]
    directory: str
    version: str = ""  # of the program that runs here; "": older than this field
    started_at: float = 0.0  # the last start of the cluster, in seconds since the epoch; 0: older than this field


@attrs.frozen
class PowerNode:
    """kill | stop | start | restart | pause | resume one node, by name. `for_s`: heal by itself after this many seconds.
    Idempotent: asking for what already is answers Done."""

    node: str
    action: str
    for_s: float | None = None
    order: str = ""  # the same for all nodes of one command


@attrs.frozen
class MakeNode:
    """Make this node on this machine and start it; its record exists already. Without an address it gets a free port.
    Answered by Done with the address as its text."""

    entry: NodeEntry


@attrs.frozen
class ForgetNode:
    """End this node's process and delete its directory: its record is gone and it can never come back."""

    node: str


@attrs.frozen
class MoveNode:
    """Let this node, which must not run, listen at this address from its next start on ("": on a free port)."""

    node: str
    address: str


@attrs.frozen
class CutLinks:
    """`partition`: groups of node names between which nothing passes. The host turns it into link faults."""

    groups: tuple[tuple[str, ...], ...]
    for_s: float | None = None


@attrs.frozen
class SetLink:
    """One link, both directions unless `one_way`. `cut`, or a delay, jitter and loss."""

    source: str
    target: str
    one_way: bool = False
    cut: bool = False
    delay_ms: float = 0.0
    jitter_ms: float = 0.0
    loss: float = 0.0
    for_s: float | None = None


@attrs.frozen
class SetTraffic:
    """`partition`, `cut` or `link` between services and slots. Nodes are not told of it."""

    WORD: ClassVar[str] = "faults between services"

    rule: TrafficRule
    for_s: float | None = None


@attrs.frozen
class SetPace:
    """Slow motion by this factor (None: as it is), and then so many `steps` slower. With a `holder` it lasts while HoldPace
    keeps coming. `stop` then makes the timers stand still."""

    factor: float | None = None
    steps: int = 0
    for_s: float | None = None
    holder: str = ""
    stop: bool = False


@attrs.frozen
class HoldPace:
    """A sign of whoever holds slow motion. Refused once that has ended, or was set by somebody else."""

    holder: str


@attrs.frozen
class Heal:
    """End every fault (of these nodes, services and slots, if any are named): links, pauses, kills."""

    nodes: tuple[str, ...] = ()
    services: tuple[End, ...] = ()


@attrs.frozen
class Undo:
    """End the last fault."""


@attrs.frozen
class DrainTask:
    """Forward no new connections to this task of the calling node, which is about to stop it. Answered by Done when its open
    connections have closed."""

    task_id: str


@attrs.frozen
class ShutDown:
    """`down`: stop everything, then the host itself."""


@attrs.frozen
class ReadJournal:
    """Stream of JournalPiece: the journal of the node of this name, or ("") the host's own."""

    node: str = ""
    events_only: bool = False


@attrs.frozen
class JournalPiece:
    """Whole lines, as `objects.timed_lines` reads them."""

    lines: bytes


RECORDS_NOT_KEPT = RecordsChanged(-1, True, ())
"""In the host's journal in the place of records, while there are too many."""
