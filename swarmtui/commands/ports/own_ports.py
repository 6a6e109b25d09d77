"""Records for other clusters which of the file's ports are meant for the project's own services (`own_port_rules`)."""

from collections.abc import Collection
from contextlib import suppress

from swarmtui.commands.framework.command import Context
from swarmtui.commands.loading.cluster_files import read_unselected_services
from swarmtui.commands.loading.loaded_project import LoadedProject, SelectedFiles
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.ports.own_port_rules import OwnPortFacts, choose_own_ports
from swarmtui.commands.ports.zero_replicas import zero_replicas_after
from swarmtui.datadir.markers.own_ports import OwnPorts, own_ports_marker, read_own_ports
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec, replicas_of
from swarmtui.util.errors import ExpectedError


def all_services(project: LoadedProject) -> list[ServiceSpec]:
    """Return the services of the project's own files, also those that the command does not select."""
    if project.ports is not None:
        return list(project.ports.services.values())
    assert isinstance(project.source, SelectedFiles)
    file = project.source.file
    return [*file.services.values(), *read_unselected_services(project.source.resolved, file)]


async def find_scaled_to_zero(context: Context, options: UpOptions, project: LoadedProject) -> frozenset[str]:
    """Name the services that will have no replicas after this command."""
    earlier = await _read_zero_by_commands(context, project)
    zero = zero_replicas_after(options, project.services.values(), earlier)
    return zero.by_files | zero.by_commands


async def record_own_ports(context: Context, options: UpOptions, project: LoadedProject, *, is_running: bool) -> None:
    if project.selection is None or project.file is None:
        return
    recorded = read_own_ports(project.directory)
    # Asking the cluster takes time, and is needed only to see whether a recorded service has been scaled up since.
    # A 0 from `swarmtui scale` needs no record, because the running host skips that service (`find_guarded_ports`).
    earlier = await _read_zero_by_commands(context, project) if recorded.scaled_to_zero else ()
    services = all_services(project)
    facts = OwnPortFacts(
        services=services,
        selected_names=project.services.keys(),
        disabled_names=project.file.disabled_services,
        zero=zero_replicas_after(options, services, earlier),
        recorded_ports=recorded.ports if is_running else (),
        moved=project.ports.table if project.ports is not None else None,
    )
    marker = choose_own_ports(facts)
    with suppress(OSError):  # `up` reports a directory that is not writable
        own_ports_marker(project.directory).write(marker if marker != OwnPorts() else None, durable=False)


async def _read_zero_by_commands(context: Context, project: LoadedProject) -> Collection[str]:
    """Name the services that earlier commands have scaled to 0. A running cluster is more current than the record."""
    if project.existing_cluster is not None and context.machine.is_running(project.directory):
        with suppress(ExpectedError):
            async with context.machine.connect(project.directory) as cluster:
                services = await cluster.services.list()
            return [service.name for service in services if _is_zero_by_command(service)]
    return read_own_ports(project.directory).scaled_to_zero


def _is_zero_by_command(service: Service) -> bool:
    has_replicas_in_file = service.file_spec is not None and replicas_of(service.file_spec.mode) != 0
    return has_replicas_in_file and replicas_of(service.mode) == 0
