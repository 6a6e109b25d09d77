"""Builds service and task rows, including why a service is below its desired count.

A task counts as running only while its node is not known to be dead or paused: the store learns of it later than the eye
should. Whether a service is in trouble is decided by `commands.query.service_health`; this module only words the progress of the others.
"""

from __future__ import annotations

import enum
import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from functools import lru_cache

import attrs

from swarmtui.commands.query.headline import Replicas
from swarmtui.commands.query.service_health import Trouble
from swarmtui.objects.addresses import LOOPBACK, slot_port, slot_ports
from swarmtui.objects.dependencies import waits_for_volume
from swarmtui.objects.records import Service, Task
from swarmtui.objects.stacks import prefix_of, stack_of
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import current_update
from swarmtui.objects.versions import version_of

HISTORY_SHOWN_MAX = 3  # ended attempts shown under a slot


class Override(enum.Enum):
    """What is shown instead of a task's recorded state, by what is known of its node."""

    NONE = enum.auto()
    LOST = enum.auto()  # the node is dead
    STOPPED = enum.auto()  # the node was stopped with the whole cluster, by `swarmtui down`
    PAUSED = enum.auto()  # the node stands still, and the task with it
    UNKNOWN = enum.auto()  # the task is to stop, and the managers do not reach the node: it may run on


class ServiceState(enum.Enum):
    RUNNING = enum.auto()
    STARTING = enum.auto()
    STOPPING = enum.auto()
    UPDATING = enum.auto()
    RESTARTING = enum.auto()  # a task ended and the next attempt is to come
    STOPPED = enum.auto()  # by an order, or with the whole cluster by `swarmtui down`
    COMPLETE = enum.auto()  # its work is done
    SCHEDULED = enum.auto()  # a job that waits for its time
    EMPTY = enum.auto()  # nothing is wanted
    IN_TROUBLE = enum.auto()  # the row's `trouble` says which


@attrs.frozen
class ServiceRow:
    """`ink` colours the service's name wherever it appears."""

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
    completed: int = 0  # tasks that have done their work, and are not to run again
    restarts: int = 0  # in all slots, since it was started or changed
    created_at: float = 0.0
    version: str = ""
    version_before: str = ""  # what a rollback goes back to
    address: str = ""  # of the first port that it publishes, or else of its `PORT` from a Procfile
    is_job: bool = False
    trouble: Trouble | None = None  # the worst
    stack: str = ""

    @property
    def short_name(self) -> str:
        return self.name.removeprefix(prefix_of(self.stack))

    @property
    def replicas(self) -> Replicas:
        return Replicas(self.name, self.running, self.wanted, self.completed, self.is_job)

    @property
    def is_short(self) -> bool:
        return self.running < self.wanted and self.replicas.is_short


@attrs.frozen
class TaskRow:
    """One attempt. `past`: it is not wanted any more, or has ended. `since`: since when it is what it is shown as, 0 where
    it is not known. `path` are the letters of the states it was seen in."""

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
    message: str  # what it is about to do, until it runs
    past: bool
    override: Override
    path: str
    waits: str = ""  # for what it depends on, or to be healthy
    waits_for_volume: bool = False
    restarts: int = 0
    version: str = ""
    exit_code: int | None = None

    @property
    def address(self) -> str:
        return f"{LOOPBACK}:{self.port}" if self.port and self.is_running else ""

    @property
    def why(self) -> str:
        """Why it stands where it stands."""
        return self.error or self.waits or self.message

    @property
    def lost(self) -> bool:
        """Recorded as living, on a node that is known to be dead."""
        return self.override is Override.LOST

    @property
    def is_unknown(self) -> bool:
        """To be stopped, on a node that the managers do not reach: it may run on."""
        return self.override is Override.UNKNOWN

    @property
    def is_running(self) -> bool:
        return self.state is TaskState.RUNNING and not self.past and self.override is Override.NONE

    @property
    def is_leaving(self) -> bool:
        """Told to stop, and it has something to stop."""
        is_gone = self.override in (Override.LOST, Override.STOPPED)
        return self.past and not is_gone and TaskState.ASSIGNED <= self.state <= TaskState.RUNNING


