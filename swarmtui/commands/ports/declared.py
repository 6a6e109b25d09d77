"""Lists the ports that the project's files give to its services, for the guard (`health.ports.guarded`)."""

from collections.abc import Collection, Iterable

from swarmtui.commands.loading.all_services import all_services
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.ports.moved.choose import declared_ports, fixed_ports
from swarmtui.commands.ports.zero_replicas import last_known_replicas
from swarmtui.datadir.markers.manual_counts import read_manual_counts
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.own_ports import DeclaredPort
from swarmtui.objects.specs import ServiceSpec


def read_declared_ports(project: LoadedProject) -> list[DeclaredPort]:
    """Return the ports of all services, also of those that the command does not select.

    A port is optional if its service has 0 replicas or an inactive profile. It is then guarded only while the running
    cluster has that service with replicas. A service that is merely not selected is not optional.
    """
    specs = all_services(project)
    manual_counts = read_manual_counts(project.directory)
    at_zero = {spec.name for spec in specs if last_known_replicas(spec, manual_counts.get(spec.name)) == 0}
    with_inactive_profile = set(project.file.disabled_services if project.file is not None else ())
    disabled = with_inactive_profile.difference(project.services)  # naming a service activates it
    ports = current_ports(specs, optional_names=at_zero | disabled)
    if project.ports is not None:
        # --free-ports asks to stay apart from other checkouts, so an inactive profile makes no old port optional.
        ports += old_ports(project.ports.table, optional_names=at_zero)
    return ports


def current_ports(specs: Iterable[ServiceSpec], optional_names: Collection[str]) -> list[DeclaredPort]:
    """Return the published ports (the new numbers under --free-ports), and those that a program binds itself."""
    ports = []
    for spec in specs:
        published = declared_ports([spec]).keys()
        bound_by_program = fixed_ports([spec]).keys()
        numbers = sorted(published | bound_by_program)
        ports += [DeclaredPort(number, spec.name, is_optional=spec.name in optional_names) for number in numbers]
    return ports


def old_ports(table: PortTable, optional_names: Collection[str]) -> list[DeclaredPort]:
    """Return the numbers that --free-ports has replaced, which a program may still have in its code."""
    return [
        DeclaredPort(change.old, change.service, is_optional=change.service in optional_names)
        for change in table.tcp_changes
    ]
