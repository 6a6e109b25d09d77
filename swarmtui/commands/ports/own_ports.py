"""Records for other clusters which of the file's ports are meant for the project's own services (`own_port_rules`)."""

from collections.abc import Collection
from contextlib import suppress

from swarmtui.commands.framework.command import Context
from swarmtui.commands.loading.all_services import all_services
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.ports.own_port_rules import OwnPortFacts, choose_own_ports
from swarmtui.commands.ports.scaled_to_zero import ask_for_zero_by_commands
from swarmtui.commands.ports.zero_replicas import zero_replicas_after
from swarmtui.datadir.markers.own_ports import OwnPorts, own_ports_marker, read_own_ports


async def record_own_ports(context: Context, options: UpOptions, project: LoadedProject, *, is_running: bool) -> None:
    """Replace the record. If the cluster `is_running`, the services of the last record may still run."""
    if project.selection is None or project.file is None:
        return  # A temporary cluster, or one without project files, has no ports of its own.
    recorded = read_own_ports(project.directory)
    still_at_zero = await _still_at_zero(context, project, recorded.scaled_to_zero)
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


async def recheck_zeros_after_start(context: Context, options: UpOptions, project: LoadedProject) -> None:
    """Before the start, the services of `up --scale db=0` were kept unchecked. Drop those that have replicas again."""
    if read_own_ports(project.directory).scaled_to_zero:
        await record_own_ports(context, options, project, is_running=True)


async def _still_at_zero(context: Context, project: LoadedProject, recorded: Collection[str]) -> Collection[str]:
    """Drop the recorded services that have got replicas again. If no cluster answers, keep them all.

    None is added. After `swarmtui scale db=0` the port stays in the record, so that it counts again after `db=1`.
    Meanwhile our host does not ask other clusters to refuse it (`find_guarded_ports`).
    """
    if not recorded:  # the usual case, which saves the time for a request
        return ()
    at_zero = await ask_for_zero_by_commands(context, project)
    return recorded if at_zero is None else at_zero.intersection(recorded)
