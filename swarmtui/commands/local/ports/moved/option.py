"""Decides whether a command moves the project's ports. Most do not, so this module imports little."""

from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.place import Place
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.datadir.markers.moved_ports import has_port_table, write_port_table
lazy from swarmtui.commands.framework.machine_api import Machine
lazy from swarmtui.commands.local.ports.moved.remembered import with_free_ports
lazy from swarmtui.commands.local.ports.moved.reservations import open_reservations

FREE_PORTS_VARIABLE = "SWARMTUI_FREE_PORTS"


def uses_free_ports(place: Place, options: UpOptions, project: LoadedProject) -> bool:
    """Whether the command asks for free ports, or the cluster or the original of a copy has had them.

    Only a project's own files have ports to move. The variable is meant for all projects, so it refuses nothing.
    """
    if project.selection is None:
        if options.free_ports:
            raise CommandFailed("--free-ports needs a project file, which says what the ports and addresses are")
        return False
    return options.free_ports or _is_variable_set(place.environment) or has_port_table(project.directory)


@asynccontextmanager
async def choosing_ports(
    context: Context, options: UpOptions, project: LoadedProject, *, starts_cluster: bool
) -> AsyncIterator[LoadedProject]:
    """Yield the project with its new ports, if it gets any. Until the block ends, no other command can choose them.

    Raises CommandFailed. The block records the table (`record_port_table`).
    """
    if not uses_free_ports(context.place, options, project):
        yield project
        return
    with open_reservations() as reservations:
        await reservations.reserve_project(project.base, context.out)
        yield with_free_ports(context.place, context.machine, project, reservations, starts_cluster=starts_cluster)


def record_port_table(machine: Machine, project: LoadedProject) -> None:
    """Save the table that the command has chosen, if any. The cluster must exist. Raises CommandFailed."""
    if project.ports is None:
        return
    try:
        write_port_table(project.directory, machine.manifest(project.directory).id, project.ports.table)
    except OSError as error:
        raise CommandFailed(f"cannot write to {project.directory}: {error.strerror}") from None
    machine.register(project.directory)  # from now on, other clusters avoid its numbers


def _is_variable_set(environment: Mapping[str, str]) -> bool:
    value = environment.get(FREE_PORTS_VARIABLE, "")
    if value not in ("", "0", "1"):
        raise WrongUsage(f"invalid {FREE_PORTS_VARIABLE} {value!r}: expected 1 or 0")
    return value == "1"
