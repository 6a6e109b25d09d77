"""Converts the Engine API's nodes, services, tasks, secrets and configs to our records.

The API has no spec versions, so they are derived. A service's `spec_version` and a task's `service_spec_version` are a
checksum of the task template, and only say whether two templates are equal. The checksum leaves out the placement:
Docker keeps a task after a change of placement if its node still fits. A task's `spec_version` is its creation time in
microseconds, which orders the attempts in a slot.
"""

import zlib
from collections import Counter
from collections.abc import Collection, Sequence
from functools import lru_cache

import attrs
import msgspec

from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.other_fields import with_other_fields
from swarmtui.docker_swarm.specs import read_node_spec, read_ports, read_resources, read_service_spec, read_task_spec
from swarmtui.objects.causes import brief_error
from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.jobs import run_progress
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import (
    Cluster,
    Config,
    JobStatus,
    Node,
    NodeDescription,
    NodeStatus,
    Secret,
    Service,
    Task,
    TaskStatus,
    UpdateStatus,
)
from swarmtui.objects.slots.crash_loops import RECOVERED_AFTER_S
from swarmtui.objects.slots.lifecycle import creation_order, ended_by_itself
from swarmtui.objects.specs import EndpointSpec, GlobalMode, ReplicatedJobMode, ServiceSpec, TaskSpec, replicas_of
from swarmtui.objects.states import NodeRole, NodeState, RestartCondition, TaskCause, TaskState, UpdateState

DOCKER_RESTART_DELAY_S = 5.0
AS_UPDATE_STATES = {
    UpdateState.ROLLBACK_STARTED: UpdateState.UPDATING,
    UpdateState.ROLLBACK_PAUSED: UpdateState.PAUSED,
    UpdateState.ROLLBACK_COMPLETED: UpdateState.COMPLETED,
}
DOCKER_START_FAILED = "starting container failed"  # begins the error of a task whose program never ran
NAME_ID_LENGTH = 6
TEMPLATES_CACHED_MAX = 2048


def read_cluster(cluster: JsonFields, context: str) -> Cluster:
    """Convert `Swarm.Cluster` of /info. Docker names every swarm `default`, so the context's name is used."""
    spec = cluster["Spec"]
    return Cluster(
        id=cluster.text("ID"),
        created_at=cluster.time("CreatedAt"),
        name=context,
        profile="docker",
        task_history_limit=spec["Orchestration"].get("TaskHistoryRetentionLimit", 0),
        agent_heartbeat_s=spec["Dispatcher"].get("HeartbeatPeriod", 0) / SECOND_NS,
        restart_delay_s=DOCKER_RESTART_DELAY_S,
    )


def read_node(node: JsonFields) -> Node:
    description = node["Description"]
    status = node["Status"]
    address = status.text("Addr")
    if address == "0.0.0.0":  # Docker reports this for a manager connected to itself
        address = node["ManagerStatus"].text("Addr").rpartition(":")[0] or address
    return Node(
        id=node.text("ID"),
        version=node["Version"].get("Index", 0),
        created_at=node.time("CreatedAt"),
        updated_at=node.time("UpdatedAt"),
        spec=read_node_spec(node.raw_value("Spec")),
        description=NodeDescription(
            hostname=description.text("Hostname"),
            os=description["Platform"].text("OS"),
            architecture=description["Platform"].text("Architecture"),
            resources=read_resources(description["Resources"]),
            engine_version=description["Engine"].text("EngineVersion"),
            engine_labels=description["Engine"].mapping("Labels"),
        ),
        status=NodeStatus(status.choice("State", NodeState.UNKNOWN), status.text("Message"), address),
        role=NodeRole.MANAGER if "ManagerStatus" in node else NodeRole.WORKER,
    )


def with_unique_names(nodes: Sequence[Node]) -> list[Node]:
    """Append the start of the ID to repeated host names. A machine that left and joined again is listed twice."""
    uses = Counter(node.name for node in nodes)

    def name_of(node: Node) -> str:
        return node.name if uses[node.name] == 1 else f"{node.name}-{node.id[:NAME_ID_LENGTH]}"

    return [attrs.evolve(node, spec=attrs.evolve(node.spec, name=name_of(node))) for node in nodes]


