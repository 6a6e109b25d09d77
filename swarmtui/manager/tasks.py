"""Finds, creates and names tasks for the leader. `objects.slots` says what their states mean."""

from collections.abc import Sequence

from swarmtui.manager.allocator import pending_status
from swarmtui.objects.compose_containers import may_reuse_container
from swarmtui.objects.jobs import job_status_of
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.operations import Advance
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.secret_references import without_values
from swarmtui.objects.slots.exits import failure_streak, first_failure_after
from swarmtui.objects.slots.lifecycle import creation_order, ended_by_itself, has_ended
from swarmtui.objects.slots.restart_rule import is_attempt
from swarmtui.objects.states import TaskCause, TaskState
from swarmtui.objects.templates import labels_for_templates
from swarmtui.objects.updates import is_rolling_back
from swarmtui.objects.versions import version_label
from swarmtui.store import Store

FAILURE_RESET_S = 10.0
"""Once a task has been healthy for this long, its slot's count of consecutive failures is reset."""


def consecutive_failures(task: Task) -> int:
    """Count the slot's consecutive failures, including this task's. A kill by the user begins a new count."""
    if task.status.healthy_s >= FAILURE_RESET_S or task.status.ended_by_user:
        return 1
    return task.failures + 1


def was_assigned(task: Task) -> bool:
    """Whether the task has been assigned to a node, so that an agent may know of it."""
    return bool(task.node_id) and task.status.state >= TaskState.ASSIGNED


def is_stopped(task: Task, node_is_gone: bool) -> bool:
    """Whether the task cannot have a running process: it ended, was never assigned or lost its node."""
    return has_ended(task) or not was_assigned(task) or node_is_gone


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
    placed_tasks = (other for other in slot_tasks(store, slot_key(task)) if other.node_id)
    last = max(placed_tasks, key=creation_order, default=None)
    # The slot's last container is of no use if the new task's container spec differs from it.
    if last is None or without_values(last.spec.container_spec) != without_values(task.spec.container_spec):
        return ""
    return last.node_id


def new_task(
    service: Service, id: str, *, slot: int, node_id: str, history: Sequence[Task], desired: TaskState, wall: float
) -> Task:
    """Build a slot's next task. It inherits its preferred port and its failure and restart counts from `history`.

    `history` has the slot's tasks `in_succession`.
    """
    last = history[-1] if history else None
    attempts = [task for task in history if is_attempt(task, service)]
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
        port_hint=_last_port(history),
        failures=_inherited_failures(last, service) if last else 0,
        restarts=_inherited_restarts(last, service) if last else 0,
        streak=failure_streak(attempts, wall),
        first_failure=_inherited_first_failure(last, service, wall) if last else "",
        image_id=service.image_id,
        follows_compose=service.follows_compose,
        container_token=service.container_token,
        volumes_token=service.volumes_token,
        needs_pin=bool(service.image_id) and is_rolling_back(service),  # a rollback must run exactly the earlier image
        job_iteration=job_status_of(service).iteration,
        ordered_by=_last_order(service) if service.spec.task_template.container_spec.pre_start else 0,
        status=pending_status(wall),
        desired_state=desired,
    )


def _last_port(history: Sequence[Task]) -> int:
    """Return the port that the slot had last, or 0. A task that never started passes on the port that it preferred."""
    ports = (task.status.port or task.port_hint for task in reversed(history))
    return next(filter(None, ports), 0)


def _inherited_failures(last: Task, service: Service) -> int:
    """Return the slot's consecutive failures. A task that was stopped, or is of another version, ends the series."""
    return consecutive_failures(last) if ended_by_itself(last) and matches_spec(last, service) else 0


def _inherited_restarts(last: Task, service: Service) -> int:
    """Return the slot's restarts. They begin anew once another version is applied, or the service is started.

    Replacing a task that was stopped, as for a drain, is no restart, because its program has not ended by itself.
    """
    if not is_attempt(last, service):
        return 0
    return last.restarts + 1 if ended_by_itself(last) else last.restarts


def _last_order(service: Service) -> int:
    """Return the log index at which the service was last changed or started, or its update was resumed."""
    resumed = service.update_status.since if service.update_status is not None else 0
    return max(service.spec_version, resumed, service.revived, *service.revived_slots.values())


def _inherited_first_failure(last: Task, service: Service, wall: float) -> str:
    """Return the ID of the task that began the slot's failures, or "".

    A new version of the service does not inherit it, because that version fails for its own reasons.
    """
    first_id = first_failure_after(last, wall)
    if not first_id or version_label(last.spec) != version_label(service.spec.task_template):
        return ""
    return first_id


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
        return "it had not started yet" if status.cause == TaskCause.WITHDRAWN else "its node was stopped"
    return status.error or status.state.word.lower()


def task_name(task: Task, node: Node | None = None) -> str:
    """Return the task's name for messages, such as `web.2`, or `agent on n3` for a global service."""
    if task.slot:
        return task.name
    node_name = node.name if node is not None else task.node_id
    return f"{task.service_name} on {node_name}"
