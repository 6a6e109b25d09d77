"""Warns if the program of `run` connects to a port of one of the project's services, and reaches another server.

That program is no task, and its cluster may not be running. So the command itself does what `host.ports.wrong_server`
does for tasks.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, closing

from swarmtui.commands.framework.command import Context
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.ports.moved.choose import declared_ports, fixed_ports
from swarmtui.datadir.port_watchers import is_watching
from swarmtui.health.ports.watched import WatchedPort, is_given_up
from swarmtui.objects.records import Service
from swarmtui.platforms.listeners import linux_listeners
from swarmtui.util.exception_groups import open_unwrapping_nursery


def ports_to_watch(context: Context, project: LoadedProject, deployed: Mapping[str, Service]) -> dict[int, WatchedPort]:
    """Return the ports at which the program may reach the wrong server. `deployed` are a running cluster's services."""
    services = project.services.values()
    unmovable = fixed_ports(services)
    declared = {**declared_ports(services), **unmovable}
    if deployed:  # the host watches the ports that are taken
        cluster_id = context.machine.manifest(project.directory).id
        taken_ports = {port for port in declared if is_watching(cluster_id, port)}
    else:
        taken_ports = declared.keys() & {listener.port for listener in linux_listeners()} if declared else set()
    watched_ports = {port: WatchedPort(declared[port], can_move=port not in unmovable) for port in taken_ports}
    if project.ports is not None:
        watched_ports |= {
            change.old: WatchedPort(change.service, change.new) for change in project.ports.table.tcp_changes
        }
    given_up = {name for name, service in deployed.items() if is_given_up(service)}
    return {port: watched for port, watched in watched_ports.items() if watched.service not in given_up}


@asynccontextmanager
async def warning_of_wrong_servers(
    context: Context, project: LoadedProject, service: str, watched_ports: Mapping[int, WatchedPort]
) -> AsyncIterator[None]:
    """Warn once of each of these ports to which a program connects that the block runs."""
    if not watched_ports:
        yield
        return
    from swarmtui.commands.run.connection_watch import ConnectionWatch  # slow to import

    with closing(ConnectionWatch(context, project, service, watched_ports)) as watch:
        async with open_unwrapping_nursery() as nursery:
            nursery.start_soon(watch.run)
            yield
            nursery.cancel_scope.cancel()
        watch.warn_of_told_callers()