def read_service(service: JsonFields) -> Service:
    _, checksum = _read_template_and_checksum(service["Spec"]["TaskTemplate"])
    job = service["JobStatus"]
    job_status = JobStatus(iteration=_job_run_number(job), started_at=job.time("LastExecution"), spec_version=checksum)
    return Service(
        id=service.text("ID"),
        version=service["Version"].get("Index", 0),
        spec_version=checksum,
        created_at=service.time("CreatedAt"),
        updated_at=service.time("UpdatedAt"),
        spec=_spec_with_assigned_ports(service, "Spec"),
        previous_spec=_spec_with_assigned_ports(service, "PreviousSpec") if "PreviousSpec" in service else None,
        update_status=_update_status(service["UpdateStatus"]),
        job_status=job_status if "JobStatus" in service else None,
    )


def read_value(kind: str, value: JsonFields) -> Secret | Config:
    """Convert a secret or a config, without its data."""
    cls = Secret if kind == Secret.TABLE else Config
    return cls(
        id=value.text("ID"),
        version=value["Version"].get("Index", 0),
        created_at=value.time("CreatedAt"),
        updated_at=value.time("UpdatedAt"),
        name=value["Spec"].text("Name"),
        labels=value["Spec"].mapping("Labels"),
    )


def with_job_result(service: Service, tasks: Sequence[Task]) -> Service:
    """Return the service with its job's result. Docker does not record that, so it is derived from the tasks."""
    if service.job_status is None or not tasks:
        return service
    run = run_progress(service, tasks)
    has_ended = not run.active and 0 < run.total <= run.completed + run.failed
    if not has_ended:
        return service
    ended_at = max(task.status.timestamp for task in tasks)
    status = attrs.evolve(
        service.job_status,
        ended_at=ended_at,
        total=run.total,
        completed=run.completed,
        failed=run.failed,
        error=run.error,
    )
    return attrs.evolve(service, job_status=status)


def with_rollback_result(service: Service, tasks: Sequence[Task], now: float) -> Service:
    """Return the service with its rollback marked as completed if it has ended, which Docker may never report.

    Only Docker's updater ends a rollback. It does not run for a job, nor for a global service that has no task to keep
    or to replace.
    """
    status = service.update_status
    if status is None or status.state is not UpdateState.ROLLBACK_STARTED:
        return service
    if service.is_job or (isinstance(service.mode, GlobalMode) and _has_passed_monitor(service, tasks, now)):
        completed = attrs.evolve(status, state=UpdateState.ROLLBACK_COMPLETED, message="rollback completed")
        return attrs.evolve(service, update_status=completed)
    return service


def with_pause_result(service: Service, tasks: Sequence[Task], nodes: Sequence[Node], now: float) -> Service:
    """Return the service with its paused update marked as completed if every replica has long run the current spec.

    Docker keeps reporting the pause until the next write, although a restart may have left it nothing to update.
    """
    status = service.update_status
    if status is None or not status.state.is_paused:
        return service
    wanted = [task for task in tasks if task.desired_state <= TaskState.RUNNING]
    if not wanted or len(wanted) < (replicas_of(service.mode) or 0):
        return service
    nodes_by_id = {node.id: node for node in nodes}
    # A task's record does not show its ports, so after a change of those, only its age tells whether it has them.
    has_new_ports = (service.previous_spec or service.spec).endpoint_spec != service.spec.endpoint_spec
    for task in wanted:
        node = nodes_by_id.get(task.node_id)
        fits = node is not None and meets_placement(node, service.spec.task_template.placement)
        is_current = (
            fits and matches_spec(task, service) and not (has_new_ports and task.created_at < status.started_at)
        )
        if not is_current or task.status.state is not TaskState.RUNNING or now - task.updated_at < RECOVERED_AFTER_S:
            return service
    state = UpdateState.ROLLBACK_COMPLETED if status.state.is_rollback else UpdateState.COMPLETED
    return attrs.evolve(service, update_status=attrs.evolve(status, state=state, message=""))


