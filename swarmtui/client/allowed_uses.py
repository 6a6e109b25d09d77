"""Collects the databases and ports that a temporary cluster has really used, of those that the user has allowed it.

`allow_volumes` and `accept_ports` let a test share them with the development setup, which is otherwise refused.
"""

from collections.abc import Iterable
from contextlib import suppress
from ipaddress import ip_address
from pathlib import Path

lazy import psutil

from swarmtui.datadir.host_info import running_host
from swarmtui.datadir.old_port_uses import OldPortReader
lazy from swarmtui.platforms.connections import sockets_by_process
lazy from swarmtui.platforms.psutil_errors import UNREADABLE


class AllowedUses:
    """`lines` has one sentence for each database or port that was used."""

    def __init__(self) -> None:
        self.lines: set[str] = set()
        self._directory = Path()
        self._unseen_ports: set[int] = set()

    def watch_ports(self, directory: Path, ports: Iterable[int]) -> None:
        """Begin to look for connections from the cluster in `directory` to these accepted ports."""
        self._directory = directory
        self._unseen_ports = set(ports)
        self.check_ports()

    def check_ports(self) -> None:
        """Note the connections that are open now, and those that the development cluster has refused so far."""
        if not self._unseen_ports:
            return
        refused = {use.port for use in OldPortReader(self._directory).take() if use.is_task}
        for port in self._unseen_ports & (refused | connected_ports(self._directory)):
            self._unseen_ports.remove(port)
            result = "the development cluster refused it" if port in refused else "it may have changed the data there"
            self.lines.add(
                f"a task of the test connected to the accepted port {port} instead of its replacement, and {result}"
            )


def connected_ports(directory: Path) -> set[int]:
    """Return the loopback ports that the cluster's processes are connected to. This needs no node to answer."""
    pids = []
    if host := running_host(directory):
        with suppress(*UNREADABLE):
            pids = [process.pid for process in psutil.Process(host.pid).children(recursive=True)]
    sockets = [ends for process_sockets in sockets_by_process(pids).values() for ends in process_sockets or ()]
    return {ends.remote[1] for ends in sockets if ends.remote and ip_address(ends.remote[0]).is_loopback}
