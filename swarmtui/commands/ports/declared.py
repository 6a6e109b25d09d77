"""Lists the ports that the project's files give to its services, for the guard (`health.ports.guarded`).

The ports of a service that is not meant to run are declared too, as *optional*. They are guarded only once the service
is deployed with replicas, so that `scale db=1` or `start db` needs no further `up`.
"""

from collections.abc import Collection

from swarmtui.commands.loading.all_services import all_services
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.ports.moved.choose import fixed_ports, reachable_ports
from swarmtui.commands.ports.zero_replicas import last_known_replicas
from swarmtui.datadir.markers.manual_counts import read_manual_counts
from swarmtui.datadir.markers.own_ports import read_own_ports
from swarmtui.objects.moved_ports.table import NO_MOVED_PORTS, PortTable
from swarmtui.objects.own_ports import DeclaredPort
from swarmtui.objects.specs import ServiceSpec


def read_declared_ports(project: LoadedProject) -> list[DeclaredPort]:
    """Return the ports of all services, also of those that the command does not select."""
    specs = all_services(project)
    table = project.ports.table if project.ports is not None else NO_MOVED_PORTS  # of --free-ports
    manual_counts = read_manual_counts(project.directory)
    ports = []
    for spec in specs:
        is_at_zero = last_known_replicas(spec, manual_counts.get(spec.name)) == 0
        is_inactive = _has_inactive_profile(spec.name, project)
        ports += ports_of_service(spec, table, is_at_zero=is_at_zero, is_inactive=is_inactive)
    return ports + _ports_of_unread_services(project, specs, ports)


def ports_of_service(spec: ServiceSpec, table: PortTable, *, is_at_zero: bool, is_inactive: bool) -> list[DeclaredPort]:
    """Return the ports at which the service is reached or listens now, and its old ones."""
    numbers = sorted({*reachable_ports([spec]), *fixed_ports([spec])})
    current = [DeclaredPort(number, spec.name, is_optional=is_at_zero or is_inactive) for number in numbers]
    # A program may still have an old number in its code. --free-ports asks to stay apart from other checkouts, so an
    # inactive profile does not make that number optional.
    old_numbers = [change.old for change in table.tcp_changes if change.service == spec.name]
    old = [DeclaredPort(number, spec.name, is_optional=is_at_zero) for number in old_numbers]
    return current + old


def _has_inactive_profile(name: str, project: LoadedProject) -> bool:
    """A service that the command names counts as active, whatever its profile."""
    return project.file is not None and name in project.file.disabled_services and name not in project.services


def _ports_of_unread_services(
    project: LoadedProject, read_specs: Collection[ServiceSpec], read_ports: Collection[DeclaredPort]
) -> list[DeclaredPort]:
    """Return what an earlier `up` has declared for other services, except the ports that have a new owner."""
    read_names = {spec.name for spec in read_specs}
    read_numbers = {port.number for port in read_ports}
    unselected_names = project.file.inactive_services if project.file is not None else ()
    kept = []
    for port in read_own_ports(project.directory).declared:
        if port.service in read_names or port.number in read_numbers:
            continue
        if port.service in unselected_names:  # the files have it, but it cannot be read now
            kept.append(port)
        else:  # the files lack it, but it may still run, as after `up -f tools.yaml`
            kept.append(DeclaredPort(port.number, port.service, is_optional=True))
    return kept
