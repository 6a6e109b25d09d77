"""Chooses the ports at which the program of `run` may reach the wrong server, by the same rule as for tasks."""

from collections.abc import Iterable, Mapping

from swarmtui.commands.loading.all_services import all_services
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.ports.moved.choose import declared_ports, fixed_ports
from swarmtui.commands.ports.zero_replicas import last_known_replicas
from swarmtui.commands.up.own_ports import ports_before_move
from swarmtui.datadir.markers.manual_counts import read_manual_counts
from swarmtui.health.ports.guarded import choose_guarded_ports
from swarmtui.health.ports.watched import WatchedPort
from swarmtui.objects.moved_ports.table import NO_MOVED_PORTS
from swarmtui.objects.own_ports import DeclaredPort
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec


def ports_to_watch(project: LoadedProject, stored: Mapping[str, Service]) -> dict[int, WatchedPort]:
    """`stored` are the running cluster's services by name. It is empty if no cluster runs."""
    specs = all_services(project)
    table = project.ports.table if project.ports is not None else NO_MOVED_PORTS  # of --free-ports
    declared = [*_current_ports(project, specs), *ports_before_move(table)]

    # The store has the counts of its services. For the others there is the file, and the stopped cluster's record.
    manual_counts = read_manual_counts(project.directory)
    not_in_store = [spec for spec in specs if spec.name not in stored]
    at_zero = [spec.name for spec in not_in_store if last_known_replicas(spec, manual_counts.get(spec.name)) == 0]
    guarded = choose_guarded_ports(declared, stored.values(), table, also_at_zero=at_zero)

    # The warning names the port's new number, or advises a move if one is possible.
    new_numbers = {change.old: change.new for change in table.tcp_changes}
    unmovable = fixed_ports(specs)
    return {
        own.port: WatchedPort(own.service, new_numbers.get(own.port, 0), can_move=own.port not in unmovable)
        for own in guarded
    }


def _current_ports(project: LoadedProject, specs: Iterable[ServiceSpec]) -> list[DeclaredPort]:
    """Return each service's published ports (the new numbers under --free-ports), and those that it binds itself."""
    inactive = project.file.disabled_services if project.file is not None else ()
    ports = []
    for spec in specs:
        numbers = declared_ports([spec]) | fixed_ports([spec])
        is_optional = spec.name in inactive and spec.name not in project.services  # `run` enables its own service
        ports += [DeclaredPort(number, spec.name, is_optional) for number in numbers]
    return ports
