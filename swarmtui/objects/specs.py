"""Defines the specs (desired state) of services, tasks and nodes, using the Engine API's names.

Durations are integers of nanoseconds, CPUs of 1e-9 CPU and memory of bytes, exactly as in the Engine API, so that
`inspect` and the later Docker API are a renaming and never a conversion.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, ClassVar

import attrs

from swarmtui.objects.networks import NetworkAttachment
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.states import (
    Availability,
    DependencyCondition,
    FailureAction,
    MountType,
    NodeRole,
    PublishMode,
    RestartCondition,
    Runtime,
    UpdateOrder,
)

NAME_LENGTH_MAX = 63  # characters; a service's name must fit a DNS label (swarmkit controlapi)
SERVICE_NAME = re.compile(r"(?!-)[_.-]*[A-Za-z0-9][A-Za-z0-9_.-]*")  # as in Compose, but nothing like an option or `..`
ALIASES_LABEL = "swarmtui.aliases"  # a container's other names on its network
HOSTNAME_LABEL = "swarmtui.hostname"
PORT_MAX = 65_535
ANY_PORT = (1, PORT_MAX)
EPHEMERAL_PORTS = (30_000, PORT_MAX)  # starts as in Docker Swarm, below the ports of outgoing connections
REPLICAS_MAX = 10_000  # of one service

ADDED = {"added": True}
"""Marks the fields that the first release did not have: at their default they are no part of a digest (`fields_for_digest`)."""


@attrs.frozen
class HealthConfig:
    """How it is found out whether a task does its work. The first word of `test` says how: Docker's CMD, CMD-SHELL and NONE, and
    for what needs no program HTTP (path or address), TCP (port) and OUTPUT (text of a line). 0 is the default
    (`objects.health`), as in the Engine API."""

    test: tuple[str, ...] = ()
    interval_ns: int = 0
    timeout_ns: int = 0
    retries: int = 0
    start_period_ns: int = 0
    start_interval_ns: int = 0


@attrs.frozen
class Mount:
    """What a container finds at `target`: for a bind `source` is a path of this machine, for a volume its name ("": an anonymous
    one). `external`: the volume is not this cluster's, and its name is taken as it is. `must_exist`: it is never created."""

    type: MountType
    source: str
    target: str
    read_only: bool = False
    external: bool = False
    must_exist: bool = attrs.field(default=False, metadata=ADDED)
    driver: str = attrs.field(default="", metadata=ADDED)
    driver_opts: Mapping[str, str] = attrs.field(default={}, metadata=ADDED)
    flags: tuple[str, ...] = attrs.field(default=(), metadata=ADDED)  # `z` for a bind, `size=1m` for a tmpfs
    create_source: bool = attrs.field(default=True, metadata=ADDED)  # if the source of a bind is missing
    engine_options: Mapping[str, Any] = attrs.field(default={}, metadata=ADDED)  # see `objects.engine_options`


@attrs.frozen
class FileReference:
    """A secret or config that a task is given as the file `target` (`objects.secret_references`). `id` is that of the record
    with its value, "" until the name was looked up. `key` is what a project's file calls it, where that is not its name.
    None is the default."""

    name: str
    target: str = ""
    id: str = ""
    uid: int | None = None
    gid: int | None = None
    mode: int | None = None
    key: str = ""


@attrs.frozen
class Hook:
    """A command that runs inside a container after it starts or before it stops."""

    command: tuple[str, ...]
    user: str = ""
    privileged: bool = False
    dir: str = ""
    env: tuple[str, ...] = ()


