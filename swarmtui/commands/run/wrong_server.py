"""Warns if the program of `run` connects to a port of one of the project's services, and reaches another server.

That program is no task, and its cluster may not be running. So the command itself follows its connections, unless the
program is a container or `--no-deps` is given. On Linux, another checkout's cluster that forwards such a port also
refuses the program.
"""

import os
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, closing

from swarmtui.commands.framework.command import Context
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.run.connection_watch import ConnectionWatch
from swarmtui.datadir.port_watchers import PortWatcher, run_watcher_name
from swarmtui.health.ports.watched import WatchedPort
from swarmtui.util.exception_groups import open_unwrapping_nursery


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
