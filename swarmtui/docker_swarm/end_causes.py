"""Adds what `container_ends` has learnt to the records of ended tasks, so that all who show a task's error show it.

A task gets the cause in its `error`, as on a local cluster, and the next step in its `advice`. Its state stays.
"""

import shlex
from collections.abc import Iterator

import attrs

from swarmtui.docker_swarm.container_ends import (
    KILLED,
    ContainerEnd,
    ContainerEnds,
    FailedCheck,
    has_exited,
    is_worth_inspecting,
)
from swarmtui.docker_swarm.records import with_update_failure
from swarmtui.docker_swarm.snapshot import Snapshot
from swarmtui.objects.health import enabled_health_check
from swarmtui.objects.records import Task
from swarmtui.objects.states import NodeState, TaskCause, TaskState
from swarmtui.util.out_of_memory import out_of_memory_text

SHORT_ID_LENGTH = 12
DOCKER_UNHEALTHY = "unhealthy container"  # in the error of a task that did not exit with 0 when Docker stopped it


def with_end_causes(snapshot: Snapshot, ends: ContainerEnds) -> Snapshot:
    """Return the snapshot with the causes that are known, and with the nodes whose contexts would tell more."""
    ready_nodes = (node for node in snapshot.nodes if node.status.state is NodeState.READY)
    engines = ends.engines
    unnamed_nodes = {node.id: node.name for node in ready_nodes if node.id not in engines}
    changed = {}
    for task in filter(is_worth_inspecting, snapshot.tasks):
        if end := ends.answers.get(task.id):
            changed[task.id] = with_container_end(task, end)
        elif task.node_id in unnamed_nodes and has_exited(task) and may_hide_cause(task):
            advice = f"a context for {unnamed_nodes[task.node_id]} in --docker would tell why it ended"
            status = attrs.evolve(task.status, advice=f"{advice}; {_output_advice(task)}")
            changed[task.id] = attrs.evolve(task, status=status)
    if not changed:
        return snapshot
    tasks = tuple(changed.get(task.id, task) for task in snapshot.tasks)
    service_ids = {task.service_id for task in changed.values()}
    services = tuple(
        with_update_failure(service, [task for task in tasks if task.service_id == service.id])
        if service.id in service_ids and service.update_status
        else service
        for service in snapshot.services
    )
    return attrs.evolve(snapshot, services=services, tasks=tasks)


def with_container_end(task: Task, end: ContainerEnd) -> Task:
    findings = list(_findings(task, end))
    if not findings:
        return task
    why = ", and ".join(cause for cause, _ in findings)
    error = f"{task.status.error}: {why}" if task.status.error else why
    status = attrs.evolve(task.status, error=error, advice="; ".join(advice for _, advice in findings))
    if task.status.cause == TaskCause.EXITED:
        status = attrs.evolve(status, cause=TaskCause.EXITED.value, detail=why)
    elif end.failed_check and task.status.state is TaskState.COMPLETE:
        status = attrs.evolve(status, cause=TaskCause.CHECK_FAILED.value, detail=why)
    return attrs.evolve(task, status=status)


def _findings(task: Task, end: ContainerEnd) -> Iterator[tuple[str, str]]:
    """Yield each cause with its next step."""
    # The kernel may have killed only a child, which a program that exits with 0 has survived.
    if end.ran_out_of_memory and task.status.state is TaskState.FAILED:
        limit_bytes = task.spec.resources.limits.memory_bytes
        remedy = "raise its memory limit" if limit_bytes else "free some memory on its node"
        yield out_of_memory_text(limit_bytes), f"{remedy}, or make it use less"
    if check := end.failed_check:
        container = task.status.container_id[:SHORT_ID_LENGTH]
        words = ["docker", "--context", end.context, "inspect", "--format", "{{json .State.Health}}", container]
        first_step = _output_advice(task)
        if check.lacks_program:
            first_step = "add that program to the image, or change the check"
        yield _describe_check(check), f"{first_step}; for the check's output, see: {shlex.join(words)}"


def _describe_check(check: FailedCheck) -> str:
    if check.lacks_program:
        return "its health check's program is missing"
    if check.exit_code is None:
        return "its health check timed out or could not run"
    return f"its health check failed with exit code {check.exit_code}"


def _output_advice(task: Task) -> str:
    return f"for its output, use: swarmtui logs {task.service_name}"


def may_hide_cause(task: Task) -> bool:
    """Whether the kernel or Docker may have ended the task. Any other exit is the program's own, and in its output."""
    if task.status.state is TaskState.COMPLETE:
        return enabled_health_check(task.spec.container_spec) is not None
    return task.status.exit_code == KILLED or is_called_unhealthy(task)


def is_called_unhealthy(task: Task) -> bool:
    """Whether the managers' own record says that Docker has stopped the task for its health check."""
    return DOCKER_UNHEALTHY in task.status.error
