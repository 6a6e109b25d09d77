"""Decides which of the file's ports to watch for a wrong server: the old ports, and those that are taken."""

from collections.abc import Collection, Iterable

from msgspec import Struct

from swarmtui.objects.addresses import fixed_process_ports
from swarmtui.objects.file_labels import is_from_project
from swarmtui.objects.fixed_ports import fixed_target_port, is_bound_directly
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.records import Service, Task
from swarmtui.objects.specs import replicas_of
from swarmtui.objects.states import TaskState


class WatchedPort(Struct, frozen=True):
    """A port that the file gives to `service`. `new_port` is 0 unless this is the old number of a moved port."""

    service: str
    new_port: int = 0
    is_served: bool = False  # whether the cluster has the service at `new_port`; if so, `--no-deps` excuses no task
    can_move: bool = True  # with --free-ports


def find_watched_ports(
    services: Iterable[Service], tasks: Collection[Task], table: PortTable, taken: Iterable[tuple[int, str]]
) -> dict[int, WatchedPort]:
    """Return the watched ports by their numbers. Each of the `taken` ones comes with its service's name."""
    by_name = {service.name: service for service in services}
    watched_ports = {}
    for change in table.tcp_changes:
        service = by_name.get(change.service)
        if service is None:
            watched_ports[change.old] = WatchedPort(change.service, change.new)
        elif not is_given_up(service) and not _runs_on_host_network(service, tasks):
            watched_ports[change.old] = WatchedPort(change.service, change.new, is_served=not service.left_out)
    for port, name in taken:
        service = by_name.get(name)
        if service is not None and is_from_project(service) and not service.wants_none:
            fixed_ports = map(fixed_target_port, service.spec.endpoint_spec.ports)
            watched_ports[port] = WatchedPort(name, can_move=port not in fixed_ports)
    return watched_ports


def is_given_up(service: Service) -> bool:
    """Whether the user may want another server in the service's place, after `stop db` or with 0 replicas.

    A stop of the whole project does not ask for that. A `stop db` ends once db starts, also as a dependency.
    Another checkout's cluster refuses the tasks even so, unless the service has 0 replicas (`guarded`).
    """
    return (service.stopped and service.stopped_by_name) or replicas_of(service.mode) == 0


def _runs_on_host_network(service: Service, tasks: Iterable[Task]) -> bool:
    """Such a container listens on the old port itself, and usually as a user whose processes we cannot inspect."""
    if service.spec.task_template.container_spec.network_mode != "host":
        return False
    return any(task.service_id == service.id and _has_program(task) for task in tasks)


def ports_of_failed_tasks(tasks: Collection[Task]) -> dict[int, str]:
    """Return the ports that a failed task or its engine had to bind, and that no task has now, each with its service.

    A server exits if its port is taken, so these are the only sign of that.
    """
    failed = [task for task in tasks if task.status.state in (TaskState.FAILED, TaskState.REJECTED)]
    if not failed:
        return {}
    started_names = {task.name for task in tasks if _has_program(task)}
    unreplaced = (task for task in failed if task.name not in started_names)
    return {port: task.service_name for task in unreplaced for port in _bound_ports(task)}


def _has_program(task: Task) -> bool:
    return TaskState.STARTING <= task.status.state <= TaskState.RUNNING


def _bound_ports(task: Task) -> list[int]:
    if not task.spec.is_container:
        return fixed_process_ports(task)
    return [port.published_port for port in task.ports if port.protocol == "tcp" and is_bound_directly(port)]
