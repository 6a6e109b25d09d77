"""Decides whether a task's `depends_on` conditions are met. The managers and the status displays share these rules.

    service_started                   one task of the dependency has been started
    service_healthy                   one of its tasks is running and healthy
    service_completed_successfully    all of its tasks have completed

Only tasks of the current spec count, so during an update dependents wait for the new tasks. A dependency that does not
exist, wants no tasks or runs on a schedule counts as met. The exception is a required dependency that must complete and
that the user has stopped: it is met only if its tasks did complete.
"""

import math
from collections.abc import Callable, Collection, Iterable, Mapping

from msgspec import Struct

from swarmtui.objects.causes import has_failed_step
from swarmtui.objects.engine_options import volume_owners
from swarmtui.objects.health import (
    enabled_health_check,
    is_unhealthy,
    seconds_in_state,
    seconds_until_stable,
)
from swarmtui.objects.jobs import run_progress
from swarmtui.objects.matching import matches_spec, predates_start
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.run_state import RunState
from swarmtui.objects.slots.lifecycle import ended_by_itself
from swarmtui.objects.specs import Dependency, ReplicatedMode, ServiceSpec, replicas_of
from swarmtui.objects.stacks import prefix_of, stack_of
from swarmtui.objects.states import DependencyCondition, NodeState, TaskCause, TaskState

Condition = DependencyCondition

CONDITION_TEXTS: Mapping[Condition, str] = {
    Condition.STARTED: "to start",
    Condition.HEALTHY: "to be healthy",
    Condition.COMPLETED: "to complete",
}

PORT_WAIT_CAUSES = (TaskCause.AWAITS_PORT, TaskCause.AWAITS_COMMAND)


class RecordLookup(Struct, frozen=True):
    """Lookups of services by name, tasks by service ID and nodes by ID, and the current wall-clock time."""

    service: Callable[[str], Service | None]
    tasks: Callable[[str], Iterable[Task]]
    node: Callable[[str], Node | None]
    wall: float


def seconds_until_met(dependency: Dependency, lookup: RecordLookup) -> float:
    """Return the seconds until the dependency is met: 0 if it is met now, infinity if time alone will not meet it."""
    service = lookup.service(dependency.service)
    if service is None or _is_waived(dependency, service):
        return 0.0
    tasks = _current_tasks(service, lookup)
    if not dependency.required and any(map(_has_failed, _last_attempts(tasks))):
        return 0.0
    match dependency.condition:
        case Condition.STARTED:
            if any(_is_started(task, lookup) for task in tasks):
                return 0.0
            return 0.0 if any(map(_has_exited, _last_attempts(tasks))) else math.inf
        case Condition.HEALTHY:
            return min((_seconds_until_healthy(task, lookup) for task in tasks), default=math.inf)
        case Condition.COMPLETED:
            return 0.0 if _is_complete(service, tasks) else math.inf


def _current_tasks(service: Service, lookup: RecordLookup) -> list[Task]:
    """Return the tasks that were created for the service's current spec.

    A service can return to an earlier spec, as in a rollback. The ended tasks from that earlier time match the spec
    again, but say nothing about the present, so they are omitted.
    """
    matching = []
    outdated: dict[str, list[Task]] = {}  # by slot
    for task in lookup.tasks(service.id):
        if not matches_spec(task, service, lookup.node(task.node_id)):
            outdated.setdefault(task.name, []).append(task)
        elif not predates_start(task, service):
            matching.append(task)
    return [task for task in matching if not any(_has_replaced(new, task) for new in outdated.get(task.name, ()))]


def _has_replaced(new: Task, old: Task) -> bool:
    """Whether `old` has ended, and `new` was both created and last written after it."""
    return old.status.state.is_terminal and new.spec_version > old.spec_version and new.version > old.version


def _is_waived(dependency: Dependency, service: Service) -> bool:
    """Whether the dependency counts as met regardless of its tasks, because the service is not meant to run now."""
    if service.schedule or replicas_of(service.mode) == 0:
        return True
    must_complete = dependency.required and dependency.condition is Condition.COMPLETED
    if must_complete and service.run_state is RunState.STOPPED:
        return False
    return service.stopped


def unmet_dependencies(depends_on: Iterable[Dependency], lookup: RecordLookup) -> tuple[Dependency, ...]:
    """Return the dependencies that are not met yet.

    If a dependency has completed, its own dependencies are checked too. For example, the database must still be up even
    if the migration that needs it ran yesterday.
    """
    needed = list(depends_on)
    missing = []
    for dependency in needed:  # The list grows during the loop.
        if seconds_until_met(dependency, lookup) > 0:
            missing.append(dependency)
        elif dependency.condition is Condition.COMPLETED and dependency.required:
            service = lookup.service(dependency.service)
            if service is not None and not service.wants_none and not service.schedule:
                needed_names = {other.service for other in needed}
                needed += [other for other in service.awaited if other.service not in needed_names]
    return tuple(missing)


