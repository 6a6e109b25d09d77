"""Finds the services that have no replicas, by the rules of `zero_replica_rules`.

A running cluster knows which services a command has scaled to 0. For a stopped one there is only the record that the
last `up` has written (`markers.own_ports`). It lists those of `up --scale db=0`, and misses every later change.
"""

from contextlib import suppress

from swarmtui.commands.framework.command import Context
from swarmtui.commands.loading.all_services import all_services
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.ports.zero_replica_rules import zero_by_earlier_commands, zero_replicas_after
from swarmtui.datadir.markers.own_ports import read_own_ports
from swarmtui.util.errors import ExpectedError


async def find_scaled_to_zero(context: Context, options: UpOptions, project: LoadedProject) -> frozenset[str]:
    """Name the services to which the files, this command or an earlier one give no replicas."""
    earlier = await _ask_cluster(context, project)
    if earlier is None:
        earlier = set(read_own_ports(project.directory).scaled_to_zero)
    zero = zero_replicas_after(options, all_services(project), earlier)
    return zero.by_files | zero.by_commands


async def find_scaled_up(context: Context, project: LoadedProject, once_at_zero: set[str]) -> set[str]:
    """Name those of the services whose 0 has ended. If no cluster answers, none is known."""
    if not once_at_zero:  # the usual case, which saves the time for a request
        return set()
    still_at_zero = await _ask_cluster(context, project)
    return set() if still_at_zero is None else once_at_zero - still_at_zero


async def _ask_cluster(context: Context, project: LoadedProject) -> set[str] | None:
    """Name the services that earlier commands have scaled to 0. Return None if no running cluster answers."""
    if project.existing_cluster is not None and context.machine.is_running(project.directory):
        with suppress(ExpectedError):
            async with context.machine.connect(project.directory) as cluster:
                return zero_by_earlier_commands(await cluster.services.list(), project.services)
    return None
