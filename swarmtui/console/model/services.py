"""Builds service and task rows, including why a service is below its desired count.

A task on a node known to be dead or paused does not count as running, even though the store still says so.
`health.troubles` decides whether a service is in trouble; this module describes the other states.
"""

import enum
import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping

import attrs

from swarmtui.console.model.slot_failures import SlotFailure
from swarmtui.health.ports.listening import (
    UNKNOWN_LISTENERS,
    ListenersByTask,
    address_to_call,
    chosen_listeners,
    is_slot_port_closed,
)
from swarmtui.health.problems import Replicas
from swarmtui.health.troubles import Trouble
from swarmtui.health.update_progress import Generation, UpdateProgress
from swarmtui.objects.addresses import LOOPBACK, first_address, published_address, slot_port, slot_ports
from swarmtui.objects.causes import brief_error, why_no_node_fits
from swarmtui.objects.constraints import NODE_LABELS, ZONE_LABEL
from swarmtui.objects.dependencies import waits_for_volume
from swarmtui.objects.faults.traffic import TaskPlace
from swarmtui.objects.health import is_paused, is_unhealthy
from swarmtui.objects.records import Service, Task
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import Placement, ServiceSpec
from swarmtui.objects.stacks import prefix_of, stack_of
from swarmtui.objects.states import TaskState
from swarmtui.objects.versions import Version, version_label, version_of

HISTORY_SHOWN_MAX = 3  # past attempts shown per slot


class Override(enum.Enum):
    """The state to show instead of a task's recorded state, because of a fault or its node's condition."""

    NONE = enum.auto()
    LOST = enum.auto()  # the node is dead
    STOPPED = enum.auto()  # the node was stopped with the whole cluster, by `swarmtui down`
    PAUSED = enum.auto()  # the task is paused, alone or with its node
    UNKNOWN = enum.auto()  # the task should stop, but its node is unreachable, so it may still run


class ServiceState(enum.Enum):
    RUNNING = enum.auto()
    STARTING = enum.auto()
    STOPPING = enum.auto()
    UPDATING = enum.auto()
    RESTARTING = enum.auto()  # a task exited and its replacement has not started yet
    PAUSED = enum.auto()  # the user has paused one of its tasks
    STOPPED = enum.auto()  # by `swarmtui stop` or `swarmtui down`
    COMPLETE = enum.auto()  # all tasks have completed
    SCHEDULED = enum.auto()  # a job that waits for its next scheduled run
    EMPTY = enum.auto()  # no tasks are desired
    IN_TROUBLE = enum.auto()  # the row's `trouble` has the details


@attrs.frozen
class ServiceRow:
    """One service as the panes show it. `ink` is the number of the colour used for its name."""

    id: str
    name: str
    ink: int
    mode: str
    running: int
    wanted: int
    state: ServiceState
    text: str
    image: str
    ports: str
    completed: int = 0  # tasks that have completed and will not run again
    restarts: int = 0  # across all slots, since the service was started or updated
    created_at: float = 0.0
    version: str = ""
    exact_version: Version | None = None  # for comparisons
    version_before: str = ""  # the version that a rollback restores
    instead_of_rollback: str = ""  # on a Docker swarm: the next step, if a rollback would not end its paused update
    address: str = ""  # the address of the first published port, or else of a Procfile's `PORT`
    is_job: bool = False
    is_held: bool = False  # it stays stopped until `up` has applied the project's file
    is_left_out: bool = False  # an `up` has stopped it, or has not selected it
    trouble: Trouble | None = None  # the most serious problem
    stack: str = ""
    is_port_assigned: bool = False  # whether `ports` are only a Procfile's `PORT`, which the program may not use
    reads_input: bool = False
    uses_zones: bool = False  # whether it is spread by the nodes' zones, or constrained to some
    update: UpdateProgress | None = None
    advice: str = ""  # on a Docker swarm: the next step after the exit that has caused its trouble
    step: str = ""  # the position of the `pre_start` step that is running

    @property
    def short_name(self) -> str:
        return self.name.removeprefix(prefix_of(self.stack))

    @property
    def state_text(self) -> str:
        """The text for a list of services. "What happened" has the cause of a failed update."""
        if self.update is not None and self.text == self.update.text:
            return self.update.summary
        return self.text

    @property
    def replicas(self) -> Replicas:
        return Replicas(
            self.name, self.running, self.wanted, self.completed, self.is_job, self.is_held, self.is_left_out
        )

    @property
    def is_failing(self) -> bool:
        """Whether the service has a trouble other than a pause, which is a fault that the user has injected."""
        return self.trouble is not None and self.state is not ServiceState.PAUSED

    @property
    def is_below_desired(self) -> bool:
        return self.running < self.wanted and self.replicas.lacks_tasks


