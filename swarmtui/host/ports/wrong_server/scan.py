"""Finds the open connections to some ports of this machine, and the programs that listen there. All methods block."""

from __future__ import annotations

import os
import pwd
import time
from collections.abc import Callable, Collection
from contextlib import suppress
from ipaddress import ip_address

from swarmtui.agent.processes.port_holders import cluster_of_process, describe_process
from swarmtui.platforms import sock_diag
from swarmtui.platforms.connections import HIDDEN, Ends, find_socket_owners, sockets_by_process
from swarmtui.platforms.ip_addresses import covers
from swarmtui.platforms.listeners import find_listener, linux_listeners
from swarmtui.platforms.process_table import with_descendants
from swarmtui.platforms.processes import scan
from swarmtui.platforms.psutil_errors import UNREADABLE
from swarmtui.platforms.sock_diag import Address

HOLDER_AGE_MAX_S = 10.0  # finding a listener's process reads the descriptors of all processes

Identify = Callable[[int], str | None]
"""Takes a pid and returns a name for its caller, "" if the caller is of no interest, or None if it is not known yet."""


class ConnectionScan:
    """Identifies each connection only once, so that a scan costs little while a pool stays connected."""

    def __init__(self) -> None:
        self._callers: dict[Ends, str] = {}
        self._holders: dict[Address, tuple[float, str]] = {}  # each with the monotonic time of its search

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

    def describe_holder(self, address: Address, is_own: Callable[[int], bool]) -> str:
        """Describe the program that listens at this address, or return "" if `is_own` is true of its pid."""
        now = time.monotonic()
        self._holders = {key: found for key, found in self._holders.items() if now < found[0] + HOLDER_AGE_MAX_S}
        if address not in self._holders:
            self._holders[address] = (now, _describe_holder(address, is_own))
        return self._holders[address][1]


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


def _describe_holder(address: Address, is_own: Callable[[int], bool]) -> str:
    host, port = address
    with suppress(*UNREADABLE):
        process = find_listener(port, host)
        if process is not None:
            if is_own(process.pid):
                return ""
            directory = cluster_of_process(process.pid)
            return f"the cluster in {directory.parent}" if directory else describe_process(process)
    return _describe_hidden_holder(address)


def _describe_hidden_holder(address: Address) -> str:
    """Linux shows everyone whose a listener is, which is enough to recognize a server of the system."""
    host, port = address
    for listener in linux_listeners():
        if listener.port == port and covers(listener.address, host):
            with suppress(KeyError):
                return f"a program of the user {pwd.getpwuid(listener.uid).pw_name}"
    return "another program"
