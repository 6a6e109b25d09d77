"""Defines the records in the replicated store, one class per table.

Every object has an id, the `version` that last wrote it and the `spec_version` that last wrote its spec (both are log
indexes: unique, rising, given by the store alone), and the two times of the entries that did so. Objects
are frozen: an update is a new object, so readers, watchers and snapshots share them without a copy.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, ClassVar, Protocol, TypeVar

import attrs
import msgspec

from swarmtui.objects.membership import member_id
from swarmtui.objects.specs import (
    JobMode,
    NodeSpec,
    PortConfig,
    Resources,
    ServiceMode,
    ServiceSpec,
    TaskSpec,
    replicas_of,
)
from swarmtui.objects.states import DataOwner, NodeRole, NodeState, TaskState, UpdateState


class Record(Protocol):
    """What every object has. `version`, `spec_version`, `created_at` and `updated_at` (seconds since the epoch, from the
    entry) are stamped when the log is applied; what a proposer puts there is ignored."""

    TABLE: ClassVar[str]

    @property
    def id(self) -> str: ...
    @property
    def version(self) -> int: ...
    @property
    def spec_version(self) -> int: ...
    @property
    def created_at(self) -> float: ...
    @property
    def updated_at(self) -> float: ...


R = TypeVar("R", bound=Record)


@attrs.frozen(kw_only=True)
class _Object:
    """The fields of a Record, for all but keys."""

    id: str
    version: int = 0
    spec_version: int = 0
    created_at: float = 0.0
    updated_at: float = 0.0


@attrs.frozen
class NodeDescription:
    """What a node says of itself when it registers."""

    hostname: str = ""
    os: str = ""
    architecture: str = ""
    resources: Resources = Resources()
    engine_version: str = ""
    limits_by: Mapping[str, str] = {}  # what enforces them for processes: "memory" -> "cgroup v2"
    engine_labels: Mapping[str, str] = {}  # only a node of a Docker swarm has any


@attrs.frozen
class NodeStatus:
    """What the managers believe of a node, and why (`message`)."""

    state: NodeState = NodeState.UNKNOWN
    message: str = ""
    address: str = ""  # where the node listens for its peers, "127.0.0.1:7101"


@attrs.frozen(kw_only=True)
class Node(_Object):
    """A node: what is wanted of it (`spec`), what it says of itself, what is believed of it."""

    TABLE: ClassVar[str] = "node"

    spec: NodeSpec
    description: NodeDescription = NodeDescription()
    status: NodeStatus = NodeStatus()
    role: NodeRole = NodeRole.WORKER  # observed; `spec.role` is what is wanted
    promotions: int = 0  # how often a worker became a manager here: each time it is a new member of the consensus

    @property
    def member_id(self) -> str:
        """Who it is, or would be, in the consensus."""
        return member_id(self.id, self.promotions)

    @property
    def name(self) -> str:
        """What people call it: the name of the spec, else its hostname, else its id."""
        return self.spec.name or self.description.hostname or self.id


@attrs.frozen
class UpdateStatus:
    """How far a rolling update has come. `tasks` is the digest of the tasks that it makes (`objects.updates`), `since` the version
    of the service when it began, and `slots` how many it found outdated then (0: not counted yet), as a share of which its failures count. `placed`:
    how many slots had a node then."""

    state: UpdateState
    started_at: float = 0.0
    completed_at: float = 0.0
    message: str = ""
    tasks: str = ""
    since: int = 0
    slots: int = 0
    placed: int | None = None


@attrs.frozen(kw_only=True)
class JobStatus:
    """What the leader keeps of a job (`objects.jobs`). Times are seconds since the epoch, 0 for none."""

    iteration: int = 0  # the number of the latest run
    ordered_by: int = 0  # the version of the spec that asked for it; 0: its schedule did
    started_at: float = 0.0
    ended_at: float = 0.0
    # in slots, how the last run that is over has ended
    total: int = 0
    completed: int = 0
    failed: int = 0
    error: str = ""
    # of the spec that was seen last, to tell whether a later one orders a run
    spec_version: int = 0
    work: str = ""
    force_update: int = 0
    # the next time of its schedule; when that was worked out, and from which schedule
    next_at: float = 0.0
    planned_at: float = 0.0
    planned_for: str = ""

    @property
    def is_running(self) -> bool:
        return self.iteration > 0 and not self.ended_at


@attrs.frozen
class Move:
    """One step of a rebalance: this task, of this slot, is to be replaced by one on that node."""

    slot: int
    task_id: str
    node_id: str


@attrs.frozen(kw_only=True)
class Service(_Object):
    """A service. `previous_spec` is what a rollback goes back to, `file_spec` what the cluster file said when it was last applied:
    what differs from that was changed by hand. `stopped`: by an order, and until another one no task is
    wanted, however many the spec says. `left_out`: stopped only because an `up` named other services. `revived`: by an order to start, tasks
    that had ended at this version count no more against its restart policy."""

    TABLE: ClassVar[str] = "service"

    spec: ServiceSpec
    previous_spec: ServiceSpec | None = None
    file_spec: ServiceSpec | None = None
    update_status: UpdateStatus | None = None
    stopped: bool = False
    moves: tuple[Move, ...] = ()  # of the rebalance that is under way
    job_status: JobStatus | None = None
    left_out: bool = False
    revived: int = 0
    # Restored or copied, and waiting for `up` to apply the file: its ports are still those of the original, which may be running.
    held: bool = False
    restarted: bool = False  # its tasks were last replaced by an order that keeps their version (`objects.updates`)
    image_id: str = ""  # the image that `spec` ran (`objects.image_pins`)
    previous_image_id: str = ""  # the same for `previous_spec`

    @property
    def name(self) -> str:
        return self.spec.name

    @property
    def mode(self) -> ServiceMode:
        return self.spec.mode

    @property
    def is_job(self) -> bool:
        return isinstance(self.spec.mode, JobMode)

    @property
    def schedule(self) -> str:
        """When it runs; "" unless it is a job that has times."""
        return self.mode.schedule if isinstance(self.mode, JobMode) else ""

    @property
    def wants_none(self) -> bool:
        """Nothing of it is to run: it is stopped, or scaled to nothing."""
        return self.stopped or replicas_of(self.mode) == 0


@attrs.frozen
class TaskStatus:
    """What was last observed of a task. Written by managers below ASSIGNED, by the node's agent up to the end."""

    state: TaskState = TaskState.NEW
    timestamp: float = 0.0  # seconds since the epoch, of the observer's clock
    message: str = ""
    error: str = ""  # why it stands where it stands; after a failure the last line of standard error as well
    pid: int = 0
    exit_code: int | None = None
    port: int = 0  # the task's own listening port, 0: none
    healthy_s: float = 0.0  # for how long it had been healthy when it ended
    ports: tuple[PortConfig, ...] = ()  # of a container: the port of this machine that leads to each of its own
    passed_monitor: bool = False  # it has been healthy for `Task.monitor_s`, whatever happened later
    image_id: str = ""  # of a container: the image that it is created from
    container_id: str = ""  # once its container has been started
    health: str = ""  # while it runs with a health check: Docker's "starting", "healthy" or "unhealthy"


