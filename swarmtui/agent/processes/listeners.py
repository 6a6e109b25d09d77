"""Finds the addresses on which a task's own processes listen.

Processes share the machine's ports, so a response on a task's port may come from its predecessor or any other program.
Sockets are listed per process, because macOS shows the system-wide list only to root. All methods block.
"""

import os
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import partial

import psutil
from msgspec import Struct

from swarmtui.agent.launcher.trees import RootProcess
from swarmtui.inspection.port_lookup import cluster_of_process, find_port_holder
from swarmtui.platforms.ip_addresses import unmap_ipv4
from swarmtui.platforms.listeners import bound_addresses, linux_socket_inodes
from swarmtui.platforms.process_table import Process, with_descendants
from swarmtui.platforms.processes import scan
from swarmtui.platforms.psutil_errors import UNREADABLE
from swarmtui.platforms.sock_diag import TCP_ESTABLISHED, TCP_LISTEN, Socket
from swarmtui.platforms.task_labels import read_label, read_mark
from swarmtui.util import loopback

ENGINE_CLIENTS = frozenset({"docker", "docker-compose", "com.docker.cli", "podman", "podman-remote", "nerdctl"})
"""Container CLIs. If a task runs one, as in `docker run -p`, the engine listens on the task's behalf."""

_STATES: dict[str, int] = {psutil.CONN_LISTEN: TCP_LISTEN, psutil.CONN_ESTABLISHED: TCP_ESTABLISHED}
_ANY_INODE = 1  # psutil reports none, but each socket that it lists is open in a process


class TaskListeners:
    """The listening sockets of the task whose main process is `pid` and whose SWARMTUI_TASK is `mark`."""

    def __init__(self, pid: int, mark: str) -> None:
        self._root = RootProcess(pid, mark, 0)
        self._last_listener = pid

    def find(self, port: int) -> set[str]:
        """Return the addresses on which the task listens on `port`.

        This is cheap, but misses a process in a separate session until `search` has found it.
        """
        if addresses := self._find_among([self._last_listener], port):
            return addresses
        return self._find_among(filter(self._is_in_session, psutil.pids()), port)

    def search(self, port: int) -> set[str]:
        """Return the addresses on which the task listens on `port`, scanning the whole process table."""
        pids = _find_members([self._root])[self._root.pid]
        return self._find_among(pids, port)

    def _is_in_session(self, pid: int) -> bool:
        try:
            return os.getsid(pid) == self._root.pid
        except OSError:
            return False

    def _find_among(self, pids: Iterable[int], port: int) -> set[str]:
        """If a process may listen unseen, assume that it does on all addresses, so that checks can pass."""
        for pid in pids:
            bound = _read_each([pid], partial(bound_addresses, port=port))
            if bound is None:
                bound = list(loopback.ADDRESSES)
            if bound:
                self._last_listener = pid
                return {*loopback.addresses_to_dial(bound_address) for bound_address in bound}
        return set()


class OwnSockets(Struct, frozen=True):
    """The sockets of those of a task's processes that we can read."""

    inodes: frozenset[int] = frozenset()
    has_engine_client: bool = False


def find_own_sockets(task_pids: Sequence[int]) -> dict[int, OwnSockets]:
    """Return the sockets of each task, by its main process. Linux only. Scans the process table once."""
    return {pid: _own_sockets(members) for pid, members in _find_members(_roots(task_pids)).items()}


def _own_sockets(pids: Iterable[int]) -> OwnSockets:
    inodes: set[int] = set()
    has_engine_client = False
    for pid in pids:
        with suppress(*UNREADABLE):
            has_engine_client |= psutil.Process(pid).name() in ENGINE_CLIENTS
            inodes |= linux_socket_inodes(pid)
    return OwnSockets(frozenset(inodes), has_engine_client)


def read_task_sockets(task_pids: Sequence[int]) -> dict[int, list[Socket] | None]:
    """Return each task's listeners and connections, by its main process, or None if it may have others.

    This works on every system, but shows no queues. It scans the process table once.
    """
    return {pid: _read_each(members, _tcp_sockets) for pid, members in _find_members(_roots(task_pids)).items()}


def may_listen_unseen(task_pid: int) -> bool:
    """Whether the task has a named Unix socket, or a process whose sockets are unknown. Scans the process table."""
    pids = _find_members(_roots([task_pid]))[task_pid]
    paths = _read_each(pids, _unix_paths)
    return paths is None or bool(paths)


def _read_each[T](pids: Iterable[int], read: Callable[[psutil.Process], Iterable[T]]) -> list[T] | None:
    """Return all that `read` finds in the live processes, or None if one of them may have sockets that it misses."""
    found: list[T] = []
    for pid in pids:
        try:
            process = psutil.Process(pid)
            if process.status() == psutil.STATUS_ZOMBIE:
                continue
            if process.name() in ENGINE_CLIENTS:
                return None
            found += read(process)
        except psutil.NoSuchProcess, FileNotFoundError, ProcessLookupError:
            continue
        except UNREADABLE:  # For example, sudo started the process.
            return None
    return found


def _tcp_sockets(process: psutil.Process) -> Iterable[Socket]:
    for connection in process.net_connections("tcp"):
        if state := _STATES.get(connection.status):
            local = (unmap_ipv4(connection.laddr.ip), connection.laddr.port)
            yield Socket(local, ("", 0), state, os.getuid(), _ANY_INODE)


def _unix_paths(process: psutil.Process) -> list[str]:
    return [str(connection.laddr) for connection in process.net_connections("unix") if connection.laddr]


def _roots(task_pids: Iterable[int]) -> list[RootProcess]:
    return [RootProcess(pid, read_mark(pid), 0) for pid in task_pids]


def _find_members(roots: Sequence[RootProcess]) -> dict[int, list[int]]:
    """Return the live processes of each task, by its main process. `launcher.trees` explains marks and labels."""
    table = scan()
    by_session = {root.pid: root for root in roots}
    by_mark = {root.mark: root for root in roots}
    by_label = {root.label: root for root in roots if root.label}
    members: dict[int, list[Process]] = {root.pid: [] for root in roots}
    for process in table.values():
        root = by_session.get(process.session)
        if root is None:
            mark = read_mark(process.pid)
            root = by_mark.get(mark) if mark else by_label.get(read_label(process.pid))
        if root is not None:
            members[root.pid].append(process)
    trees = {pid: with_descendants(processes, table) for pid, processes in members.items()}
    return {pid: [process.pid for process in tree if not process.zombie] for pid, tree in trees.items()}


def describe_other_holder(port: int, task_pid: int) -> str:
    """Describe the port's holder, or return "" if that may belong to the task with this main process."""
    listeners = TaskListeners(task_pid, read_mark(task_pid))
    if listeners.find(port):
        return ""
    holder = find_port_holder(port)
    if not holder.pid:  # a hidden one may be the task's, as with `sudo` or `docker run -p`
        return ""
    if listeners.search(port):  # the task's daemon, or the task has begun to listen meanwhile
        return ""
    return holder.describe(own_cluster=cluster_of_process(task_pid))
