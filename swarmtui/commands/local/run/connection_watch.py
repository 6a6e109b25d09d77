"""Follows the connections of the program of `run`. All of its processes descend from this one."""

import os
from collections.abc import Mapping
from contextlib import suppress

import trio

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.datadir.host_info import is_same_directory
from swarmtui.datadir.port_watchers import PortWatcher
from swarmtui.health.ports.watched import WatchedPort
from swarmtui.health.ports.wrong_server import describe_wrong_connection
from swarmtui.inspection.connection_scan import ConnectionScan
from swarmtui.inspection.holder_cache import HolderCache
from swarmtui.inspection.port_lookup import cluster_of_process
from swarmtui.objects.addresses import LOOPBACK
from swarmtui.platforms import sock_diag
from swarmtui.platforms.processes import pid_and_ancestors
from swarmtui.platforms.sock_diag import Address
from swarmtui.util.threads import run_in_thread
from swarmtui.wire.host_calls import WrongConnection

SCAN_INTERVAL_S = 0.2
PORTABLE_SCAN_INTERVAL_S = 2.0  # without `sock_diag`, each scan reads all processes
CALLER = "the command"


class ConnectionWatch:
    """Warns once of each of the `watched_ports` to which the program connects. `service` is the one that it runs as."""

    def __init__(
        self,
        context: Context,
        project: LoadedProject,
        service: str,
        watched_ports: Mapping[int, WatchedPort],
        watcher: PortWatcher,
    ) -> None:
        self._context = context
        self._directory = project.directory
        self._service = service
        self._unreported = dict(watched_ports)
        self._scan = ConnectionScan()
        self._holders = HolderCache()
        self._watcher = watcher

    async def run(self) -> None:
        while self._ports_to_scan():
            await trio.sleep(SCAN_INTERVAL_S if sock_diag.is_available() else PORTABLE_SCAN_INTERVAL_S)
            callers: set[tuple[str, Address]] = set()
            with suppress(OSError):  # out of descriptors
                callers = await run_in_thread(self._scan.find_callers, self._ports_to_scan(), _identify)
            self.warn_of_told_callers()  # first, because the scan may have seen a connection just before its refusal
            for _, address in callers:
                self._warn(address)

    def _ports_to_scan(self) -> set[int]:
        """Without `sock_diag` a scan is slow, so it is made only for ports that have moved."""
        return {port for port, watched in self._unreported.items() if watched.new_port or sock_diag.is_available()}

    def warn_of_told_callers(self) -> None:
        for port in sorted(caller.port for caller in self._watcher.take()):
            self._warn((LOOPBACK, port), is_refused=True)

    def _warn(self, address: Address, *, is_refused: bool = False) -> None:
        port = address[1]
        holder = self._holders.find(address, self._is_own_listener) if port in self._unreported else None
        if holder is None:
            return
        watched = self._unreported.pop(port)
        connection = WrongConnection(
            service=self._service,
            task=CALLER,
            port=port,
            meant_service=watched.service,
            holder=holder.describe(),
            since=self._context.wall(),
            new_port=watched.new_port,
            can_move=watched.can_move,
            is_refused=is_refused,
        )
        self._context.out.show(Note(describe_wrong_connection(connection)))

    def _is_own_listener(self, pid: int) -> bool:
        directory = cluster_of_process(pid)
        return bool(_identify(pid)) or (directory is not None and is_same_directory(directory, self._directory))


def _identify(pid: int) -> str:
    return CALLER if os.getpid() in pid_and_ancestors(pid) else ""