def describe_waiting(dependencies: Iterable[Dependency]) -> str:
    """Describe dependencies, as in `waits for db to be healthy and migrate to complete`."""
    return f"waits for {_list_conditions(dependencies)}"


def _list_conditions(dependencies: Iterable[Dependency]) -> str:
    return " and ".join(f"{dependency.service} {CONDITION_TEXTS[dependency.condition]}" for dependency in dependencies)


def make_lookup(
    services: Iterable[Service], tasks: Collection[Task], nodes: Iterable[Node], wall: float
) -> RecordLookup:
    """Index these records for the functions of this module. `wall` is the current time in epoch seconds."""
    by_name = {service.name: service for service in services}
    by_id = {node.id: node for node in nodes}
    by_service: dict[str, list[Task]] = {}

    def tasks_of_service(service_id: str) -> Iterable[Task]:
        if not by_service:  # Index lazily, because most callers need no tasks.
            for task in tasks:
                by_service.setdefault(task.service_id, []).append(task)
        return by_service.get(service_id, ())

    return RecordLookup(by_name.get, tasks_of_service, by_id.get, wall)


def why_not_running(task: Task, lookup: RecordLookup) -> str:
    """Return what a task is waiting for, such as `waits for db to be healthy`, or "" if there is nothing to report."""
    if awaited := awaited_by(task, lookup):
        return f"waits for {awaited}"
    if is_kept_ready(task):
        return task.status.error
    if task.desired_state is TaskState.RUNNING and _reports_progress(task):
        return task.status.message
    return ""


def awaited_by(task: Task, lookup: RecordLookup) -> str:
    """Return the dependencies or the old task that hold a task back, such as `db to be healthy`, or ""."""
    if waits_for_port(task):  # its error says more than its dependencies' conditions
        return ""
    if task.desired_state is TaskState.READY and task.status.state <= TaskState.READY:
        service = lookup.service(task.service_name)
        return _list_conditions(unmet_dependencies(service.awaited, lookup)) if service is not None else ""
    if waits_for_volume(task) and task.status.cause == TaskCause.AWAITS_VOLUME:
        return task.status.detail
    return ""


def _reports_progress(task: Task) -> bool:
    """Whether the task is in a step that may take long, and that its status message describes."""
    if task.status.state is TaskState.STARTING:
        container = task.spec.container_spec
        return enabled_health_check(container) is not None or bool(container.pre_start or container.post_start)
    return task.status.state is TaskState.PREPARING and task.spec.is_container  # the image is being pulled


def waits_for_volume(task: Task) -> bool:
    """Whether the task is waiting for an older task to release a volume. The task's error has the details."""
    return is_kept_ready(task) and task.status.cause not in (*PORT_WAIT_CAUSES, TaskCause.AWAITS_HOST)


def waits_for_port(task: Task) -> bool:
    """Whether the task is waiting because another program has held the port of a dependency (`port_waits`)."""
    return is_kept_ready(task) and task.status.cause in PORT_WAIT_CAUSES


def is_kept_ready(task: Task) -> bool:
    """Whether the task's node keeps it from starting. The task's error says why."""
    return task.status.state is TaskState.READY and task.desired_state <= TaskState.RUNNING and bool(task.status.error)


def _last_attempts(tasks: Iterable[Task]) -> Iterable[Task]:
    """Return each slot's newest task that has ended or is being stopped. Earlier failures no longer matter."""
    ended = (task for task in tasks if task.status.state.is_terminal or task.desired_state > TaskState.RUNNING)
    return {task.name: task for task in sorted(ended, key=lambda task: task.spec_version)}.values()


def _has_failed(task: Task) -> bool:
    return ended_by_itself(task) and task.status.state is not TaskState.COMPLETE


def _is_alive(task: Task, lookup: RecordLookup) -> bool:
    """Whether the task has not ended and is not about to: it should run, and its node is up and not stopping."""
    node = lookup.node(task.node_id)
    is_node_up = node is not None and node.status.state is not NodeState.DOWN
    is_staying = task.desired_state is TaskState.RUNNING and task.status.cause != TaskCause.NODE_STOPPING
    return is_node_up and is_staying and not task.status.state.is_terminal


