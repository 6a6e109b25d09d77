"""Chooses the ports at which the program of `run` may reach the wrong server: all that would be guarded for a task."""

from collections.abc import Mapping

from swarmtui.commands.loading.all_services import all_services
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.ports.declared import read_declared_ports
from swarmtui.commands.ports.moved.choose import fixed_ports
from swarmtui.health.ports.guarded import choose_guarded_ports
from swarmtui.health.ports.watched import WatchedPort
from swarmtui.objects.moved_ports.table import NO_MOVED_PORTS
from swarmtui.objects.records import Service


def ports_to_watch(project: LoadedProject, stored: Mapping[str, Service]) -> dict[int, WatchedPort]:
    """`stored` are the running cluster's services by name. It is empty if no cluster runs."""
    table = project.ports.table if project.ports is not None else NO_MOVED_PORTS  # of --free-ports
    guarded = choose_guarded_ports(read_declared_ports(project), stored.values(), table)
    # The warning names the port's new number, or advises a move if one is possible.
    new_numbers = {change.old: change.new for change in table.tcp_changes}
    unmovable = fixed_ports(all_services(project))
    return {
        own.port: WatchedPort(own.service, new_numbers.get(own.port, 0), can_move=own.port not in unmovable)
        for own in guarded
    }
