"""Warns if the program of `run` connects to a port of one of the project's services, and reaches another server.

That program is no task, and its cluster may not be running. So the command itself does what `host.ports.wrong_server`
does for tasks. Another cluster that forwards such a port refuses the program.
"""

import os
from collections.abc import AsyncIterator, Iterable, Mapping
from contextlib import asynccontextmanager, closing

from swarmtui.commands.framework.command import Context
from swarmtui.commands.loading.all_services import all_services
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.ports.moved.choose import declared_ports, fixed_ports
from swarmtui.commands.run.connection_watch import ConnectionWatch
from swarmtui.datadir.markers.manual_counts import ManualCount, read_manual_counts
from swarmtui.datadir.port_watchers import PortWatcher, run_watcher_name
from swarmtui.health.ports.watched import WatchedPort, is_given_up
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec, replicas_of
from swarmtui.util.exception_groups import open_unwrapping_nursery


def ports_to_watch(project: LoadedProject, deployed: Mapping[str, Service]) -> dict[int, WatchedPort]:
    """Return the ports at which the program may reach the wrong server. `deployed` are a running cluster's services."""
    specs = all_services(project)
    unused = _with_unused_profile(project, deployed)
    services = [spec for spec in specs if spec.name not in unused]
    unmovable = fixed_ports(services)
    declared = {**declared_ports(services), **unmovable}
    watched_ports = {port: WatchedPort(name, can_move=port not in unmovable) for port, name in declared.items()}
    if project.ports is not None:
        watched_ports |= {
            change.old: WatchedPort(change.service, change.new) for change in project.ports.table.tcp_changes
        }
    given_up = _given_up(specs, deployed, read_manual_counts(project.directory))
    return {port: watched for port, watched in watched_ports.items() if watched.service not in given_up}


def _with_unused_profile(project: LoadedProject, deployed: Mapping[str, Service]) -> set[str]:
    """Name the services of inactive profiles, unless this command or an earlier one has selected them."""
    inactive = project.file.disabled_services if project.file is not None else ()
    started = (name for name, service in deployed.items() if not service.left_out)
    return set(inactive).difference(project.services, started)


def _given_up(
    specs: Iterable[ServiceSpec], deployed: Mapping[str, Service], manual_counts: Mapping[str, ManualCount]
) -> set[str]:
    """Name the services in whose place the user may want another server."""
    names = {name for name, service in deployed.items() if is_given_up(service)}
    for spec in specs:
        manual = manual_counts.get(spec.name)
        replicas = replicas_of(spec.mode) if manual is None else manual.replicas
        if spec.name not in deployed and replicas == 0:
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