@attrs.frozen
class TaskRow:
    """One task as the panes show it. `past` means that it has exited or is no longer desired.

    `since` is when it entered the displayed state, or 0 if unknown. `path` has a letter for each state it was seen in.
    """

    id: str
    name: str
    service: str
    ink: int
    node: str
    state: TaskState
    desired: TaskState
    since: float
    pid: int
    port: int
    error: str
    message: str  # the agent's progress message, until the task runs
    past: bool
    override: Override
    path: str
    waits: str = ""  # what it is waiting for: a dependency or its health check
    waits_for_volume: bool = False
    restarts: int = 0
    version: str = ""
    exact_version: Version | None = None  # for comparisons
    exit_code: int | None = None
    brief_error: str = ""
    is_paused_alone: bool = False  # paused by a command that named the task or its service, and not its node
    started_at: float = 0.0  # 0 once it has ended, because its record then keeps only the time of the end
    slot: int = 0  # 0 for a task of a global service
    is_unhealthy: bool = False
    generation: Generation = Generation.NONE
    why_no_node: str = ""  # why each node was refused, quoting its placement constraints
    failure: SlotFailure | None = None  # set if it is the latest attempt of a slot that is failing
    chosen_address: str = ""  # where it listens instead of the `PORT` of its Procfile line
    listens_nowhere: bool = False  # whether it is a Procfile's line that is known to have no port

    @property
    def is_global(self) -> bool:
        return not self.slot

    @property
    def place(self) -> TaskPlace:
        return TaskPlace(self.node, self.service, str(self.slot or self.node))

    @property
    def awaits_leader(self) -> bool:
        """Whether it has ended, and no leader has decided about a replacement yet."""
        return self.state.is_terminal and self.desired <= TaskState.RUNNING

    @property
    def is_unproven(self) -> bool:
        """Whether earlier attempts have failed, and only a report from its node can show that this one works."""
        return self.failure is not None and self.failure.until == math.inf

    def is_failing(self, now: float) -> bool:
        return self.failure is not None and now < self.failure.until

    @property
    def address(self) -> str:
        if not (self.port and self.is_running):
            return ""
        return self.chosen_address or f"{LOOPBACK}:{self.port}"

    @property
    def state_reason(self) -> str:
        return self.error or self.waits or self.message

    @property
    def brief_reason(self) -> str:
        return self.brief_error or self.state_reason

    @property
    def is_lost(self) -> bool:
        """Whether the task is recorded as alive although its node is known to be dead."""
        return self.override is Override.LOST

    @property
    def is_unknown(self) -> bool:
        """Whether the task should stop but may still be running on an unreachable node."""
        return self.override is Override.UNKNOWN

    @property
    def is_running(self) -> bool:
        return self.state is TaskState.RUNNING and not self.past and self.override is Override.NONE

    @property
    def is_alive(self) -> bool:
        """Whether it is a current task with a process, even if that is not healthy yet."""
        return self.state in (TaskState.STARTING, TaskState.RUNNING) and not self.past and not self.is_lost

    @property
    def is_waiting(self) -> bool:
        """Whether it waits for the scheduler to assign it to a node."""
        return self.state <= TaskState.PENDING and not self.past

    @property
    def is_stopping(self) -> bool:
        """Whether it is no longer desired, but has not ended yet on a node that may be alive."""
        is_gone = self.override in (Override.LOST, Override.STOPPED)
        return self.past and not is_gone and TaskState.ASSIGNED <= self.state <= TaskState.RUNNING


def state_letter(state: TaskState) -> str:
    return _PATH_LETTERS[state]


def describe_path(path: str) -> str:
    """Name the first state that each letter stands for."""
    names = {letter: state.name.lower() for state, letter in reversed(_PATH_LETTERS.items())}
    return ", ".join(names[letter] for letter in path)


_PATH_LETTERS: dict[TaskState, str] = {
    TaskState.NEW: "N",
    TaskState.PENDING: "N",
    TaskState.ASSIGNED: "A",
    TaskState.ACCEPTED: "A",
    TaskState.PREPARING: "P",
    TaskState.READY: "P",
    TaskState.STARTING: "S",
    TaskState.RUNNING: "R",
    TaskState.COMPLETE: "C",
    TaskState.SHUTDOWN: "X",
    TaskState.FAILED: "F",
    TaskState.REJECTED: "F",
    TaskState.REMOVE: "X",
    TaskState.ORPHANED: "?",
}