def _is_started(task: Task, lookup: RecordLookup) -> bool:
    if task.status.state is TaskState.STARTING and task.spec.is_container and not task.status.container_id:
        return False  # A dependent that shares its network or volumes would get those of the old container.
    return task.status.state in (TaskState.STARTING, TaskState.RUNNING) and _is_alive(task, lookup)


def _has_exited(task: Task) -> bool:
    if has_failed_step(task.status):
        return False
    return task.status.state is TaskState.COMPLETE or (task.status.state is TaskState.FAILED and _has_failed(task))


def _seconds_until_healthy(task: Task, lookup: RecordLookup) -> float:
    if task.status.state is not TaskState.RUNNING or is_unhealthy(task) or not _is_alive(task, lookup):
        return math.inf
    return seconds_until_stable(task.spec.container_spec, seconds_in_state(task, lookup.wall))


def _is_complete(service: Service, tasks: Iterable[Task]) -> bool:
    """Whether the job's run has completed or, for another service, a task has completed in every slot."""
    if service.is_job:
        return run_progress(service, tasks).is_complete
    slots = {(task.slot, "" if task.slot else task.node_id) for task in tasks}
    completed_tasks = (task for task in tasks if task.status.state is TaskState.COMPLETE)
    completed_slots = {(task.slot, "" if task.slot else task.node_id) for task in completed_tasks}
    required_count = service.mode.replicas if isinstance(service.mode, ReplicatedMode) else max(1, len(slots))
    return len(completed_slots) >= required_count


def names_to_complete(services: Iterable[Service]) -> set[str]:
    """Return the services that others depend on with `service_completed_successfully`."""
    dependencies = (dependency for service in services for dependency in service.spec.depends_on)
    return {dependency.service for dependency in dependencies if dependency.condition is Condition.COMPLETED}


def dependency_graph(specs: Iterable[ServiceSpec]) -> dict[str, tuple[str, ...]]:
    """Map each service's name to the names of the services that it depends on."""
    return {spec.name: tuple(dependency.service for dependency in spec.depends_on) for spec in specs}


def with_all_dependencies(names: Iterable[str], depends_on: Mapping[str, Iterable[str]]) -> set[str]:
    """Return the names, and those of the services that they depend on, even indirectly."""
    reached: set[str] = set()
    pending = list(names)
    while pending:
        name = pending.pop()
        if name not in reached:
            reached.add(name)
            pending += depends_on.get(name, ())
    return reached


def services_inheriting_mounts(owner: Service, services: Collection[Service]) -> set[str]:
    """Return the names of the services that inherit the owner's mounts through `volumes_from`, even indirectly."""
    names = [owner.name]
    for name in names:  # The list grows during the loop.
        for service in services:
            container = service.spec.task_template.container_spec
            owners = (
                prefix_of(stack_of(container.labels)) + service_name
                for service_name in volume_owners(container.engine_options)
            )
            if service.name not in names and name in owners:
                names.append(service.name)
    return set(names[1:])


def starting_order(chosen: Iterable[Service], all_services: Iterable[Service] = ()) -> list[list[Service]]:
    """Group the chosen services, dependencies first. They may be linked indirectly through `all_services`."""
    by_name = {service.name: service for service in chosen}
    graph = dependency_graph(service.spec for service in (*by_name.values(), *all_services))
    groups = ([by_name[name] for name in group if name in by_name] for group in topological_groups(graph, graph))
    return [group for group in groups if group]


def find_cycle(name: str, depends_on: Mapping[str, Iterable[str]]) -> list[str]:
    """Return a dependency cycle that starts and ends with `name`, or [] if there is none."""
    predecessors: dict[str, str] = {}  # the predecessor of each visited service
    stack = [name]
    while stack:
        current = stack.pop()
        for dependency in depends_on.get(current, ()):
            if dependency == name:
                cycle = [name, current]
                while current != name:
                    current = predecessors[current]
                    cycle.append(current)
                return cycle[::-1]
            if dependency not in predecessors and dependency in depends_on:
                predecessors[dependency] = current
                stack.append(dependency)
    return []


def topological_groups(names: Iterable[str], depends_on: Mapping[str, Iterable[str]]) -> list[list[str]]:
    """Sort services topologically into groups, each of which depends only on earlier ones. The sort is stable."""
    remaining = dict.fromkeys(names)
    groups: list[list[str]] = []

    def is_ready(name: str) -> bool:
        return not any(other in remaining and other != name for other in depends_on.get(name, ()))

    while remaining:
        ready = [name for name in remaining if is_ready(name)]
        if not ready:  # Break a dependency cycle, which manual changes can create.
            ready = list(remaining)
        groups.append(ready)
        for name in ready:
            del remaining[name]
    return groups
