"""Warns if the program of `run` connects to a port of one of the project's services, and reaches another server.

That program is no task, and its cluster may not be running. So the command itself follows its connections, unless the
program is a container or `--no-deps` is given. On Linux, another checkout's cluster that forwards such a port also
refuses the program. On macOS, only the old numbers of moved ports are followed.
"""

import os
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, closing

from swarmtui.commands.framework.context import Context
from swarmtui.commands.local.run.connection_watch import ConnectionWatch
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.datadir.port_watchers import PortWatcher, run_watcher_name
from swarmtui.health.ports.watched import WatchedPort
from swarmtui.util.exception_groups import open_unwrapping_nursery


@asynccontextmanager
async def warning_of_wrong_servers(
    context: Context, project: LoadedProject, service: str, watched_ports: Mapping[int, WatchedPort]
) -> AsyncIterator[None]:
    """Warn once of each of these ports at which the block's program reaches another server."""
    if not watched_ports:
        yield
        return
    with closing(PortWatcher(run_watcher_name(os.getpid()), project.directory)) as refusals:
        refusals.watch(watched_ports)  # other clusters now refuse the program there, and tell us when they do
        connections = ConnectionWatch(context, project, service, watched_ports, refusals)
        async with open_unwrapping_nursery() as nursery:
            nursery.start_soon(connections.run)
            yield
            nursery.cancel_scope.cancel()
        connections.warn_of_told_callers()  # the refusals since the last scan