@attrs.frozen
class Outages:
    """The nodes that are out of service, by name. `died` has each dead node's time of death.

    `unreachable` nodes are down according to the managers but not known to be dead. `is_down` means that the whole
    cluster was stopped.
    """

    died: Mapping[str, float]
    paused: Collection[str] = ()
    unreachable: Collection[str] = ()
    is_down: bool = False

    def state_override(self, task: Task, node: str) -> Override:
        if not TaskState.ASSIGNED <= task.status.state <= TaskState.RUNNING:
            return Override.NONE  # the task has not reached its node yet, or has exited
        if node in self.died:
            return Override.STOPPED if self.is_down else Override.LOST
        if _is_past(task):
            return Override.UNKNOWN if node in self.unreachable else Override.NONE
        return Override.PAUSED if node in self.paused or is_paused(task) else Override.NONE


def task_rows(
    tasks: Iterable[Task],
    inks: Mapping[str, int],
    node_names: Mapping[str, str],
    outages: Outages,
    paths: Mapping[str, str],
    waits: Mapping[str, str] = frozendict(),
    generations: Mapping[str, Generation] = frozendict(),
    failures: Mapping[str, SlotFailure] = frozendict(),
    listeners: ListenersByTask = UNKNOWN_LISTENERS,
) -> tuple[TaskRow, ...]:
    """Return rows for all current tasks and each slot's last few attempts, sorted by service, slot and newest first.

    `inks` is keyed by service ID, and `paths`, `waits`, `generations` and `failures` by task ID.
    """
    slots: dict[tuple[str, int, str], list[Task]] = defaultdict(list)
    for task in tasks:
        slots[(task.service_name, task.slot, "" if task.slot else task.node_id)].append(task)
    rows: list[TaskRow] = []
    versions: dict[tuple[str, int], Version] = {}
    for key in sorted(slots, key=lambda key: (key[0], key[1], node_names.get(key[2], key[2]))):
        attempts = sorted(slots[key], key=lambda task: (_is_past(task), -task.spec_version, -task.created_at, task.id))
        past_shown = 0
        for task in attempts:
            past = _is_past(task)
            if past:
                past_shown += 1
            if past_shown > HISTORY_SHOWN_MAX:
                break
            node = node_names.get(task.node_id, task.node_id[:8])
            override = outages.state_override(task, node)
            since = task.status.timestamp
            if override in (Override.LOST, Override.STOPPED):
                since = outages.died[node]
            elif is_paused(task):
                since = task.status.paused_at
            elif past and TaskState.ASSIGNED <= task.status.state <= TaskState.RUNNING:
                since = 0.0  # the time of the stop request is not recorded
            spec_key = task.service_id, task.service_spec_version
            if spec_key not in versions:
                versions[spec_key] = version_of(task.spec)
            chosen = chosen_listeners([task], listeners)
            rows.append(
                TaskRow(
                    id=task.id,
                    name=task.name_on(node or "?"),  # an unknown node appears as its short ID
                    service=task.service_name,
                    ink=inks.get(task.service_id, 0),
                    node=node,
                    state=task.status.state,
                    desired=task.desired_state,
                    since=since,
                    started_at=0.0 if task.status.state.is_terminal else task.status.timestamp,
                    pid=task.status.pid,
                    port=chosen[0].port if chosen else slot_port(task.spec, task.slot) or task.status.port,
                    chosen_address=address_to_call(chosen[0]) if chosen else "",
                    listens_nowhere=is_slot_port_closed(task, listeners) and not chosen,
                    error=task.status.error,
                    message=task.status.message if task.status.state < TaskState.RUNNING else "",
                    past=past,
                    override=override,
                    path=paths.get(task.id, state_letter(task.status.state)),
                    restarts=task.restarts,
                    version=versions[spec_key].label,
                    exact_version=versions[spec_key],
                    exit_code=task.status.exit_code,
                    brief_error=brief_error(task.status),
                    is_paused_alone=override is Override.PAUSED and is_paused(task),
                    waits=waits.get(task.id, ""),
                    waits_for_volume=waits_for_volume(task),
                    slot=task.slot,
                    is_unhealthy=is_unhealthy(task),
                    generation=generations.get(task.id, Generation.NONE),
                    why_no_node=why_no_node_fits(task),
                    failure=failures.get(task.id),
                )
            )
    return tuple(rows)


def _is_past(task: Task) -> bool:
    return task.status.state.is_terminal or task.desired_state > TaskState.RUNNING