@attrs.frozen
class ContainerSpec:
    """The program of a task. Of a process `image` is only a version label (program and digest of the spec) and `args` the whole
    argument vector. Of a container `command` stands for the image's entrypoint and `args` for its command; () is the image's."""

    image: str = ""
    args: tuple[str, ...] = ()
    env: tuple[str, ...] = ()  # "KEY=value", later wins
    dir: str = ""  # working directory; "" is the directory of the cluster file
    labels: Mapping[str, str] = {}
    stop_signal: str = "SIGTERM"
    stop_grace_period_ns: int = 10 * SECOND_NS
    healthcheck: HealthConfig | None = attrs.field(default=None, metadata=ADDED)
    command: tuple[str, ...] = attrs.field(default=(), metadata=ADDED)
    user: str = attrs.field(default="", metadata=ADDED)
    mounts: tuple[Mount, ...] = attrs.field(default=(), metadata=ADDED)
    tty: bool = attrs.field(default=False, metadata=ADDED)  # its standard streams are a terminal
    open_stdin: bool = attrs.field(default=False, metadata=ADDED)  # who attaches to it may write to it
    secrets: tuple[FileReference, ...] = attrs.field(default=(), metadata=ADDED)
    configs: tuple[FileReference, ...] = attrs.field(default=(), metadata=ADDED)
    engine_options: Mapping[str, Any] = attrs.field(default={}, metadata=ADDED)  # see `objects.engine_options`
    platform: str = attrs.field(default="", metadata=ADDED)
    pull_policy: str = attrs.field(default="", metadata=ADDED)  # as in Compose; "" is `missing`
    post_start: tuple[Hook, ...] = attrs.field(default=(), metadata=ADDED)
    pre_stop: tuple[Hook, ...] = attrs.field(default=(), metadata=ADDED)
    network_mode: str = attrs.field(default="", metadata=ADDED)  # as in Compose; it excludes `networks`
    networks: tuple[NetworkAttachment, ...] = attrs.field(default=(), metadata=ADDED)  # () is the default network
    links: tuple[str, ...] = attrs.field(default=(), metadata=ADDED)  # "NAME:ALIAS"

    @property
    def attachments(self) -> tuple[NetworkAttachment, ...]:
        return () if self.network_mode else self.networks or (NetworkAttachment(),)


@attrs.frozen
class Resources:
    """Amounts; 0 is none, or no limit."""

    nano_cpus: int = 0
    memory_bytes: int = 0
    pids: int = attrs.field(default=0, metadata=ADDED)  # processes and threads; only as a limit


@attrs.frozen
class ResourceRequirements:
    """`reservations` are set aside on the node of a task; `limits` hold for all its processes together."""

    limits: Resources = Resources()
    reservations: Resources = Resources()


@attrs.frozen
class RestartPolicy:
    """When a task that ended by itself is replaced. `delay_ns` None: the cluster profile's default.
    `max_attempts` 0 is without limit, `window_ns` 0 counts all attempts ever."""

    condition: RestartCondition = RestartCondition.ANY
    delay_ns: int | None = None
    max_attempts: int = 0
    window_ns: int = 0


@attrs.frozen
class Placement:
    """Where a task may run. `constraints` are texts such as `node.labels.zone != c`, all of which must hold; each of
    `preferences` is a label descriptor to spread over, such as `node.labels.zone`; `max_replicas` (a node) 0 is no limit."""

    constraints: tuple[str, ...] = ()
    preferences: tuple[str, ...] = ()
    max_replicas: int = 0


@attrs.frozen
class TaskSpec:
    """The part of a service's spec whose change makes its tasks out of date."""

    container_spec: ContainerSpec = ContainerSpec()
    resources: ResourceRequirements = ResourceRequirements()
    restart_policy: RestartPolicy = RestartPolicy()
    placement: Placement = Placement()
    force_update: int = 0
    runtime: Runtime = attrs.field(default=Runtime.PROCESS, metadata=ADDED)

    @property
    def is_container(self) -> bool:
        return self.runtime is Runtime.CONTAINER


@attrs.frozen
class ReplicatedMode:
    """So many tasks, on whatever nodes."""

    WORD: ClassVar[str] = "replicated"
    replicas: int = 1


@attrs.frozen
class GlobalMode:
    """One task on every node that fits."""

    WORD: ClassVar[str] = "global"


@attrs.frozen(kw_only=True)
class JobMode:
    """Tasks that run to their end (`objects.jobs`): once, or at the times of `schedule` in `timezone` ("": this machine's)."""

    schedule: str = ""
    timezone: str = ""


@attrs.frozen
class ReplicatedJobMode(JobMode):
    """So many tasks are to end well, `max_concurrent` at a time (0: all)."""

    WORD: ClassVar[str] = "replicated-job"
    replicas: int = 1
    max_concurrent: int = 0

    @property
    def at_once(self) -> int:
        return min(self.max_concurrent or self.replicas, self.replicas)