NOT_STARTED = "could not be started"  # the message of a task that failed before its program ran
NODE_WAS_RESTARTED = "node was restarted"
"""The `error` by which an agent says of a task that it did not end by itself: the node died under it, and came back before
the leader noticed. The task counts as lost with its node."""


@attrs.frozen(kw_only=True)
class Task(_Object):
    """One attempt to run one slot. Never moved and never restarted: a replacement is a new task in the same slot."""

    TABLE: ClassVar[str] = "task"

    service_id: str
    service_name: str
    slot: int = 0  # 1.. for replicated services, 0 for global ones (the node is the slot)
    node_id: str = ""
    spec: TaskSpec = TaskSpec()
    service_spec_version: int = 0  # of the service's spec that `spec` was copied from
    ports: tuple[PortConfig, ...] = ()
    port_hint: int = 0  # the port of the slot's last task, taken again if it is free
    node_hint: str = ""  # the node that a rebalance chose for it, taken if it still fits there
    failures: int = 0  # so many in a row ended before it in the slot, none of them healthy for long
    restarts: int = 0  # so many ended by themselves in the slot since the service was started or changed
    by_update: bool = False  # it replaces an outdated task, or such a replacement that was lost with its node
    monitor_s: float = 0.0  # created during an update: how long it must stay healthy; 0: not monitored
    image_id: str = ""  # the image to use if the engine still has it (`objects.image_pins`)
    job_iteration: int = 0  # the run of its job that it belongs to; 0 where the service is no job
    status: TaskStatus = TaskStatus()
    desired_state: TaskState = TaskState.RUNNING
    data_owner: DataOwner = DataOwner.ANYONE

    @property
    def name(self) -> str:
        """`web.2`, or `agent.<node id>` for a global service: for where the nodes' names are not known."""
        return self.name_on("")

    def name_on(self, node_name: str) -> str:
        """`web.2`, or `agent.n3` for a global service, whose slots are its nodes; by the node's id where the name is ""."""
        return f"{self.service_name}.{self.slot or node_name or self.node_id}"