def service_row(
    service: Service, replicas: Replicas, tasks: list[TaskRow], ink: int, update: UpdateProgress | None = None
) -> ServiceRow:
    """Build a service's row from its own `tasks`, without checking for trouble."""
    state, text = _state_and_text(service, replicas, tasks, update)
    spec = service.spec
    ports, address = _ports_and_address(spec, tasks)
    version = version_of(spec.task_template)
    return ServiceRow(
        id=service.id,
        name=service.name,
        ink=ink,
        mode=service.mode.WORD,
        running=replicas.running,
        wanted=replicas.wanted,
        state=state,
        text=text,
        update=update,
        image=spec.task_template.container_spec.image,
        ports=" ".join(f":{port}" for port in ports),
        completed=replicas.completed,
        is_job=replicas.is_job,
        is_held=service.run_state is RunState.HELD,
        is_left_out=service.left_out,
        # Count only the newest task of each slot.
        restarts=sum({task.name: task.restarts for task in reversed(tasks)}.values()),
        created_at=service.created_at,
        stack=stack_of(spec.labels),
        is_port_assigned=bool(ports) and not spec.endpoint_spec.ports,
        reads_input=spec.task_template.container_spec.open_stdin or spec.task_template.container_spec.tty,
        uses_zones=_uses_zones(spec.task_template.placement),
        version=version.label,
        exact_version=version,
        version_before=version_label(service.previous_spec.task_template) if service.previous_spec else "",
        address=address,
    )


def _ports_and_address(spec: ServiceSpec, tasks: list[TaskRow]) -> tuple[list[int], str]:
    if configs := spec.endpoint_spec.ports:
        return [config.published_port for config in configs], first_address(configs)
    if on_own_port := [task for task in tasks if task.chosen_address]:
        return [task.port for task in on_own_port], on_own_port[0].chosen_address
    return slot_ports(spec), published_address(spec, None)


def _uses_zones(placement: Placement) -> bool:
    return any(NODE_LABELS + ZONE_LABEL in text for text in (*placement.constraints, *placement.preferences))


def _state_and_text(
    service: Service, replicas: Replicas, tasks: list[TaskRow], update: UpdateProgress | None
) -> tuple[ServiceState, str]:
    running = replicas.running
    wanted = replicas.wanted - replicas.completed
    current_tasks = [task for task in tasks if not task.past]
    if service.stopped and not running:
        if service.run_state is RunState.LEFT_OUT:
            return ServiceState.STOPPED, "not started by up"
        return ServiceState.STOPPED, f"stopped with swarmtui stop {service.name}"
    if any(task.is_paused_alone for task in tasks):
        return ServiceState.PAUSED, "paused"
    if update is not None:
        return ServiceState.UPDATING, update.text
    if running < wanted:
        return _why_below_desired(tasks, current_tasks)
    if stopping := [task for task in tasks if task.is_stopping]:
        return ServiceState.STOPPING, _describe_stopping(stopping)
    if not running and replicas.completed:
        return ServiceState.COMPLETE, "complete"
    if not wanted:
        return ServiceState.EMPTY, "no tasks desired"
    return ServiceState.RUNNING, next((task.error for task in current_tasks if task.error), "running")


def _describe_stopping(tasks: list[TaskRow]) -> str:
    """Return a text such as `2 stopping, +1 unreachable on n3`."""
    unreachable = [task for task in tasks if task.is_unknown]
    parts = []
    if len(tasks) > len(unreachable):
        parts.append(f"{len(tasks) - len(unreachable)} stopping")
    if unreachable:
        nodes = " ".join(sorted({task.node for task in unreachable}))
        parts.append(f"+{len(unreachable)} unreachable on {nodes}")
    return ", ".join(parts)


def _why_below_desired(tasks: list[TaskRow], current_tasks: list[TaskRow]) -> tuple[ServiceState, str]:
    """Explain why fewer tasks run than are desired, choosing the most serious reason."""
    if exited := [task for task in tasks if task.awaits_leader and task.failure is not None]:
        return ServiceState.STARTING, f"{exited[0].name} waits for a leader"
    if any(task.is_lost for task in current_tasks):
        slots = {task.name for task in current_tasks}
        lost = [task for task in tasks if task.is_lost and not (task.past and task.name in slots)]  # not yet replaced
        return ServiceState.STARTING, f"lost with {' '.join(sorted({task.node for task in lost}))}"
    paused = [task for task in current_tasks if task.override is Override.PAUSED]
    if paused:
        return ServiceState.STARTING, f"paused with {' '.join(sorted({task.node for task in paused}))}"
    waiting = {task.name for task in current_tasks if not task.is_running}
    # Keep the newest exited task of each slot.
    replaced = {task.name: task for task in reversed(tasks) if task.past and task.name in waiting}
    ended = [task for task in replaced.values() if task.state in (TaskState.FAILED, TaskState.REJECTED)]
    if ended:
        latest = max(ended, key=lambda task: task.since)
        return ServiceState.RESTARTING, f"restarting: {latest.brief_error}" if latest.error else "restarting"
    return ServiceState.STARTING, next((task.waits for task in current_tasks if task.waits), "starting")
