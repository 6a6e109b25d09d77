"""Pure functions that inspect and create tasks.

A task has an observed state (`status.state`) and a desired state. Both only ever increase (`objects.states`).
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from swarmtui.manager.allocator import pending_status
from swarmtui.objects.causes import was_lost_in_restart
from swarmtui.objects.compose_containers import may_reuse_container
from swarmtui.objects.jobs import job_status_of
from swarmtui.objects.matching import matches_spec, predates_start
from swarmtui.objects.operations import Advance
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.secret_references import without_values
from swarmtui.objects.states import TaskState
from swarmtui.objects.templates import labels_for_templates
from swarmtui.objects.updates import is_rolling_back
from swarmtui.store import Store

ENDED_BY_ITSELF = frozenset({TaskState.COMPLETE, TaskState.FAILED, TaskState.REJECTED})
"""The states of a task that ended on its own, which excludes SHUTDOWN and ORPHANED."""


FAILURE_RESET_S = 10.0
"""Once a task has been healthy for this long, its slot's count of consecutive failures is reset."""


def is_runnable(task: Task) -> bool:
    """Whether the task is meant to run, now or after a delay. Such a task occupies its slot."""
    return task.desired_state <= TaskState.RUNNING


def has_ended(task: Task) -> bool:
    return task.status.state.is_terminal


def died_with_its_node(task: Task) -> bool:
    """Whether the task was lost in a restart of its node that was too quick for the node to be marked Down."""
    return task.status.state is TaskState.FAILED and was_lost_in_restart(task.status)


def ended_by_itself(task: Task) -> bool:
    return task.status.state in ENDED_BY_ITSELF and not died_with_its_node(task)


def consecutive_failures(task: Task) -> int:
    """Count the slot's consecutive failures, including this task's. A kill by the user begins a new count."""
    return 1 if task.status.healthy_s >= FAILURE_RESET_S or task.status.ended_by_user else task.failures + 1


def was_assigned(task: Task) -> bool:
    """Whether the task has been assigned to a node, so that an agent may know of it."""
    return bool(task.node_id) and task.status.state >= TaskState.ASSIGNED


def is_stopped(task: Task, node_is_gone: bool) -> bool:
    """Whether the task cannot have a running process: it ended, was never assigned or lost its node."""
    return has_ended(task) or not was_assigned(task) or node_is_gone


def creation_order(task: Task) -> tuple[int, str]:
    """Return a key that sorts tasks oldest first. A task's `spec_version` is set once, when it is created."""
    return (task.spec_version, task.id)


SlotKey = tuple[str, int, str]
"""(service ID, number, "") for a replicated service, and (service ID, 0, node ID) for a global one."""


def slot_key(task: Task) -> SlotKey:
    return (task.service_id, task.slot, "" if task.slot else task.node_id)


def slot_tasks(store: Store, key: SlotKey) -> Sequence[Task]:
    service_id, number, node_id = key
    if number:
        return store.tasks(service_id=service_id, slot=number)
    return store.tasks(service_id=service_id, node_id=node_id)


def preferred_node(store: Store, task: Task) -> str:
    """Return the ID of the task's preferred node, or "": a rebalance target, or a node with a reusable container."""
    if task.node_hint or not may_reuse_container(task):
        return task.node_hint
    last = max((one for one in slot_tasks(store, slot_key(task)) if one.node_id), key=creation_order, default=None)
    if last is None or without_values(last.spec.container_spec) != without_values(task.spec.container_spec):
        return ""
    return last.node_id


def new_task(
    service: Service, id: str, *, slot: int, node_id: str, history: Iterable[Task], desired: TaskState, wall: float
) -> Task:
    """Build a slot's next task. It inherits its preferred port and its failure and restart counts from `history`."""
    last_port = failures = restarts = 0
    for task in sorted(history, key=creation_order):
        last_port = task.status.port or task.port_hint or last_port
        failures = consecutive_failures(task) if ended_by_itself(task) and matches_spec(task, service) else 0
        is_counted = matches_spec(task, service) and not predates_start(task, service)  # as for `max_attempts`
        restarts = task.restarts + ended_by_itself(task) if is_counted else 0
    return Task(
        id=id,
        service_id=service.id,
        service_name=service.name,
        slot=slot,
        node_id=node_id,
        spec=service.spec.task_template,
        service_spec_version=service.spec_version,
        ports=service.spec.endpoint_spec.ports,
        service_labels=labels_for_templates(service.spec),
        port_hint=last_port,
        failures=failures,
        restarts=restarts,
        image_id=service.image_id,
        container_token=service.container_token,
        volumes_token=service.volumes_token,
        needs_pin=bool(service.image_id) and is_rolling_back(service),
        job_iteration=job_status_of(service).iteration,
        status=pending_status(wall),
        desired_state=desired,
    )


def set_desired(task: Task, desired: TaskState) -> tuple[Advance, ...]:
    """Return the operation that raises the task's desired state, or () if it is already that high."""
    return (Advance(task_id=task.id, desired_state=desired),) if task.desired_state < desired else ()


def set_all_desired(tasks: Sequence[Task], desired: TaskState) -> tuple[Advance, ...]:
    return tuple(operation for task in tasks for operation in set_desired(task, desired))


def why_ended(task: Task) -> str:
    """Describe how the task ended, such as `exit status 1`."""
    status = task.status
    if status.state is TaskState.FAILED and status.exit_code:
        return f"exit status {status.exit_code}"
    if status.state is TaskState.REJECTED:
        return f"rejected: {status.error}" if status.error else "rejected"
    if status.state is TaskState.COMPLETE:
        return "completed"
    if status.state is TaskState.SHUTDOWN:
        return "its node was stopped"
    return status.error or status.state.word.lower()


def task_name(task: Task, node: Node | None = None) -> str:
    """Return the task's name for messages, such as `web.2`, or `agent on n3` for a global service."""
    if task.slot:
        return task.name
    return f"{task.service_name} on {node.name if node is not None else task.node_id}"
