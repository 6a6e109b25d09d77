"""Finds the process that listens on a TCP port."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

import psutil

from swarmtui.platforms import proc_net
from swarmtui.platforms.psutil_errors import UNREADABLE


class ListeningPort(NamedTuple):
    address: str
    port: int
    inode: int


def linux_listeners() -> Iterator[ListeningPort]:
    """Yield all listening sockets on Linux, and none elsewhere. Unlike psutil, this skips the many open connections."""
    for table in proc_net.TABLES:
        for row in proc_net.read_rows(table):
            if row[proc_net.STATE] != proc_net.LISTEN:
                break  # listeners come first
            yield ListeningPort(*proc_net.parse_address(row[proc_net.LOCAL]), int(row[proc_net.INODE]))


def find_listener(port: int) -> psutil.Process | None:
    """Return the listening process with the lowest pid, or None if this user sees none. Raises one of UNREADABLE."""
    try:
        listening = (
            connection for connection in psutil.net_connections("tcp") if connection.status == psutil.CONN_LISTEN
        )
        pids = [
            listener.pid for listener in listening if listener.laddr and listener.laddr.port == port and listener.pid
        ]
    except UNREADABLE:  # macOS lists all connections only for root
        pids = [pid for pid in psutil.pids() if _is_listening(pid, port)]
    return psutil.Process(min(pids)) if pids else None


def bound_addresses(process: psutil.Process, port: int) -> set[str]:
    """Return the addresses at which this process listens on the port. Raises one of UNREADABLE."""
    sockets = {
        f"socket:[{listener.inode}]": listener.address for listener in linux_listeners() if listener.port == port
    }
    if sockets:
        addresses = {sockets[name] for name in linux_open_files(process.pid) if name in sockets}
        if addresses:
            return addresses
    listening = (
        connection.laddr for connection in process.net_connections("tcp") if connection.status == psutil.CONN_LISTEN
    )
    return {address.ip for address in listening if address.port == port}


def linux_open_files(pid: int) -> Iterator[str]:
    """Yield what each of the process's descriptors refers to, such as a path or `socket:[INODE]`."""
    for descriptor in os.listdir(f"/proc/{pid}/fd"):
        with suppress(FileNotFoundError):  # the descriptor was closed meanwhile
            yield os.readlink(f"/proc/{pid}/fd/{descriptor}")


def _is_listening(pid: int, port: int) -> bool:
    try:
        return bool(bound_addresses(psutil.Process(pid), port))
    except UNREADABLE:  # the process has exited or belongs to another user
        return False
