"""Records for other clusters which of the file's ports are meant for the project's own services (`own_port_rules`)."""

from contextlib import suppress

from swarmtui.commands.framework.command import Context
from swarmtui.commands.loading.cluster_files import read_unselected_services
from swarmtui.commands.loading.loaded_project import LoadedProject, SelectedFiles
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.ports.own_port_rules import OwnPortFacts, choose_own_ports
from swarmtui.commands.ports.zero_replicas import zero_by_earlier_commands, zero_replicas_after
from swarmtui.datadir.markers.own_ports import OwnPorts, own_ports_marker, read_own_ports
from swarmtui.objects.specs import ServiceSpec
from swarmtui.util.errors import ExpectedError


def all_services(project: LoadedProject) -> list[ServiceSpec]:
    """Return the services of the project's own files, also those that the command does not select.

    A temporary cluster has no files of its own, so its ports must have been chosen.
    """
    if project.ports is not None:
        return list(project.ports.services.values())
    assert isinstance(project.source, SelectedFiles)
    file = project.source.file
    return [*file.services.values(), *read_unselected_services(project.source.resolved, file)]


async def find_scaled_to_zero(context: Context, options: UpOptions, project: LoadedProject) -> frozenset[str]:
    """Name the services that will have no replicas after this command."""
    earlier = await _read_zero_by_earlier_commands(context, project)
    zero = zero_replicas_after(options, project.services.values(), earlier)
    return zero.by_files | zero.by_commands


async def record_own_ports(context: Context, options: UpOptions, project: LoadedProject, *, is_running: bool) -> None:
    if project.selection is None or project.file is None:
        return  # A temporary cluster, or one without project files, has no ports of its own.
    recorded = read_own_ports(project.directory)
    # Only `up --scale` adds a name to the record. After `swarmtui scale`, the running host skips the service by itself.
    still_at_zero = set(recorded.scaled_to_zero)
    if still_at_zero:  # Asking the cluster takes time, and most projects have nothing to check.
        still_at_zero &= await _read_zero_by_earlier_commands(context, project)
    services = all_services(project)
    facts = OwnPortFacts(
        services=services,
        selected_names=project.services.keys(),
        disabled_names=project.file.disabled_services,
        zero=zero_replicas_after(options, services, still_at_zero),
        recorded_ports=recorded.ports if is_running else (),
        moved=project.ports.table if project.ports is not None else None,
    )
    marker = choose_own_ports(facts)
    with suppress(OSError):  # `up` reports a directory that is not writable
        own_ports_marker(project.directory).write(marker if marker != OwnPorts() else None, durable=False)


async def correct_own_ports(context: Context, options: UpOptions, project: LoadedProject) -> None:
    """Record them again once the cluster has started, because it could not be asked whether a 0 still holds."""
    if read_own_ports(project.directory).scaled_to_zero:
        await record_own_ports(context, options, project, is_running=True)


async def _read_zero_by_earlier_commands(context: Context, project: LoadedProject) -> set[str]:
    """Ask the cluster. If it does not answer, use the record, which misses what has changed since the last `up`."""
    if project.existing_cluster is not None and context.machine.is_running(project.directory):
        with suppress(ExpectedError):
            async with context.machine.connect(project.directory) as cluster:
                return zero_by_earlier_commands(await cluster.services.list(), project.services)
    return set(read_own_ports(project.directory).scaled_to_zero)