def has_same_previous_spec(service: JsonFields) -> bool:
    """Whether a rollback changes nothing, as after an unchanged deploy. Our records lack some fields of a spec."""
    return "PreviousSpec" in service and service["PreviousSpec"].json == service["Spec"].json


def with_rollback_as_update(service: Service) -> Service:
    """Return the service with its rollback reported as an update, for one whose two specs are the same."""
    status = service.update_status
    if status is None or not status.state.is_rollback:
        return service
    message = status.message if status.state.is_paused else ""  # that of a pause names the task that failed
    status = attrs.evolve(status, state=AS_UPDATE_STATES[status.state], message=message)
    return attrs.evolve(service, update_status=status)


def with_update_failure(service: Service, tasks: Sequence[Task]) -> Service:
    """Return the service with the failure that paused its update or rolled it back.

    Docker's message has only the task's ID, and once the rollback has completed not even that.
    """
    status = service.update_status
    if status is None:
        return service
    culprit_tasks = [task for task in tasks if task.id in status.message]
    # A manual rollback leaves a previous spec, so a rollback without one was caused by a failed task of the update.
    if status.state is UpdateState.ROLLBACK_COMPLETED and service.previous_spec is None:
        failed_tasks = (task for task in tasks if task.status.state in (TaskState.FAILED, TaskState.REJECTED))
        culprit_tasks = [
            task for task in failed_tasks if task.created_at >= status.started_at and not matches_spec(task, service)
        ]
    task = min(culprit_tasks, key=lambda task: task.status.timestamp, default=None)
    if task is None or not task.status.state.is_terminal:
        return service
    name = task.name if task.slot else service.name
    failure = f"{name}: {brief_error(task.status) or task.status.state.word.lower()}"
    return attrs.evolve(service, update_status=attrs.evolve(status, failure=failure))


def _has_passed_monitor(service: Service, tasks: Sequence[Task], now: float) -> bool:
    """Whether all wanted tasks match the spec, and have run for as long as Docker would watch them."""
    if not tasks:  # they may not have been listed
        return False
    desired_tasks = [task for task in tasks if task.desired_state <= TaskState.RUNNING]
    if not all(task.status.state is TaskState.RUNNING and matches_spec(task, service) for task in desired_tasks):
        return False
    changed_at = max([service.updated_at, *(task.status.timestamp for task in desired_tasks)])
    # Take the absolute value, because a task's time is by its node's clock, which may be ahead of the manager's.
    return abs(now - changed_at) >= service.spec.rollback_config.monitor_ns / SECOND_NS


def read_task(task: JsonFields, service: Service) -> Task:
    spec, checksum = _read_template_and_checksum(task["Spec"])
    created_at = task.time("CreatedAt")
    status = _task_status(task["Status"])
    desired = read_task_state(task.text("DesiredState"))
    if desired is TaskState.COMPLETE and not status.state.is_terminal:
        desired = TaskState.RUNNING  # a job's task; our code would read COMPLETE as "should stop"
    # Docker numbers a replicated job's slots from 0, but for us slot 0 means a global service.
    first_slot = 1 if isinstance(service.mode, ReplicatedJobMode) else 0
    return Task(
        id=task.text("ID"),
        version=task["Version"].get("Index", 0),
        spec_version=round(created_at * 1e6),
        created_at=created_at,
        updated_at=task.time("UpdatedAt"),
        service_id=service.id,
        service_name=service.name,
        slot=task.get("Slot", 0) + first_slot,
        node_id=task.text("NodeID"),
        spec=spec,
        service_spec_version=checksum,
        ports=service.spec.endpoint_spec.ports,
        job_iteration=_job_run_number(task) if service.is_job else 0,
        status=status,
        desired_state=desired,
    )


