"""Finds the open connections to some ports of this machine. All methods block."""

import os
from collections.abc import Callable, Collection
from ipaddress import ip_address

from swarmtui.platforms import sock_diag
from swarmtui.platforms.connections import HIDDEN, Ends, find_socket_owners, sockets_by_process
from swarmtui.platforms.process_table import with_descendants
from swarmtui.platforms.processes import scan
from swarmtui.platforms.sock_diag import Address

Identify = Callable[[int], str | None]
"""Takes a pid and returns a name for its caller, "" if the caller is of no interest, or None if it is not known yet."""


class ConnectionScan:
    """Identifies each connection only once, so that a scan costs little while a pool stays connected."""

    def __init__(self) -> None:
        self._callers: dict[Ends, str] = {}

    def find_callers(self, ports: Collection[int], identify: Identify) -> set[tuple[str, Address]]:
        """Return each caller that is connected to one of the ports, with the address that it called. Raises OSError."""
        if sock_diag.is_available():
            connections = _all_connections(ports)
            owners = find_socket_owners(connections - self._callers.keys())
        else:
            owners = _connections_of_descendants(ports)
            connections = set(owners)
        names = {pid: "" if pid == HIDDEN else identify(pid) for pid in set(owners.values())}
        self._callers = {ends: name for ends, name in self._callers.items() if ends in connections}
        self._callers |= {ends: name for ends, pid in owners.items() if (name := names[pid]) is not None}
        return {(name, ends.remote) for ends, name in self._callers.items() if name and ends.remote}


def _all_connections(ports: Collection[int]) -> set[Ends]:
    held_ports = {listener.port for listener in sock_diag.listeners() if listener.port in ports}
    if not held_ports:  # the connections are slower to list
        return set()
    connections = (Ends(socket.local, socket.remote) for socket in sock_diag.connections())
    return {ends for ends in connections if _leads_to(ends, held_ports)}


def _connections_of_descendants(ports: Collection[int]) -> dict[Ends, int]:
    """Without `sock_diag`, each process is read on its own. An orphan is found by the session of its task."""
    table = scan()
    own_process = table.get(os.getpid())
    if own_process is None:
        return {}
    descendants = with_descendants([own_process], table)
    sessions = {process.session for process in descendants} - {own_process.session}
    pids = {process.pid for process in descendants}
    pids.update(process.pid for process in table.values() if process.session in sessions)
    sockets = sockets_by_process(pids)
    return {ends: pid for pid, of_process in sockets.items() for ends in of_process or () if _leads_to(ends, ports)}


def _leads_to(ends: Ends, ports: Collection[int]) -> bool:
    """Whether the socket is connected to one of these ports on this machine."""
    if ends.remote is None or ends.remote[1] not in ports:
        return False
    return ends.remote[0] == ends.local[0] or ip_address(ends.remote[0]).is_loopback
