"""Decides whether a task's `depends_on` conditions are met. The managers and the status displays share these rules.

    service_started                   a task of it has been started
    service_healthy                   a task of it runs and is healthy
    service_completed_successfully    all its tasks have ended well

Only tasks of what the service is *now* count: while it is updated its dependents wait for the new ones. A service that is not
there, wants no tasks, or runs on a schedule, is nothing to wait for.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Iterable, Mapping

import attrs

from swarmtui.objects.health import HEALTHY_AFTER_S, check_of, is_unhealthy
from swarmtui.objects.jobs import run_of
from swarmtui.objects.matching import is_clean, is_revived
from swarmtui.objects.records import NODE_WAS_RESTARTED, Node, Service, Task
from swarmtui.objects.specs import Dependency, ReplicatedMode, ServiceSpec
from swarmtui.objects.states import DependencyCondition, NodeState, TaskState

Condition = DependencyCondition

WORDS: Mapping[Condition, str] = {
    Condition.STARTED: "to start",
    Condition.HEALTHY: "to be healthy",
    Condition.COMPLETED: "to complete",
}


@attrs.frozen
class Known:
    """What there is, as a store has it or an answer of one: services by name, tasks by their service's id, nodes by id, and
    the time of day."""

    service: Callable[[str], Service | None]
    tasks: Callable[[str], Iterable[Task]]
    node: Callable[[str], Node | None]
    wall: float


def wait_s(dependency: Dependency, known: Known) -> float:
    """0: it is there. Else after how many seconds it will be if nothing changes, infinite where something has to."""
    service = known.service(dependency.service)
    if service is None or service.wants_none or service.schedule:
        return 0.0
    own = [task for task in known.tasks(service.id) if is_clean(task, service, known.node(task.node_id))]
    own = [task for task in own if not is_revived(task, service)]
    if not dependency.required and any(_failed(task) for task in own):
        return 0.0
    match dependency.condition:
        case Condition.STARTED:
            return 0.0 if any(_has_started(task, known) for task in own) else math.inf
        case Condition.HEALTHY:
            return min((_healthy_in_s(task, known) for task in own), default=math.inf)
        case Condition.COMPLETED:
            return 0.0 if _is_complete(service, own) else math.inf


def unmet(depends_on: Iterable[Dependency], known: Known) -> tuple[Dependency, ...]:
    """What is not there yet. A service that has completed passes on what it needed itself: yesterday's migration does not tell that
    the database is up today."""
    needed, missing = list(depends_on), []
    for dependency in needed:  # which grows
        if wait_s(dependency, known) > 0:
            missing.append(dependency)
        elif dependency.condition is Condition.COMPLETED and dependency.required:
            service = known.service(dependency.service)
            if service is not None and not service.wants_none and not service.schedule:
                named = {one.service for one in needed}
                needed += [one for one in service.spec.depends_on if one.service not in named]
    return tuple(missing)


def waits_for(dependencies: Iterable[Dependency]) -> str:
    """`waits for db to be healthy and migrate to complete`."""
    return "waits for " + " and ".join(f"{one.service} {WORDS[one.condition]}" for one in dependencies)


def known_from(services: Iterable[Service], tasks: Collection[Task], nodes: Iterable[Node], wall: float) -> Known:
    """What these tables say."""
    by_name = {service.name: service for service in services}
    by_id = {node.id: node for node in nodes}
    by_service: dict[str, list[Task]] = {}

    def of_service(service_id: str) -> Iterable[Task]:
        if not by_service:  # most ask for none
            for task in tasks:
                by_service.setdefault(task.service_id, []).append(task)
        return by_service.get(service_id, ())

    return Known(by_name.get, of_service, by_id.get, wall)


def why_not_running(task: Task, known: Known) -> str:
    """What a task that is wanted waits for, in words: `waits for db to be healthy`, `not healthy yet: nothing listens on port 80`;
    "" if for nothing that could be told."""
    if task.desired_state is TaskState.READY and task.status.state <= TaskState.READY:
        service = known.service(task.service_name)
        missing = unmet(service.spec.depends_on, known) if service is not None else ()
        return waits_for(missing) if missing else ""
    if waits_for_volume(task):
        return task.status.error
    is_watched = task.status.state is TaskState.STARTING and check_of(task.spec.container_spec) is not None
    is_watched |= task.status.state is TaskState.PREPARING and task.spec.is_container  # its image is pulled
    return task.status.message if is_watched and task.desired_state is TaskState.RUNNING else ""


def waits_for_volume(task: Task) -> bool:
    """True while its node holds it back because an old task still uses its data. Its error says which."""
    return task.status.state is TaskState.READY and task.desired_state is TaskState.RUNNING and bool(task.status.error)


def _failed(task: Task) -> bool:
    return task.status.state in (TaskState.FAILED, TaskState.REJECTED) and task.status.error != NODE_WAS_RESTARTED


def _lives(task: Task, known: Known) -> bool:
    node = known.node(task.node_id)
    is_there = node is not None and node.status.state is not NodeState.DOWN
    return is_there and task.desired_state is TaskState.RUNNING and not task.status.state.is_terminal


def _has_started(task: Task, known: Known) -> bool:
    if task.status.state in (TaskState.STARTING, TaskState.RUNNING):
        return _lives(task, known)
    return task.status.state is TaskState.COMPLETE or (task.status.state is TaskState.FAILED and _failed(task))


def _healthy_in_s(task: Task, known: Known) -> float:
    if task.status.state is not TaskState.RUNNING or is_unhealthy(task) or not _lives(task, known):
        return math.inf
    if check_of(task.spec.container_spec) is not None:
        return 0.0  # or it would not be running
    age_s = known.wall - task.status.timestamp
    return max(0.0, HEALTHY_AFTER_S - age_s) if age_s >= 0 else 0.0  # the clock was put back: it ran before that


def _is_complete(service: Service, own: Iterable[Task]) -> bool:
    if service.is_job:
        return run_of(service, own).is_complete
    slots = {(task.slot, "" if task.slot else task.node_id) for task in own}
    done = {(task.slot, "" if task.slot else task.node_id) for task in own if task.status.state is TaskState.COMPLETE}
    wanted = service.mode.replicas if isinstance(service.mode, ReplicatedMode) else max(1, len(slots))
    return len(done) >= wanted


def names_of(specs: Iterable[ServiceSpec]) -> dict[str, tuple[str, ...]]:
    """What each service depends on, by name."""
    return {spec.name: tuple(one.service for one in spec.depends_on) for spec in specs}


def cycle_from(name: str, depends_on: Mapping[str, Iterable[str]]) -> list[str]:
    """The way from a service back to itself, itself at both ends; [] if there is none."""
    way: dict[str, str] = {}  # each service that was reached, and from where
    reached = [name]
    while reached:
        at = reached.pop()
        for following in depends_on.get(at, ()):
            if following == name:
                cycle = [name, at]
                while at != name:
                    at = way[at]
                    cycle.append(at)
                return cycle[::-1]
            if following not in way and following in depends_on:
                way[following] = at
                reached.append(following)
    return []


def in_order(names: Iterable[str], depends_on: Mapping[str, Iterable[str]]) -> list[list[str]]:
    """The services in groups, each after all that it depends on; within a group as they came."""
    left = dict.fromkeys(names)
    groups: list[list[str]] = []
    while left:
        ready = [
            name for name in left if not any(other in left and other != name for other in depends_on.get(name, ()))
        ]
        ready = ready or list(left)  # a cycle, made by hand
        groups.append(ready)
        for name in ready:
            del left[name]
    return groups
