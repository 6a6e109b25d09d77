"""Knows which of the file's ports are meant for the project's own services, and records that for other clusters.

The user asks for another server by scaling its service to 0. That lasts until the service is scaled up or reset.
A service of an inactive profile has no port either, unless it runs or the project's ports have moved.
"""

from contextlib import suppress

from swarmtui.commands.framework.command import Context
from swarmtui.commands.loading.cluster_files import read_unselected_services
from swarmtui.commands.loading.loaded_project import LoadedProject, SelectedFiles
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.ports.moved.choose import declared_ports
from swarmtui.datadir.markers.own_ports import OwnPort, OwnPorts, own_ports_marker, read_own_ports
from swarmtui.objects.specs import ServiceSpec, replicas_of
from swarmtui.util.errors import ExpectedError


def all_services(project: LoadedProject) -> list[ServiceSpec]:
    """Return the services of the project's own files, also those that the command does not select."""
    if project.ports is not None:
        return list(project.ports.services.values())
    assert isinstance(project.source, SelectedFiles)
    file = project.source.file
    return [*file.services.values(), *read_unselected_services(project.source.resolved, file)]


async def find_scaled_to_zero(context: Context, options: UpOptions, project: LoadedProject) -> set[str]:
    """Name the services that will have no replicas after this command."""
    names = set(read_own_ports(project.directory).scaled_to_zero)
    if project.existing_cluster is not None and context.machine.is_running(project.directory):
        with suppress(ExpectedError):
            async with context.machine.connect(project.directory) as cluster:
                stored = await cluster.services.list()
            changed = (service for service in stored if service.file_spec and replicas_of(service.file_spec.mode) != 0)
            names = {service.name for service in changed if replicas_of(service.mode) == 0}
    names -= set(options.reset)
    names |= {name for name, spec in project.services.items() if replicas_of(spec.mode) == 0}
    names -= {name for name, replicas in options.scale if replicas}
    return names | {name for name, replicas in options.scale if not replicas}


async def record_own_ports(context: Context, options: UpOptions, project: LoadedProject, *, is_running: bool) -> None:
    if project.selection is None or project.file is None:
        return
    earlier = read_own_ports(project.directory)
    named = {name for name, replicas in options.scale if not replicas}
    scaled_to_zero = set(named)
    if earlier.scaled_to_zero:  # otherwise the host knows of the others, and a plain `up` need not ask it
        scaled_to_zero = await find_scaled_to_zero(context, options, project)
    services = all_services(project)
    scaled_to_zero -= {spec.name for spec in services if replicas_of(spec.mode) == 0} - named  # a file may change
    still_running = {own.service for own in earlier.ports if is_running}
    disabled = set(project.file.disabled_services) - still_running
    ports = declared_ports(spec for spec in services if replicas_of(spec.mode) != 0 and spec.name not in disabled)
    served = set()
    if project.ports is not None:
        ports = {change.old: change.service for change in project.ports.table.tcp_changes}
        served = {*project.services, *(own.service for own in earlier.ports if own.is_served and is_running)}
    own_ports = (OwnPort(port, name, name in served) for port, name in ports.items() if name not in scaled_to_zero)
    marker = OwnPorts(tuple(own_ports), tuple(sorted(scaled_to_zero)))
    with suppress(OSError):  # `up` reports a directory that is not writable
        own_ports_marker(project.directory).write(marker if marker != OwnPorts() else None, durable=False)
