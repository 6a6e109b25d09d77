"""The rules for a process that waits because another program holds the port of one of its dependencies.

Such a process would take that program for its dependency, so a migration would change the wrong database. The agent
asks the host before each start (`agent.port_wait`, `host.ports.dependency_check`), whichever command caused the start.

    the process                                       starts
    has not had to wait                               at once, even on the other program if the user has asked for that
    is a server or a scheduled run, and has waited    once the port is free
    runs once, like a migration, and has waited       at the next `up` or `start`, which would otherwise run it again
    has waited for a dependency that is now stopped   at the next `up` or `start`

A container reaches its dependencies through their network, and so needs no published port.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable

from swarmtui.objects.dependencies import names_to_complete, waits_for_port
from swarmtui.objects.fixed_ports import is_forwarded
from swarmtui.objects.records import Service, Task
from swarmtui.objects.specs import replicas_of
from swarmtui.objects.states import RestartCondition, TaskState

PORT_TAKEN_TIMEOUT_S = 1.5  # the port's holder may be exiting, and the host retries every second

FindService = Callable[[str], Service | None]
"""Returns the service with a name, if there is one."""


def index_by_name(services: Iterable[Service]) -> FindService:
    return {service.name: service for service in services}.get


def forwarded_ports(service: Service) -> list[int]:
    return [config.published_port for config in service.spec.endpoint_spec.ports if is_forwarded(config)]


def guarded_dependencies(service: Service, find: FindService) -> list[Service]:
    """Return the dependencies whose forwarded ports no other program may hold when a task of the service starts."""
    return [other for other in called_dependencies(service, find) if forwarded_ports(other) and not _is_replaced(other)]


def called_dependencies(service: Service, find: FindService) -> list[Service]:
    """Return the required dependencies that a process may connect to, also through other processes."""
    reached = {service.name: service}
    callers = [service]
    for caller in callers:  # The list grows during the loop.
        if caller.spec.task_template.is_container:
            continue
        for dependency in caller.awaited:
            other = find(dependency.service)
            if dependency.required and other is not None and other.name not in reached:
                reached[other.name] = other
                callers.append(other)
    return callers[1:]


def _is_replaced(dependency: Service) -> bool:
    """Whether the user may be running another server in its place, on purpose.

    A stop of the whole project does not ask for that.
    """
    return dependency.stopped_by_name or replicas_of(dependency.mode) == 0


def is_guarded(name: str, service: Service, find: FindService) -> bool:
    """Whether `name` is one of the service's `guarded_dependencies`."""
    return any(other.name == name for other in guarded_dependencies(service, find))


def runs_once(service: Service, services: Collection[Service], tasks: Iterable[Task]) -> bool:
    """Whether the service is known to be a program that completes, and that each `up` runs again."""
    if service.is_job:
        return not service.schedule
    if service.name in names_to_complete(services):
        return True
    if service.spec.task_template.restart_policy.condition is RestartCondition.ANY or service.spec.endpoint_spec.ports:
        return False
    return any(task.service_id == service.id and task.status.state is TaskState.COMPLETE for task in tasks)


def tasks_awaiting_command(service: Service, services: Collection[Service], tasks: Collection[Task]) -> list[Task]:
    """Return the service's tasks that have waited for a port, and that will not start by themselves."""
    waiting = [task for task in tasks if task.service_id == service.id and waits_for_port(task)]
    if not waiting or runs_once(service, services, tasks):
        return waiting
    find = index_by_name(services)
    return [task for task in waiting if not is_guarded(task.status.detail, service, find)]
