"""Finds the failing dependency that keeps a service's new tasks from starting."""

from collections.abc import Sequence
from typing import Protocol

from msgspec import Struct

from swarmtui.health.troubles import Trouble, TroubleKind, Wording
from swarmtui.health.verdict import judge_service
from swarmtui.objects.dependencies import RecordLookup, describe_waiting, make_lookup, unmet_dependencies
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.specs import Dependency
from swarmtui.objects.states import TaskState


class ObstacleRecords(Protocol):
    @property
    def nodes(self) -> Sequence[Node]: ...
    @property
    def services(self) -> Sequence[Service]: ...
    @property
    def tasks(self) -> Sequence[Task]: ...


class Obstacle(Struct, frozen=True):
    """The dependencies that a service waits for, and the trouble that keeps one from being met."""

    unmet: tuple[Dependency, ...]
    trouble: Trouble

    def __str__(self) -> str:
        return f"it {describe_waiting(self.unmet)} ({self.trouble.text})"


def find_obstacle(service: Service, view: ObstacleRecords, now: float) -> Obstacle | None:
    """Return the dependency that keeps new tasks of the service from starting, unless it only needs more time."""
    lookup = make_lookup(view.services, view.tasks, view.nodes, now)
    for awaited_service in unmet_services(service, lookup):
        if trouble := diagnose_unmet(awaited_service, lookup, view.nodes):
            return Obstacle(unmet_dependencies(service.awaited, lookup), trouble)
    return None


def is_coming_up(service: Service, view: ObstacleRecords, now: float) -> bool:
    """Whether some of the service's tasks are not ready yet, and may only need more time.

    A wait for a port counts, because the port may be free by now.
    """
    service_tasks = [task for task in view.tasks if task.service_id == service.id]
    desired_tasks = (task for task in service_tasks if task.desired_state <= TaskState.RUNNING)
    if not any(task.status.state < TaskState.RUNNING for task in desired_tasks):
        return False
    trouble = judge_service(service, service_tasks, view.nodes).trouble(now)
    if trouble is None and (obstacle := find_obstacle(service, view, now)):
        trouble = obstacle.trouble
    return trouble is None or trouble.kind is TroubleKind.WAITING


def diagnose_unmet(service: Service, lookup: RecordLookup, nodes: Sequence[Node]) -> Trouble | None:
    """Return the trouble of a service that others are waiting for, or None if it only needs more time.

    A stopped service is awaited only by those that need it to complete, which it cannot do until it is started.
    """
    name = service.name
    if service.stopped:
        advice = f"run it with: swarmtui start {name}"
        return Trouble(name, TroubleKind.FAILED, "stopped and has not completed", advice, Wording.IS)
    return judge_service(service, lookup.tasks(service.id), nodes).trouble(lookup.wall)


def unmet_services(service: Service, lookup: RecordLookup) -> list[Service]:
    """Return the services that a new task would wait for, directly or indirectly."""
    services = [service]
    for dependent in services:  # the list grows during the loop
        for dependency in unmet_dependencies(dependent.awaited, lookup):
            awaited_service = lookup.service(dependency.service)
            if awaited_service is not None and awaited_service not in services:
                services.append(awaited_service)
    return services[1:]