def with_healthy_times(tasks: Collection[Task]) -> list[Task]:
    """Return one service's tasks in the same order, with an estimate of how long each one that has exited was healthy.

    Docker records only when a task was created and when it ended. With 0, even rare failures would count as a crash
    loop. A task keeps an estimate that it already has, because Docker may have deleted its predecessor since.
    """
    estimated = {}
    latest_by_slot: dict[int | str, Task] = {}
    for task in sorted(tasks, key=creation_order):
        slot = task.slot or task.node_id
        if task.status.exit_code is not None and not task.status.healthy_s:
            healthy_s = max(0.0, task.status.timestamp - _earliest_start(task, latest_by_slot.get(slot)))
            estimated[task.id] = attrs.evolve(task, status=attrs.evolve(task.status, healthy_s=healthy_s))
        latest_by_slot[slot] = task
    return [estimated.get(task.id, task) for task in tasks]


def _earliest_start(task: Task, previous: Task | None) -> float:
    """Docker creates a replacement as soon as a task has ended, and holds it for the restart delay."""
    if previous is None or not _is_restart_of(task, previous):
        return task.created_at
    delay_ns = task.spec.restart_policy.delay_ns
    delay_s = DOCKER_RESTART_DELAY_S if delay_ns is None else delay_ns / SECOND_NS
    return task.created_at + delay_s


def _is_restart_of(task: Task, previous: Task) -> bool:
    """Whether the restart policy created the task, rather than an update or a job's next run."""
    if task.service_spec_version != previous.service_spec_version or task.job_iteration != previous.job_iteration:
        return False
    condition = task.spec.restart_policy.condition
    if previous.status.state is TaskState.COMPLETE:
        return condition is RestartCondition.ANY
    return ended_by_itself(previous) and condition is not RestartCondition.NONE


def _spec_with_assigned_ports(service: JsonFields, name: str) -> ServiceSpec:
    """Read the spec in the field `name`, and fill in the published ports that it left to Docker to choose."""
    spec = read_service_spec(service.raw_value(name))
    assigned = {(port.target_port, port.protocol): port for port in read_ports(service["Endpoint"])}
    ports = tuple(
        port if port.published_port else assigned.get((port.target_port, port.protocol), port)
        for port in spec.endpoint_spec.ports
    )
    template, _ = _read_template_and_checksum(service[name]["TaskTemplate"])
    return attrs.evolve(spec, task_template=template, endpoint_spec=EndpointSpec(ports))


def _read_template_and_checksum(spec: JsonFields) -> tuple[TaskSpec, int]:
    """Return the task spec and its checksum. `Runtime` is ignored: Docker sets it in services but not in tasks."""
    return _decode_template_cached(msgspec.json.encode({**spec.json, "Runtime": None}, order="sorted"))


@lru_cache(TEMPLATES_CACHED_MAX)
def _decode_template_cached(encoded: bytes) -> tuple[TaskSpec, int]:
    template = msgspec.json.decode(encoded)
    spec = with_other_fields(read_task_spec(JsonFields(template)), template)
    return spec, zlib.crc32(msgspec.json.encode({**template, "Placement": None}))


def _job_run_number(owner: JsonFields) -> int:
    """Return the job's run number. Docker counts from 0, and we count from 1."""
    return owner["JobIteration"].get("Index", 0) + 1


def _update_status(status: JsonFields) -> UpdateStatus | None:
    if status.text("State") not in list(UpdateState):
        return None
    state = UpdateState(status.text("State"))
    return UpdateStatus(state, status.time("StartedAt"), status.time("CompletedAt"), status.text("Message"))


def _task_status(status: JsonFields) -> TaskStatus:
    """Convert a task's status, without the PID, which belongs to another machine."""
    state = read_task_state(status.text("State"))
    has_exited = state.is_terminal and bool(status["ContainerStatus"].text("ContainerID"))
    return TaskStatus(
        state=state,
        timestamp=status.time("Timestamp"),
        message=status.text("Message"),
        error=status.text("Err"),
        exit_code=status["ContainerStatus"].get("ExitCode", 0) if has_exited else None,
        ports=read_ports(status["PortStatus"]),
        container_id=status["ContainerStatus"].text("ContainerID"),
        cause=TaskCause.NOT_STARTED.value if status.text("Err").startswith(DOCKER_START_FAILED) else "",
    )


def read_task_state(word: str) -> TaskState:
    return TaskState.__members__.get(word.upper(), TaskState.NEW)
