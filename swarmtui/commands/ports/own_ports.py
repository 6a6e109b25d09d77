"""Records for other clusters which of the file's ports are meant for the project's own services (`own_port_rules`)."""

from contextlib import suppress

from swarmtui.commands.framework.command import Context
from swarmtui.commands.loading.cluster_files import read_unselected_services
from swarmtui.commands.loading.loaded_project import LoadedProject, SelectedFiles
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.ports.own_port_rules import OwnPortFacts, choose_own_ports, scaled_to_zero_after
from swarmtui.datadir.markers.own_ports import OwnPorts, own_ports_marker, read_own_ports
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
    return scaled_to_zero_after(names, project.services.values(), options)


async def record_own_ports(context: Context, options: UpOptions, project: LoadedProject, *, is_running: bool) -> None:
    if project.selection is None or project.file is None:
        return
    earlier = read_own_ports(project.directory)
    scaled_to_zero = set()
    # Asking the cluster takes time, and is needed only to see whether a recorded service has been scaled up since.
    if earlier.scaled_to_zero:
        scaled_to_zero = await find_scaled_to_zero(context, options, project)
    facts = OwnPortFacts(
        earlier=earlier,
        is_running=is_running,
        services=all_services(project),
        selected_names=project.services.keys(),
        disabled_names=project.file.disabled_services,
        zero_after_command=scaled_to_zero,
        moved=project.ports.table if project.ports is not None else None,
    )
    marker = choose_own_ports(facts, options)
    with suppress(OSError):  # `up` reports a directory that is not writable
        own_ports_marker(project.directory).write(marker if marker != OwnPorts() else None, durable=False)
