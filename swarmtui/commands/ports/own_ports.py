"""Records for other clusters which of the file's ports are meant for the project's own services (`own_port_rules`)."""

from contextlib import suppress

from swarmtui.commands.framework.command import Context
from swarmtui.commands.loading.all_services import all_services
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.ports.own_port_rules import OwnPortFacts, choose_own_ports
from swarmtui.commands.ports.zero_replica_rules import zero_replicas_after
from swarmtui.commands.ports.zero_replicas import find_scaled_up
from swarmtui.datadir.markers.own_ports import OwnPorts, own_ports_marker, read_own_ports


async def record_own_ports(context: Context, options: UpOptions, project: LoadedProject, *, is_running: bool) -> None:
    """Replace the record. If the cluster `is_running`, the services of the last record may still run."""
    if project.selection is None or project.file is None:
        return  # A temporary cluster has no record, and one that is resumed without its files keeps the last.
    last_record = read_own_ports(project.directory)
    recorded_at_zero = set(last_record.scaled_to_zero)
    scaled_up = await find_scaled_up(context, project, recorded_at_zero)
    services = all_services(project)
    facts = OwnPortFacts(
        services=services,
        selected_names=project.services.keys(),
        disabled_names=project.file.disabled_services,
        zero=zero_replicas_after(options, services, earlier=recorded_at_zero - scaled_up),
        recorded_ports=last_record.ports if is_running else (),
        moved=project.ports.table if project.ports is not None else None,
    )
    new_record = choose_own_ports(facts)
    with suppress(OSError):  # `up` reports a directory that is not writable
        own_ports_marker(project.directory).write(new_record if new_record != OwnPorts() else None, durable=False)


async def recheck_zeros_after_start(context: Context, options: UpOptions, project: LoadedProject) -> None:
    """Write the record a second time, because a stopped cluster could not say whether a service has been scaled up."""
    if read_own_ports(project.directory).scaled_to_zero:
        await record_own_ports(context, options, project, is_running=True)