@lru_cache(maxsize=8192)  # a filter reads every event for every frame
def brief(error: str) -> str:
    """A reason for a narrow column: what says most stands first, as `exit 1: why` for `task: non-zero exit (1): why`."""
    error = _UPDATE_FAILED.sub(": ", error)
    return _NO_NODE.sub(r"no node fits: \1", _EXIT.sub(r"exit \1", error))


_EXIT = re.compile(r"task: non-zero exit \((-?\d+)\)")  # as the agent words it
_UPDATE_FAILED = re.compile(r" due to failure or early termination of task (\w{25}: )?")  # Docker's updater gives an ID
_NO_NODE = re.compile(r"^no suitable node \((.*)\)$")  # as the scheduler does


def path_letter(state: TaskState) -> str:
    """The letter of a state in a task's path."""
    return _PATH_LETTERS[state]


_PATH_LETTERS: Mapping[TaskState, str] = {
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
    """What is known of nodes, by name: when each of the dead died, which are paused, and which the
    managers count as down though nothing tells of a death. `is_down`: the whole cluster was stopped."""

    died: Mapping[str, float]
    paused: Collection[str] = ()
    unreachable: Collection[str] = ()
    is_down: bool = False

    def override(self, task: Task, node: str) -> Override:
        if not TaskState.ASSIGNED <= task.status.state <= TaskState.RUNNING:
            return Override.NONE  # what has ended has ended
        if node in self.died:
            return Override.STOPPED if self.is_down else Override.LOST
        if _is_past(task):
            return Override.UNKNOWN if node in self.unreachable else Override.NONE
        return Override.PAUSED if node in self.paused else Override.NONE


def task_rows(
    tasks: Iterable[Task],
    inks: Mapping[str, int],
    node_names: Mapping[str, str],
    outages: Outages,
    paths: Mapping[str, str],
    waits: Mapping[str, str] = {},
) -> tuple[TaskRow, ...]:
    """Every task worth a row: all that are wanted, and of each slot the last few that ended. `inks` are
    by service id, `waits` by task id what it waits for. Sorted by service, slot, the newest attempt first."""
    slots: dict[tuple[str, int, str], list[Task]] = defaultdict(list)
    for task in tasks:
        slots[(task.service_name, task.slot, "" if task.slot else task.node_id)].append(task)
    rows: list[TaskRow] = []
    versions: dict[tuple[str, int], str] = {}
    for key in sorted(slots, key=lambda key: (key[0], key[1], node_names.get(key[2], key[2]))):
        attempts = sorted(slots[key], key=lambda task: (_is_past(task), -task.spec_version, -task.created_at, task.id))
        past_shown = 0  # the log knows the order in which they were made, whatever became of the clock
        for task in attempts:
            past = _is_past(task)
            past_shown += past
            if past_shown > HISTORY_SHOWN_MAX:
                break
            node = node_names.get(task.node_id, task.node_id[:8])
            override = outages.override(task, node)
            since = task.status.timestamp
            if override in (Override.LOST, Override.STOPPED):
                since = outages.died[node]
            elif past and TaskState.ASSIGNED <= task.status.state <= TaskState.RUNNING:
                since = 0.0  # of an order to stop no time is kept
            if (made_of := (task.service_id, task.service_spec_version)) not in versions:
                versions[made_of] = version_of(task.spec)
            rows.append(
                TaskRow(
                    id=task.id,
                    name=task.name_on(node or "?"),  # a short id where the node is not known: the column is narrow
                    service=task.service_name,
                    ink=inks.get(task.service_id, 0),
                    node=node,
                    state=task.status.state,
                    desired=task.desired_state,
                    since=since,
                    pid=task.status.pid,
                    port=slot_port(task.spec, task.slot) or task.status.port,
                    error=task.status.error,
                    message=task.status.message if task.status.state < TaskState.RUNNING else "",
                    past=past,
                    override=override,
                    path=paths.get(task.id, path_letter(task.status.state)),
                    restarts=task.restarts,
                    version=versions[made_of],
                    exit_code=task.status.exit_code,
                    waits=waits.get(task.id, ""),
                    waits_for_volume=waits_for_volume(task),
                )
            )
    return tuple(rows)


def _is_past(task: Task) -> bool:
    return task.status.state.is_terminal or task.desired_state > TaskState.RUNNING


def service_row(service: Service, replicas: Replicas, tasks: list[TaskRow], ink: int) -> ServiceRow:
    """The row of a service that is not in trouble; `tasks` are its own."""
    state, text = _progress(service, replicas, tasks)
    spec = service.spec
    ports = [port.published_port for port in spec.endpoint_spec.ports] or slot_ports(spec)
    return ServiceRow(
        id=service.id,
        name=service.name,
        ink=ink,
        mode=service.mode.WORD,
        running=replicas.running,
        wanted=replicas.wanted,
        state=state,
        text=text,
        image=spec.task_template.container_spec.image,
        ports=" ".join(f":{port}" for port in ports),
        completed=replicas.completed,
        is_job=replicas.is_job,
        restarts=sum({task.name: task.restarts for task in reversed(tasks)}.values()),  # the newest of each slot
        created_at=service.created_at,
        stack=stack_of(spec.labels),
        version=version_of(spec.task_template),
        version_before=version_of(service.previous_spec.task_template) if service.previous_spec else "",
        address=next((f"{LOOPBACK}:{port}" for port in ports if port), ""),
    )


def _progress(service: Service, replicas: Replicas, tasks: list[TaskRow]) -> tuple[ServiceState, str]:
    running, wanted = replicas.running, replicas.wanted - replicas.completed
    wanted_tasks = [task for task in tasks if not task.past]
    if service.stopped and not running:
        how = "not started by up" if service.left_out else f"stopped with swarmtui stop {service.name}"
        return ServiceState.STOPPED, how
    update = current_update(service)
    if update is not None and not service.wants_none:
        word = "rolling back" if update.state.is_rollback else "updating"
        return ServiceState.UPDATING, f"{word}: {brief(update.message)}" if update.message else word
    if running < wanted:
        return _why_short(tasks, wanted_tasks)
    if leaving := [task for task in tasks if task.is_leaving]:
        unknown = [task.node for task in leaving if task.is_unknown]
        where = " ".join(sorted(set(unknown)))
        parts = [(len(leaving) - len(unknown), "{} stopping"), (len(unknown), "+{} unreachable on {}")]
        return ServiceState.STOPPING, ", ".join(form.format(count, where) for count, form in parts if count)
    if not running and replicas.completed:
        return ServiceState.COMPLETE, "complete"
    if not wanted:
        return ServiceState.EMPTY, "no tasks desired"
    return ServiceState.RUNNING, next((task.error for task in wanted_tasks if task.error), "running")


def _why_short(tasks: list[TaskRow], wanted_tasks: list[TaskRow]) -> tuple[ServiceState, str]:
    """Why fewer run than are wanted: the hardest reason first."""
    if any(task.lost for task in wanted_tasks):
        slots = {task.name for task in wanted_tasks}
        lost = [task for task in tasks if task.lost and not (task.past and task.name in slots)]  # not yet replaced
        return ServiceState.STARTING, f"lost with {' '.join(sorted({task.node for task in lost}))}"
    paused = [task for task in wanted_tasks if task.override is Override.PAUSED]
    if paused:
        return ServiceState.STARTING, f"paused with {' '.join(sorted({task.node for task in paused}))}"
    waiting = {task.name for task in wanted_tasks if not task.is_running}
    replaced = {task.name: task for task in reversed(tasks) if task.past and task.name in waiting}  # the newest of each
    ended = [task for task in replaced.values() if task.state in (TaskState.FAILED, TaskState.REJECTED)]
    if ended:
        latest = max(ended, key=lambda task: task.since)
        return ServiceState.RESTARTING, f"restarting: {brief(latest.error)}" if latest.error else "restarting"
    return ServiceState.STARTING, next((task.waits for task in wanted_tasks if task.waits), "starting")
