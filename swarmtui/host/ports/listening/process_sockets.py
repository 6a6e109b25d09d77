"""Reads the sockets of the tasks that are processes.

Linux lists all of the machine's listeners in a fraction of a millisecond. Finding their owners takes a scan of the
processes, so that is done only when a listener appears that a task may have opened. Other systems show an ordinary user
only the sockets of each process, without their queues.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence

from msgspec import Struct

from swarmtui.agent.processes.listeners import OwnSockets, find_own_sockets, may_listen_anywhere, read_task_sockets
from swarmtui.agent.processes.port_holders import find_port_conflict
from swarmtui.health.port_history import PortFacts, TaskFacts, TaskHistory
from swarmtui.health.ports import is_published, must_listen_somewhere
from swarmtui.host.ports.listening.port_facts import sum_up_port
from swarmtui.host.ports.targets import is_forwarded
from swarmtui.objects.addresses import fixed_process_ports, slot_port
from swarmtui.objects.records import Task
from swarmtui.platforms import sock_diag
from swarmtui.platforms.sock_diag import Socket
from swarmtui.util import loopback

SEARCH_INTERVAL_S = 2.0  # between searches for a Unix socket, while a Procfile's `web` has no port

_ByPort = Mapping[int, Sequence[Socket]]


class _Found(Struct):
    """The results of the slow searches for one task."""

    inodes: frozenset[int] = frozenset()  # the listeners whose owner was searched for
    own: OwnSockets = OwnSockets()
    holders: Mapping[int, str] = {}  # the other programs that listen on its ports
    may_listen_unseen: bool = False
    searched_at: float = -math.inf  # for `may_listen_unseen`


class ProcessSockets:
    def __init__(self) -> None:
        self._found: dict[str, _Found] = {}  # by task ID
        self._now = 0.0  # the time of the current look

    def read(self, histories: Sequence[TaskHistory], now: float) -> list[TaskFacts | None]:
        """Return the facts of each task, or None where they cannot be read. Blocks."""
        self._now = now
        self._found = {history.task.id: self._found.get(history.task.id, _Found()) for history in histories}
        if not sock_diag.is_available():
            by_pid = read_task_sockets([history.task.status.pid for history in histories])
            return [self._sum_up(history, by_pid[history.task.status.pid]) for history in histories]
        listeners = _group_by_port(sock_diag.listeners())
        self._find_owners(histories, listeners)
        needs_connections = any(_needs_connections(history, listeners) for history in histories)
        connections = _group_by_port(sock_diag.connections()) if needs_connections else {}
        return [self._sum_up(history, self._select(history, listeners, connections)) for history in histories]

    def _find_owners(self, histories: Sequence[TaskHistory], listeners: _ByPort) -> None:
        inodes = {history.task.id: _possible_inodes(history, listeners) for history in histories}
        tasks = [history.task for history in histories if inodes[history.task.id] - self._found[history.task.id].inodes]
        own_by_pid = find_own_sockets([task.status.pid for task in tasks]) if tasks else {}
        for task in tasks:
            found = self._found[task.id]
            found.inodes = inodes[task.id]
            found.own = own_by_pid[task.status.pid]
            found.holders = _find_holders(task, found.own, listeners)

    def _select(self, history: TaskHistory, listeners: _ByPort, connections: _ByPort) -> list[Socket] | None:
        """Return those of the machine's sockets that count for the task, or None if an engine listens in its place."""
        own = self._found[history.task.id].own
        declared = {port.number for port in history.declared}
        selected: list[Socket] = []
        for port in _possible_ports(history, listeners):
            at_port = listeners.get(port, ())
            counted = [listener for listener in at_port if listener.inode in own.inodes]
            if port in declared and not counted:  # its listener may be in a process that we cannot read
                counted = [listener for listener in at_port if loopback.reaches(listener.address)]
                if counted and own.has_engine_client:
                    return None
            selected += counted
            if port in history.ports and (counted or not at_port):
                selected += connections.get(port, ())
        return selected

    def _sum_up(self, history: TaskHistory, sockets: Sequence[Socket] | None) -> TaskFacts | None:
        if sockets is None:
            return None
        task = history.task
        holders = self._found[task.id].holders
        forwarded = {config.target_port or task.status.port for config in task.ports if is_forwarded(config)}
        listeners = _group_by_port(socket for socket in sockets if socket.is_listening)
        ports = {}
        for port in _possible_ports(history, listeners):
            if port in holders:
                ports[port] = PortFacts(holder=holders[port] if port in listeners else "")
            else:
                ports[port] = sum_up_port(port, sockets, loopback.reaches if port in forwarded else _is_any_address)
        has_listener = any(facts.address for facts in ports.values())
        return TaskFacts(ports, self._may_listen_unseen(history, has_listener=has_listener))

    def _may_listen_unseen(self, history: TaskHistory, *, has_listener: bool) -> bool:
        found = self._found[history.task.id]
        if history.has_time_at(self._now) and not (history.follows_silent_task or history.own_ports):
            return True  # no verdict depends on it yet
        if has_listener or not must_listen_somewhere(history.task):
            found.may_listen_unseen = False
        elif not found.may_listen_unseen and self._now >= found.searched_at + SEARCH_INTERVAL_S:
            found.searched_at = self._now
            found.may_listen_unseen = may_listen_anywhere(history.task.status.pid)
        return found.may_listen_unseen


def _possible_ports(history: TaskHistory, listeners: _ByPort) -> Collection[int]:
    """Return the ports to look at. A Procfile's line that has never opened its `PORT` may listen on any."""
    port = slot_port(history.task.spec, history.task.slot)
    if port and not history.ports[port].has_opened:
        return {*history.ports, *listeners}
    return history.ports


def _possible_inodes(history: TaskHistory, listeners: _ByPort) -> frozenset[int]:
    ports = _possible_ports(history, listeners)
    return frozenset(listener.inode for port in ports for listener in listeners.get(port, ()))


def _needs_connections(history: TaskHistory, listeners: _ByPort) -> bool:
    """Whether the list of connections, which is slower to read, may show a waiting caller or a debugger's session."""
    for number, port in history.ports.items():
        if any(listener.unread for listener in listeners.get(number, ())):
            return True
        may_be_in_use = port.has_opened or is_published(history.task, number)
        if number not in listeners and may_be_in_use:
            return True
    return False


def _find_holders(task: Task, own: OwnSockets, listeners: _ByPort) -> dict[int, str]:
    holders = {}
    for port in fixed_process_ports(task):
        inodes = {listener.inode for listener in listeners.get(port, ()) if loopback.reaches(listener.address)}
        if not inodes or inodes & own.inodes:
            continue
        if conflict := find_port_conflict(port, task.status.pid):
            holders[port] = conflict.holder
    return holders


def _group_by_port(sockets: Iterable[Socket]) -> _ByPort:
    by_port = defaultdict(list)
    for socket in sockets:
        by_port[socket.port].append(socket)
    return dict(by_port)


def _is_any_address(address: str) -> bool:
    return True
