"""Asks the cluster which services commands have scaled to 0, and applies the rules of `zero_replicas`."""

from collections.abc import Collection
from contextlib import suppress

from swarmtui.commands.framework.command import Context
from swarmtui.commands.loading.all_services import all_services
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.ports.zero_replicas import zero_by_earlier_commands, zero_replicas_after
from swarmtui.datadir.markers.own_ports import read_own_ports
from swarmtui.util.errors import ExpectedError


async def find_scaled_to_zero(context: Context, options: UpOptions, project: LoadedProject) -> frozenset[str]:
    """Name the services that will have no replicas after this command."""
    earlier = await _ask_for_zero_by_commands(context, project)
    if earlier is None:  # The record misses what has changed since the last `up`.
        earlier = set(read_own_ports(project.directory).scaled_to_zero)
    zero = zero_replicas_after(options, all_services(project), earlier)
    return zero.by_files | zero.by_commands


async def find_still_at_zero(context: Context, project: LoadedProject, names: Collection[str]) -> Collection[str]:
    """Return those of these services that a command's 0 still holds for, or all of them if no cluster answers.

    Other services at 0 are not added: their ports must stay recorded, because `scale db=1` does not rewrite the record.
    """
    if not names:  # the usual case, which saves the time for a request
        return ()
    at_zero = await _ask_for_zero_by_commands(context, project)
    return names if at_zero is None else at_zero.intersection(names)


async def _ask_for_zero_by_commands(context: Context, project: LoadedProject) -> set[str] | None:
    """Name the services that earlier commands have scaled to 0. Return None if no running cluster answers."""
    if project.existing_cluster is not None and context.machine.is_running(project.directory):
        with suppress(ExpectedError):
            async with context.machine.connect(project.directory) as cluster:
                return zero_by_earlier_commands(await cluster.services.list(), project.services)
    return None
