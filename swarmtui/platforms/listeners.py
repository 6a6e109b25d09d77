"""Finds the process that listens on a TCP port."""

import os
from collections.abc import Iterator
from contextlib import suppress
from itertools import takewhile

import psutil

from swarmtui.platforms import proc_net, sock_diag
from swarmtui.platforms.ip_addresses import covers, unmap_ipv4
from swarmtui.platforms.psutil_errors import UNREADABLE
from swarmtui.platforms.sock_diag import Socket


def linux_listeners(port: int = 0) -> list[Socket]:
    """Return all listening sockets on Linux, or those of one port. Unlike psutil, this skips the many connections."""
    return [listener for listener in _read_listeners(port) if port in (0, listener.port)]


def _read_listeners(port: int) -> list[Socket]:
    """Return at least those of the port, and none on other systems."""
    if sock_diag.is_available():
        with suppress(OSError):
            return sock_diag.listeners(port)
    listeners = []
    for table in proc_net.TABLES:  # the listeners come first in each
        rows = takewhile(lambda row: row[proc_net.STATE] == proc_net.LISTEN, proc_net.read_rows(table))
        listeners += proc_net.parse_sockets(rows)
    return listeners


def find_listener(port: int, host: str = "") -> psutil.Process | None:
    """Return the listening process with the lowest pid, or None if this user sees none. Raises one of UNREADABLE.

    With `host`, only a listener counts that a connection to this IP address can reach.
    """
    try:
        listening = (
            connection for connection in psutil.net_connections("tcp") if connection.status == psutil.CONN_LISTEN
        )
        pids = [
            listener.pid
            for listener in listening
            if listener.laddr and listener.laddr.port == port and listener.pid and _serves(listener.laddr.ip, host)
        ]
    except UNREADABLE:  # macOS lists all connections only for root
        pids = [pid for pid in psutil.pids() if _is_listening(pid, port, host)]
    return psutil.Process(min(pids)) if pids else None


def _serves(bound: str, host: str) -> bool:
    return not host or covers(unmap_ipv4(bound), host)


def bound_addresses(process: psutil.Process, port: int) -> set[str]:
    """Return the addresses at which this process listens on the port. Raises one of UNREADABLE."""
    if listeners := linux_listeners(port):
        inodes = linux_socket_inodes(process.pid)
        if addresses := {listener.address for listener in listeners if listener.inode in inodes}:
            return addresses
    listening = (
        connection.laddr for connection in process.net_connections("tcp") if connection.status == psutil.CONN_LISTEN
    )
    return {unmap_ipv4(address.ip) for address in listening if address.port == port}


def linux_socket_inodes(pid: int) -> set[int]:
    names = (name for name in linux_open_files(pid) if name.startswith("socket:["))
    return {int(name.removeprefix("socket:[").removesuffix("]")) for name in names}


def linux_open_files(pid: int) -> Iterator[str]:
    """Yield what each of the process's descriptors refers to, such as a path or `socket:[INODE]`."""
    for descriptor in os.listdir(f"/proc/{pid}/fd"):
        with suppress(FileNotFoundError):  # the descriptor was closed meanwhile
            yield os.readlink(f"/proc/{pid}/fd/{descriptor}")


def _is_listening(pid: int, port: int, host: str) -> bool:
    try:
        return any(_serves(bound, host) for bound in bound_addresses(psutil.Process(pid), port))
    except UNREADABLE:  # the process has exited or belongs to another user
        return False
