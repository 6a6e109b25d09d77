"""Warns if the program of `run` connects to a port of one of the project's services, and reaches another server.

That program is no task, and its cluster may not be running. So the command itself does what `host.ports.wrong_server`
does for tasks. All of the program's processes descend from this one, which is how they are recognized.
"""

from __future__ import annotations

import os
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, closing, suppress

import trio

from swarmtui.agent.processes.port_holders import cluster_of_process
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.ports.choose import declared_ports, fixed_ports
from swarmtui.datadir.host_info import is_same_directory
from swarmtui.datadir.port_watchers import PortWatcher, is_watching, run_watcher_name
from swarmtui.health.wrong_server import describe_wrong_connection
from swarmtui.host.ports.wrong_server.lost_ports import LostPort, is_given_up
from swarmtui.host.ports.wrong_server.scan import ConnectionScan
from swarmtui.objects.addresses import LOOPBACK
from swarmtui.objects.records import Service
from swarmtui.platforms import sock_diag
from swarmtui.platforms.listeners import linux_listeners
from swarmtui.platforms.processes import pid_and_ancestors
from swarmtui.platforms.sock_diag import Address
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.util.threads import run_in_thread
from swarmtui.wire.host_calls import WrongConnection

SCAN_INTERVAL_S = 0.2
PORTABLE_SCAN_INTERVAL_S = 2.0  # without `sock_diag`, each scan reads all processes
CALLER = "the command"


def ports_to_watch(context: Context, project: LoadedProject, deployed: Mapping[str, Service]) -> dict[int, LostPort]:
    """Return the ports at which the program may reach the wrong server. `deployed` are a running cluster's services."""
    services = project.services.values()
    unmovable = fixed_ports(services)
    declared = {**declared_ports(services), **unmovable}
    if deployed:  # the host watches the ports that are taken
        cluster_id = context.machine.manifest(project.directory).id
        taken_ports = {port for port in declared if is_watching(cluster_id, port)}
    else:
        taken_ports = declared.keys() & {listener.port for listener in linux_listeners()} if declared else set()
    lost_ports = {port: LostPort(declared[port], can_move=port not in unmovable) for port in taken_ports}
    if project.ports is not None:
        lost_ports |= {change.old: LostPort(change.service, change.new) for change in project.ports.table.tcp_changes}
    given_up = {name for name, service in deployed.items() if is_given_up(service)}
    return {port: lost for port, lost in lost_ports.items() if lost.service not in given_up}


@asynccontextmanager
async def warning_of_wrong_servers(
    context: Context, project: LoadedProject, service: str, lost_ports: Mapping[int, LostPort]
) -> AsyncIterator[None]:
    """Warn once of each of these ports to which a program connects that the block runs."""
    if not lost_ports:
        yield
        return
    with closing(_RunWatch(context, project, service, lost_ports)) as watch:
        async with open_unwrapping_nursery() as nursery:
            nursery.start_soon(watch.run)
            yield
            nursery.cancel_scope.cancel()
        watch.warn_of_told_callers()


class _RunWatch:
    def __init__(
        self, context: Context, project: LoadedProject, service: str, lost_ports: Mapping[int, LostPort]
    ) -> None:
        self._context = context
        self._directory = project.directory
        self._service = service
        self._unreported = dict(lost_ports)
        self._scan = ConnectionScan()
        self._watcher = PortWatcher(run_watcher_name(os.getpid()))
        self._watcher.watch(lost_ports)

    def close(self) -> None:
        self._watcher.close()

    async def run(self) -> None:
        while self._unreported:
            await trio.sleep(SCAN_INTERVAL_S if sock_diag.is_available() else PORTABLE_SCAN_INTERVAL_S)
            self.warn_of_told_callers()
            with suppress(OSError):  # out of descriptors
                for _, address in await run_in_thread(self._scan.find_callers, set(self._unreported), _identify):
                    self._warn(address)

    def warn_of_told_callers(self) -> None:
        for port in sorted(caller.port for caller in self._watcher.take()):
            self._warn((LOOPBACK, port))

    def _warn(self, address: Address) -> None:
        port = address[1]
        holder = self._scan.describe_holder(address, self._is_own_listener) if port in self._unreported else ""
        if not holder:
            return
        lost = self._unreported.pop(port)
        self._watcher.watch(self._unreported)
        connection = WrongConnection(
            service=self._service,
            task=CALLER,
            port=port,
            meant_service=lost.service,
            holder=holder,
            since=self._context.wall(),
            new_port=lost.new_port,
            can_move=lost.can_move,
        )
        self._context.out.show(Note(describe_wrong_connection(connection)))

    def _is_own_listener(self, pid: int) -> bool:
        directory = cluster_of_process(pid)
        return bool(_identify(pid)) or (directory is not None and is_same_directory(directory, self._directory))


def _identify(pid: int) -> str:
    return CALLER if os.getpid() in pid_and_ancestors(pid) else ""
