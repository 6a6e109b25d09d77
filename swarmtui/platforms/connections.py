"""Finds the TCP connections of processes, and the process that owns a connection. All functions block.

On Linux, `sock_diag` gives a socket's inode, which is then searched for among the processes' descriptors. Without that
interface, psutil lists the sockets of one process at a time, because macOS shows all at once only to root.
"""

import os
import time
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

import psutil

from swarmtui.platforms import sock_diag
from swarmtui.platforms.ip_addresses import unmap_ipv4
from swarmtui.platforms.listeners import linux_open_files
from swarmtui.platforms.processes import pids
from swarmtui.platforms.psutil_errors import UNREADABLE
from swarmtui.platforms.sock_diag import Address

HIDDEN = 0  # a pseudo pid for a process that this user cannot inspect
CLOSING_S = 0.05  # how long a socket may still be listed with an inode after its process has closed it


class Ends(NamedTuple):
    """The addresses of one socket. `remote` is None for a listener."""

    local: Address
    remote: Address | None


def find_socket_owners(sockets: Collection[Ends], likely_pids: Sequence[int] = ()) -> dict[Ends, int]:
    """Map each open socket to its owner's pid, or to HIDDEN if this user cannot inspect the owner.

    The `likely_pids` are searched first, then the newest. Without `sock_diag`, HIDDEN sockets are omitted.
    """
    if not sock_diag.is_available():
        return _search_connections(set(sockets), likely_pids)
    owners = _search_descriptors(sockets, likely_pids)
    if ownerless := [ends for ends, pid in owners.items() if pid is None]:
        time.sleep(CLOSING_S)
        rechecked = _search_descriptors(ownerless, ())
        owners = {ends: pid for ends, pid in owners.items() if pid is not None} | rechecked
    return {ends: pid or HIDDEN for ends, pid in owners.items()}


def sockets_by_process(processes: Iterable[int]) -> dict[int, list[Ends] | None]:
    """Return each process's listening and connected sockets, or None for one that this user cannot inspect."""
    table = sock_diag.open_sockets() if sock_diag.is_available() else None
    by_name = {}
    for tcp_socket in table or ():
        remote = None if tcp_socket.is_listening else tcp_socket.remote
        by_name[_fd_link(tcp_socket)] = Ends(tcp_socket.local, remote)
    sockets_by_pid: dict[int, list[Ends] | None] = {}
    for pid in processes:
        try:
            if table is None:
                sockets_by_pid[pid] = _connections(pid, (psutil.CONN_LISTEN, psutil.CONN_ESTABLISHED))
            else:
                sockets_by_pid[pid] = [by_name[name] for name in linux_open_files(pid) if name in by_name]
        except PermissionError, psutil.AccessDenied:
            sockets_by_pid[pid] = None
        except UNREADABLE:  # the process has exited
            continue
    return sockets_by_pid


def _search_descriptors(sockets: Iterable[Ends], likely_pids: Sequence[int]) -> dict[Ends, int | None]:
    """Find the sockets' owners by inode. The owner is None if a socket is open but was found in no process."""
    owners: dict[Ends, int | None] = {}
    pending: dict[str, Ends] = {}
    for ends in sockets:
        tcp_socket = _find_open_socket(ends)
        if tcp_socket is None:
            continue
        if os.geteuid() in (0, tcp_socket.uid):
            pending[_fd_link(tcp_socket)] = ends
        else:
            owners[ends] = HIDDEN
    if not pending:
        return owners
    for pid in _search_order(likely_pids):
        with suppress(OSError):
            owners |= {pending.pop(name): pid for name in linux_open_files(pid) if name in pending}
        if not pending:
            break
    for ends in pending.values():
        if _find_open_socket(ends) is not None:
            owners[ends] = None
    return owners


def _find_open_socket(ends: Ends) -> sock_diag.Socket | None:
    """Return the connected socket with these ends, if a process has it open."""
    if ends.remote is None:
        return None
    tcp_socket = sock_diag.find(ends.local, ends.remote)
    return tcp_socket if tcp_socket is not None and tcp_socket.inode else None


def _search_connections(pending: set[Ends], likely_pids: Sequence[int]) -> dict[Ends, int]:
    owners: dict[Ends, int] = {}
    for pid in _search_order(likely_pids):
        with suppress(*UNREADABLE):
            owners |= dict.fromkeys(pending.intersection(_connections(pid)) - owners.keys(), pid)
        if len(owners) == len(pending):
            break
    return owners


def _search_order(likely_pids: Sequence[int]) -> Iterator[int]:
    yield from likely_pids
    yield from (pid for pid in pids() if pid not in likely_pids)


def _connections(pid: int, states: Collection[str] = ()) -> list[Ends]:
    """List a process's TCP sockets with psutil. Raises one of UNREADABLE."""
    sockets = []
    for connection in psutil.Process(pid).net_connections("tcp"):
        if not connection.laddr or (states and connection.status not in states):
            continue
        remote = _unmap_ipv4(connection.raddr) if connection.raddr else None
        sockets.append(Ends(_unmap_ipv4(connection.laddr), remote))
    return sockets


def _unmap_ipv4(address: Address) -> Address:
    return unmap_ipv4(address[0]), address[1]


def _fd_link(tcp_socket: sock_diag.Socket) -> str:
    return f"socket:[{tcp_socket.inode}]"