@attrs.frozen
class GlobalJobMode(JobMode):
    """One task is to end well on every node that fits."""

    WORD: ClassVar[str] = "global-job"


ServiceMode = ReplicatedMode | GlobalMode | ReplicatedJobMode | GlobalJobMode


def replicas_of(mode: ServiceMode) -> int | None:
    """None: as many as there are nodes that fit."""
    return mode.replicas if isinstance(mode, ReplicatedMode | ReplicatedJobMode) else None


@attrs.frozen
class UpdateConfig:
    """How new tasks replace old ones. Docker's defaults."""

    parallelism: int = 1
    delay_ns: int = 0
    failure_action: FailureAction = FailureAction.PAUSE
    monitor_ns: int = 5 * SECOND_NS
    max_failure_ratio: float = 0.0
    order: UpdateOrder = UpdateOrder.STOP_FIRST


@attrs.frozen
class PortConfig:
    """A published port. The host listens on `published_port` of 127.0.0.1 and forwards to every running task.
    `target_port` 0 is `auto`: each task listens on a free port of its own, `{{.Task.Port}}` and `$PORT`.
    `publish_mode` says of a container's port who listens there: the host as above, or (HOST) the engine, at `address`.
    `published_range` is the first and last port that `up` may choose in place of `published_port`; () if it is fixed."""

    published_port: int
    target_port: int = 0
    protocol: str = "tcp"
    publish_mode: PublishMode = attrs.field(default=PublishMode.UNSET, metadata=ADDED)
    address: str = attrs.field(default="", metadata=ADDED)
    published_range: tuple[int, ...] = attrs.field(default=(), metadata=ADDED)

    @property
    def binding(self) -> tuple[int, str, str]:
        """What no two ports of a service can have in common."""
        return self.published_port, self.protocol, self.address


@attrs.frozen
class EndpointSpec:
    """The ports that a service publishes."""

    ports: tuple[PortConfig, ...] = ()


@attrs.frozen
class Dependency:
    """What must be true of another service before a task is started. Not `required`: it may fail, or be missing. `restart`:
    who replaces that service's tasks by an order has the dependent ones replaced too."""

    service: str
    condition: DependencyCondition = DependencyCondition.STARTED
    required: bool = True
    restart: bool = False


@attrs.frozen
class ServiceSpec:
    """What a user asks for: the tasks, how many, how they are replaced, how they are reached, and what they wait for."""

    name: str
    labels: Mapping[str, str] = {}
    task_template: TaskSpec = TaskSpec()
    mode: ServiceMode = ReplicatedMode()
    update_config: UpdateConfig = UpdateConfig()
    rollback_config: UpdateConfig = UpdateConfig()
    endpoint_spec: EndpointSpec = EndpointSpec()
    depends_on: tuple[Dependency, ...] = attrs.field(default=(), metadata=ADDED)


@attrs.frozen
class NodeSpec:
    """What an operator wants of a node."""

    name: str = ""
    labels: Mapping[str, str] = {}
    role: NodeRole = NodeRole.WORKER
    availability: Availability = Availability.ACTIVE
    drain_order: UpdateOrder = UpdateOrder.STOP_FIRST


def with_availability(
    spec: NodeSpec, availability: Availability, order: UpdateOrder = UpdateOrder.STOP_FIRST
) -> NodeSpec:
    """The order holds for one drain: the next one does not inherit it."""
    return attrs.evolve(spec, availability=availability, drain_order=order)


def fields_for_digest(spec: ServiceSpec | TaskSpec) -> dict[str, Any]:
    """All that it says, as dicts: the same for the same spec in every release."""
    return attrs.asdict(spec, filter=lambda field, value: "added" not in field.metadata or value != field.default)


def with_tasks_anew(spec: ServiceSpec) -> ServiceSpec:
    """The spec as an order to restart leaves it: all tasks of the service are out of date."""
    template = attrs.evolve(spec.task_template, force_update=spec.task_template.force_update + 1)
    return attrs.evolve(spec, task_template=template)
