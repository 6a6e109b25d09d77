"""Warns if the program of `run` connects to a port of one of the project's services, and reaches another server.

That program is no task, and its cluster may not be running. So the command itself does what `host.ports.wrong_server`
does for tasks. Another cluster that forwards such a port refuses the program.
"""

import os
from collections.abc import AsyncIterator, Collection, Iterable, Mapping
from contextlib import asynccontextmanager, closing

from swarmtui.commands.framework.command import Context
from swarmtui.commands.loading.all_services import all_services
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.ports.moved.choose import declared_ports, fixed_ports
from swarmtui.commands.run.connection_watch import ConnectionWatch
from swarmtui.datadir.markers.manual_counts import read_manual_counts
from swarmtui.datadir.port_watchers import PortWatcher, run_watcher_name
from swarmtui.health.ports.watched import WatchedPort, is_given_up
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec, replicas_of
from swarmtui.util.exception_groups import open_unwrapping_nursery


def ports_to_watch(project: LoadedProject, deployed: Mapping[str, Service]) -> dict[int, WatchedPort]:
    """Return the ports at which the program may reach the wrong server. `deployed` is empty if no cluster runs."""
    specs = all_services(project)
    unused = _with_unused_profile(project, deployed)
    watched_ports = _current_ports([spec for spec in specs if spec.name not in unused])
    if project.ports is not None:
        watched_ports |= _old_ports(project.ports.table, unused)
    given_up = {name for name, service in deployed.items() if is_given_up(service)}
    given_up |= _last_known_at_zero(project, [spec for spec in specs if spec.name not in deployed])
    return {port: watched for port, watched in watched_ports.items() if watched.service not in given_up}


def _with_unused_profile(project: LoadedProject, deployed: Mapping[str, Service]) -> set[str]:
    """Name the services of inactive profiles that neither this command nor the running cluster uses."""
    inactive = project.file.disabled_services if project.file is not None else ()
    started = (name for name, service in deployed.items() if not service.left_out)
    return set(inactive).difference(project.services, started)


def _current_ports(specs: Collection[ServiceSpec]) -> dict[int, WatchedPort]:
    unmovable = fixed_ports(specs)
    service_by_port = declared_ports(specs) | unmovable
    return {port: WatchedPort(name, can_move=port not in unmovable) for port, name in service_by_port.items()}


def _old_ports(table: PortTable, unused: Collection[str]) -> dict[int, WatchedPort]:
    """Return all numbers that `--free-ports` has replaced, because it asks to stay apart from other checkouts."""
    ports: dict[int, WatchedPort] = {}
    for change in table.tcp_changes:
        if change.old in ports and change.service in unused:
            continue  # Two services share this port, and the one in use decides.
        ports[change.old] = WatchedPort(change.service, change.new)
    return ports


def _last_known_at_zero(project: LoadedProject, undeployed: Iterable[ServiceSpec]) -> set[str]:
    """Name those without replicas. A stopped cluster has left a record of the counts that differ from the file's."""
    manual_counts = read_manual_counts(project.directory)
    names = set()
    for spec in undeployed:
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
