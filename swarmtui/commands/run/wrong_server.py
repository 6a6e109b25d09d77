"""Warns if the program of `run` connects to a port of one of the project's services, and reaches another server.

That program is no task, and its cluster may not be running. So the command itself does what `host.ports.wrong_server`
does for tasks. Another checkout's cluster that forwards such a port refuses the program.
"""

import os
from collections.abc import AsyncIterator, Iterable, Mapping
from contextlib import asynccontextmanager, closing

from swarmtui.commands.framework.command import Context
from swarmtui.commands.loading.all_services import all_services
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.ports.moved.choose import declared_ports, fixed_ports
from swarmtui.commands.run.connection_watch import ConnectionWatch
from swarmtui.commands.up.own_ports import ports_before_move
from swarmtui.datadir.markers.manual_counts import read_manual_counts
from swarmtui.datadir.port_watchers import PortWatcher, run_watcher_name
from swarmtui.health.ports.guarded import choose_guarded_ports
from swarmtui.health.ports.watched import WatchedPort
from swarmtui.objects.moved_ports.table import NO_MOVED_PORTS
from swarmtui.objects.own_ports import DeclaredPort
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec, replicas_of
from swarmtui.util.exception_groups import open_unwrapping_nursery


def ports_to_watch(project: LoadedProject, stored: Mapping[str, Service]) -> dict[int, WatchedPort]:
    """Return the ports at which the program may reach the wrong server. `stored` is empty if no cluster runs."""
    specs = all_services(project)
    table = project.ports.table if project.ports is not None else NO_MOVED_PORTS  # of --free-ports
    declared = [*_current_ports(project, specs), *ports_before_move(table)]
    at_zero = _last_known_at_zero(project, [spec for spec in specs if spec.name not in stored])
    guarded = choose_guarded_ports(declared, stored.values(), table, also_at_zero=at_zero)

    # The warning names the port's new number, or advises a move if one is possible.
    new_numbers = {change.old: change.new for change in table.tcp_changes}
    unmovable = fixed_ports(specs)
    return {
        own.port: WatchedPort(own.service, new_numbers.get(own.port, 0), can_move=own.port not in unmovable)
        for own in guarded
    }


def _current_ports(project: LoadedProject, specs: Iterable[ServiceSpec]) -> list[DeclaredPort]:
    """Return the ports at which the services listen, which under --free-ports are the new numbers.

    They are more than `up` declares to the host, because the command also warns of a server that is no cluster's: at a
    port that a process binds itself, or at a new number. A service's 0 replicas are left to `_last_known_at_zero`.
    """
    inactive = project.file.disabled_services if project.file is not None else ()
    ports = []
    for spec in specs:
        numbers = declared_ports([spec]) | fixed_ports([spec])
        is_optional = spec.name in inactive and spec.name not in project.services  # `run` enables its own service
        ports += [DeclaredPort(number, spec.name, is_optional) for number in numbers]
    return ports


def _last_known_at_zero(project: LoadedProject, specs: Iterable[ServiceSpec]) -> set[str]:
    """Name those without replicas. A stopped cluster has left a record of the counts that differ from the file's."""
    manual_counts = read_manual_counts(project.directory)
    names = set()
    for spec in specs:
        replicas = manual_counts[spec.name].replicas if spec.name in manual_counts else replicas_of(spec.mode)
        if replicas == 0:
            names.add(spec.name)
    return names


@asynccontextmanager
async def warning_of_wrong_servers(
    context: Context, project: LoadedProject, service: str, watched_ports: Mapping[int, WatchedPort]
) -> AsyncIterator[None]:
    """Have other clusters refuse the programs of the block at these ports, and warn once of each that they call."""
    if not watched_ports:
        yield
        return
    with closing(PortWatcher(run_watcher_name(os.getpid()), project.directory)) as watcher:
        watcher.watch(watched_ports)
        watch = ConnectionWatch(context, project, service, watched_ports, watcher)
        async with open_unwrapping_nursery() as nursery:
            nursery.start_soon(watch.run)
            yield
            nursery.cancel_scope.cancel()
        watch.warn_of_told_callers()
