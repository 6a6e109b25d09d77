"""Reads and extends the table of moved ports that a cluster keeps (`markers.moved_ports`).

The table covers the whole file, so it does not matter which services a command selects. A port keeps its number for as
long as the cluster exists. The exception is a number that another program has taken when `up` starts the cluster. While
the cluster runs, the table only grows, because its tasks keep the addresses with which they started.
"""

from collections.abc import Callable, Collection, Iterable
from pathlib import Path

import attrs

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.ports.moved.apply import with_moved_ports
from swarmtui.commands.local.ports.moved.choose import choose_table, fixed_ports, movable_ports, reachable_ports
from swarmtui.commands.local.ports.moved.reservations import Reservations, is_unused
from swarmtui.commands.workspace.loading.cluster_files import read_unselected_services
from swarmtui.commands.workspace.loading.inherited import inherited_variables
from swarmtui.commands.workspace.loading.loaded_project import ChosenPorts, LoadedProject, SelectedFiles
from swarmtui.datadir.markers.moved_ports import has_port_table, read_port_table
from swarmtui.objects.moved_ports.table import NO_MOVED_PORTS, PortTable
from swarmtui.objects.specs import ServiceSpec
from swarmtui.project.cluster_file import ClusterFile
lazy from swarmtui.commands.framework.machine_api import Machine


def with_free_ports(
    place: Place, machine: Machine, project: LoadedProject, reservations: Reservations, *, starts_cluster: bool
) -> LoadedProject:
    """Return the project with its remembered ports, and with free ones where it has none. Raises CommandFailed."""
    assert isinstance(project.source, SelectedFiles)
    file = project.source.file
    unselected = {spec.name: spec for spec in read_unselected_services(project.source.resolved, file)}
    whole_file = attrs.evolve(file, services={**file.services, **unselected})
    services = whole_file.services.values()
    earlier = _remembered_table(machine, project)
    lost_keys = find_lost_numbers(earlier, services, is_unused) if starts_cluster else {}
    # Ask only now. If the cluster has just started, it is the one that holds those ports.
    is_running = not project.is_copy and machine.is_running(project.directory)
    if is_running:
        lost_keys = {}
    if is_running and not has_port_table(project.directory) and any(any(movable_ports(spec)) for spec in services):
        problem = "the cluster is running with the file's ports, and its tasks would keep the old addresses"
        raise CommandFailed(f"{problem}; to give it free ports, first run: swarmtui down")

    reservations.avoid({*reachable_ports(services), *fixed_ports(services)})
    reservations.avoid({*numbers for numbers in earlier.numbers.values()})
    kept_numbers = {key: numbers for key, numbers in earlier.numbers.items() if key not in lost_keys}
    table = choose_table(services, reservations.reserve_range, kept_numbers)
    # An orphan may still run, and a service of the file that cannot be read may have been started before.
    is_cold_start = starts_cluster and not is_running
    unread_names = set(file.inactive_services).difference(unselected)
    table = with_earlier_changes(table, earlier, unread_names if is_cold_start else None)

    notes = [
        f"port {earlier.numbers[key][0]} of {name} is taken now, so it moves to {table.numbers[key][0]}"
        for key, name in lost_keys.items()
    ]
    moved = _with_table(place, whole_file, table, project.env_file)
    selected = {name: moved.services[name] for name in file.services}
    project = project.with_file(attrs.evolve(file, services=selected, notes=(*file.notes, *notes)))
    new_numbers = (number for key, numbers in table.numbers.items() if key not in kept_numbers for number in numbers)
    return attrs.evolve(project, ports=ChosenPorts(table, moved.services, frozenset(new_numbers)))


def find_lost_numbers(
    table: PortTable, services: Iterable[ServiceSpec], is_free: Callable[[int], bool]
) -> dict[str, str]:
    """Return the keys of the ports whose numbers are not free, each with its service's name."""
    lost_keys = {}
    for spec in services:
        for port in movable_ports(spec):
            used_numbers = table.numbers.get(port.key, ())[: len(port.old_numbers) or 1]
            if not all(map(is_free, used_numbers)):
                lost_keys[port.key] = spec.name
    return lost_keys


def with_earlier_changes(table: PortTable, earlier: PortTable, names: Collection[str] | None) -> PortTable:
    """Add the earlier changes that the table lacks: those of the services with these `names`, or of all for None."""
    old_ports = {change.old for change in table.changes}
    missing = (change for change in earlier.changes if change.old not in old_ports)
    kept = (change for change in missing if names is None or change.service in names)
    return attrs.evolve(table, changes=(*table.changes, *kept))


def with_remembered_ports(place: Place, machine: Machine, project: LoadedProject) -> LoadedProject:
    """Return the project with the ports that its cluster has now. No number is chosen."""
    table = _remembered_table(machine, project)
    if not table.numbers or project.file is None:
        return project
    return project.with_file(_with_table(place, project.file, table, project.env_file))


def _remembered_table(machine: Machine, project: LoadedProject) -> PortTable:
    """A copy's table has the original's numbers, and so does not count."""
    if project.is_copy or not project.cluster_exists:
        return NO_MOVED_PORTS
    return read_port_table(project.directory, machine.manifest(project.directory).id)


def _with_table(place: Place, file: ClusterFile, table: PortTable, env_file: Path) -> ClusterFile:
    inherited = inherited_variables(file, env_file.parent, place.environment)
    return with_moved_ports(file, table, inherited)