@attrs.frozen(kw_only=True)
class Secret(_Object):
    """Bytes that only tasks may see. `data` is encrypted (`storage.secrets_key`), and `fingerprint` tells whether another value is
    the same; it is "" where the key is known to be lost. Of the records of one name the highest `generation` is the current one."""

    TABLE: ClassVar[str] = "secret"
    name: str
    labels: Mapping[str, str] = {}
    data: bytes = attrs.field(default=b"", repr=False)
    generation: int = 1
    fingerprint: str = ""


@attrs.frozen(kw_only=True)
class Config(_Object):
    """Bytes for tasks that are no secret. `generation` as of a secret."""

    TABLE: ClassVar[str] = "config"
    name: str
    labels: Mapping[str, str] = {}
    data: bytes = b""
    generation: int = 1


@attrs.frozen(kw_only=True)
class Cluster(_Object):
    """The one object of settings that all managers obey; its id is the cluster's id. Durations in seconds."""

    TABLE: ClassVar[str] = "cluster"

    name: str
    profile: str = "fast"
    task_history_limit: int = 5  # tasks kept a slot, the living one included; negative keeps all
    agent_heartbeat_s: float = 1.0
    node_timeout_s: float = 3.0
    restart_delay_s: float = 1.0  # where a service sets none
    restart_delay_max_s: float = 0.0  # to which it grows while tasks of a slot end again and again; 0: it does not
    restart_delay_after_death_s: float = 0.0  # for a task lost with its node
    death_is_down: bool = True  # a refused dial after a broken session is Down at once
    shutting_down: bool = False  # `down` was ordered: tasks that end now have not failed


class KeyValue(msgspec.Struct, frozen=True, gc=False, array_like=True, forbid_unknown_fields=True):
    """A key of applications; the id is the key. `lease`: whose end removes it, "" if nothing does.

    There may be a million in memory and a thousand in one answer, so they are rows: in snapshots and answers these very
    objects are packed and unpacked, many at once. They hold plain values only, so the garbage collector need not know them,
    and with them none of the dictionaries that a million lie in: looking through those would stop everything for a tenth of a
    second."""

    TABLE: ClassVar[str] = "kv"

    id: str
    version: int
    created_at: float
    updated_at: float
    value: bytes
    lease: str = ""

    @property
    def key(self) -> str:
        """As applications call it."""
        return self.id

    @property
    def spec_version(self) -> int:
        """A key is nothing but its spec."""
        return self.version


@attrs.frozen(kw_only=True)
class Lease(_Object):
    """The life of a client that holds keys: they vanish when it is removed. Its holder renews it by an update; the leader
    removes, by the version it saw, what was not renewed for `ttl_s`. `holder` is for people."""

    TABLE: ClassVar[str] = "lease"
    holder: str = ""
    ttl_s: float = 10.0

    @property
    def name(self) -> str:
        return self.holder or self.id


AnyRecord = Node | Service | Task | Secret | Config | Cluster | KeyValue | Lease

TABLES: dict[str, type[Record]] = {
    cls.TABLE: cls for cls in (Node, Service, Task, Secret, Config, Cluster, KeyValue, Lease)
}
"""Every table of the store by name: the one list of what a cluster is made of."""


def fields_of(cls: type[Record]) -> tuple[str, ...]:
    """The names of what its objects are made of."""
    if issubclass(cls, KeyValue):
        return cls.__struct_fields__
    return tuple([field.name for field in attrs.fields(cls)])  # type: ignore[arg-type]


def stamped(record: R, *, version: int, spec_version: int, created_at: float, updated_at: float) -> R:
    """The same object with what only the store gives."""
    stamps: dict[str, Any] = {"version": version, "created_at": created_at, "updated_at": updated_at}
    if isinstance(record, KeyValue):
        return msgspec.structs.replace(record, **stamps)
    return attrs.evolve(record, spec_version=spec_version, **stamps)  # type: ignore[misc]
