"""Lists the ports that the project's files give to its services, for the guard (`health.ports.guarded`).

An *optional* port is guarded only while the running cluster has its service. A port is optional if its service:

- has 0 replicas;
- is not in this command's files, as with `up -f tools.yaml` after a plain `up`;
- has an inactive profile. The old number of a moved port is not optional then, because `--free-ports` asks to stay
  apart from other checkouts.
"""

from collections.abc import Collection, Iterable

from swarmtui.commands.loading.all_services import all_services
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.ports.moved.choose import fixed_ports, reachable_ports
from swarmtui.commands.ports.zero_replicas import last_known_replicas
from swarmtui.datadir.markers.manual_counts import read_manual_counts
from swarmtui.datadir.markers.own_ports import read_own_ports
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.own_ports import DeclaredPort
from swarmtui.objects.specs import ServiceSpec


def read_declared_ports(project: LoadedProject) -> list[DeclaredPort]:
    """Return the ports of all services, also of those that the command does not select."""
    specs = all_services(project)
    manual_counts = read_manual_counts(project.directory)
    with_replicas = {spec.name for spec in specs if last_known_replicas(spec, manual_counts.get(spec.name)) != 0}
    ports = current_ports(specs, required_names=with_replicas - _with_inactive_profile(project))
    if project.ports is not None:  # --free-ports has moved them
        ports += _old_ports(project.ports.table, required_names=with_replicas)
    ports += _ports_of_other_files(project, names_in_files={spec.name for spec in specs})
    return list(dict.fromkeys(ports))  # an old port can also be another file's


def current_ports(specs: Iterable[ServiceSpec], required_names: Collection[str]) -> list[DeclaredPort]:
    """Return the ports at which the services are reached now, and those that their programs bind themselves."""
    ports = []
    for spec in specs:
        for number in sorted({*reachable_ports([spec]), *fixed_ports([spec])}):
            ports.append(DeclaredPort(number, spec.name, is_optional=spec.name not in required_names))
    return ports


def _old_ports(table: PortTable, required_names: Collection[str]) -> list[DeclaredPort]:
    """Return the numbers that --free-ports has replaced, which a program may still have in its code."""
    return [
        DeclaredPort(change.old, change.service, is_optional=change.service not in required_names)
        for change in table.tcp_changes
    ]


def _ports_of_other_files(project: LoadedProject, names_in_files: Collection[str]) -> list[DeclaredPort]:
    """Return what an earlier `up` has declared for services that may still be running."""
    earlier = read_own_ports(project.directory).declared
    return [
        DeclaredPort(port.number, port.service, is_optional=True)
        for port in earlier
        if port.service not in names_in_files
    ]


def _with_inactive_profile(project: LoadedProject) -> set[str]:
    """A service that the command names counts as active, whatever its profile."""
    disabled = project.file.disabled_services if project.file is not None else ()
    return {name for name in disabled if name not in project.services}
