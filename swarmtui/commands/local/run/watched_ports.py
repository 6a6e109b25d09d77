"""Chooses the ports at which the program of `run` may reach the wrong server: all that would be guarded for a task."""

from collections.abc import Mapping

from msgspec.structs import replace

from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.local.ports.declared import read_declared_ports
from swarmtui.commands.local.ports.moved.choose import fixed_ports
from swarmtui.commands.workspace.loading.all_services import all_services
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.health.ports.guarded import choose_guarded_ports
from swarmtui.health.ports.watched import WatchedPort
from swarmtui.objects.moved_ports.table import NO_MOVED_PORTS
from swarmtui.objects.records import Service


def ports_to_watch(project: LoadedProject, options: UpOptions, stored: Mapping[str, Service]) -> dict[int, WatchedPort]:
    """`stored` are the running cluster's services by name. It is empty if no cluster runs."""
    table = project.ports.table if project.ports is not None else NO_MOVED_PORTS  # of --free-ports
    guarded = choose_guarded_ports(read_declared_ports(project, options), stored.values(), table)
    unmovable = fixed_ports(all_services(project))  # for the warning's advice
    return {number: replace(port, can_move=number not in unmovable) for number, port in guarded.items()}
