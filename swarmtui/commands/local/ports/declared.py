"""Lists the ports that the project's files give to its services, for the guard (`health.ports.guarded`).

The ports of a service that is not meant to run are declared too, as *optional*. They are guarded only once the service
is deployed with replicas, so that `scale db=1` or `start db` needs no further `up`. While the store lacks the service,
or no cluster runs, only that flag tells the rule that the service is not meant to run.
"""

from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.local.ports.earlier_declared import keep_earlier_ports
from swarmtui.commands.local.ports.moved.choose import fixed_ports, reachable_ports
from swarmtui.commands.local.ports.zero_replicas import wanted_replicas
from swarmtui.commands.workspace.loading.all_services import all_services
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.datadir.markers.manual_counts import read_manual_counts
from swarmtui.datadir.markers.own_ports import read_own_ports
from swarmtui.objects.moved_ports.table import NO_MOVED_PORTS, PortTable
from swarmtui.objects.own_ports import DeclaredPort
from swarmtui.objects.specs import ServiceSpec


def read_declared_ports(project: LoadedProject, options: UpOptions) -> list[DeclaredPort]:
    """Return the ports of all services, also of those that the command does not select."""
    specs = all_services(project)
    table = project.ports.table if project.ports is not None else NO_MOVED_PORTS  # of --free-ports
    manual_counts = read_manual_counts(project.directory)
    ports = []
    for spec in specs:
        is_selected = spec.name in project.services
        is_at_zero = wanted_replicas(spec, manual_counts.get(spec.name), options, is_selected=is_selected) == 0
        is_disabled = spec.name in project.disabled_names and not is_selected  # naming a service enables it
        ports += ports_of_service(spec, table, is_at_zero=is_at_zero, is_disabled=is_disabled)

    known_names = {spec.name for spec in specs}
    earlier = read_own_ports(project.directory).declared
    unreadable_names = project.unselected_names - known_names  # `all_services` has left them out
    return ports + keep_earlier_ports(
        earlier, current=ports, known_names=known_names, unreadable_names=unreadable_names
    )


def ports_of_service(spec: ServiceSpec, table: PortTable, *, is_at_zero: bool, is_disabled: bool) -> list[DeclaredPort]:
    """Return the ports at which the service is reached or listens now, and its old ones."""
    numbers = sorted({*reachable_ports([spec]), *fixed_ports([spec])})
    current = [DeclaredPort(number, spec.name, is_optional=is_at_zero or is_disabled) for number in numbers]
    # A program may still have an old number in its code. --free-ports asks to stay apart from other checkouts, so a
    # disabled profile does not make that number optional.
    old_numbers = [change.old for change in table.tcp_changes if change.service == spec.name]
    old = [DeclaredPort(number, spec.name, is_optional=is_at_zero) for number in old_numbers]
    return current + old
