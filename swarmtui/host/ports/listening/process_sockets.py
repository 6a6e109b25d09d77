"""Reads the sockets of the tasks that are processes.

Linux lists all of the machine's listeners in a fraction of a millisecond. Finding their owners takes a scan of the
processes, so that is done only when a listener appears that a task may have opened. Other systems show an ordinary user
only the sockets of each process, without their queues.
"""

import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence

from msgspec import Struct

from swarmtui.agent.processes.listeners import (
    OwnSockets,
    describe_other_holder,
    find_own_sockets,
    may_listen_unseen,
    read_task_sockets,
)
from swarmtui.health.ports.history import PortFacts, TaskFacts, TaskHistory
from swarmtui.health.ports.troubles import is_published, must_listen_somewhere
from swarmtui.host.ports.listening.port_facts import sum_up_port
from swarmtui.objects.addresses import fixed_process_ports, slot_port
from swarmtui.objects.fixed_ports import is_forwarded
from swarmtui.objects.records import Task
from swarmtui.platforms import sock_diag
from swarmtui.platforms.listeners import linux_listeners
from swarmtui.platforms.sock_diag import Socket
from swarmtui.util import loopback

SEARCH_INTERVAL_S = 2.0  # between a task's searches for a Unix socket, or without `sock_diag` for a port's holder

_ByPort = Mapping[int, Sequence[Socket]]


class _Found(Struct):
    """The results of the slow searches for one task."""

    inodes: frozenset[int] = frozenset()  # the listeners whose owner was searched for
    own: OwnSockets = OwnSockets()
    holders: Mapping[int, str] = {}  # the other programs that listen on its ports
    may_listen_unseen: bool = False
    searched_at: float = -math.inf  # for `may_listen_unseen`
    holders_searched_at: float = -math.inf


class ProcessSockets:
    def __init__(self) -> None:
        self._found: dict[str, _Found] = {}  # by task ID
        self._now = 0.0  # the time of the current poll

    def read(self, histories: Sequence[TaskHistory], now: float) -> list[TaskFacts | None]:
        """Return the facts of each task, or None where they cannot be read. Blocks."""
        self._now = now
        self._found = {history.task.id: self._found.get(history.task.id, _Found()) for history in histories}
        if not sock_diag.is_available():
            by_pid = read_task_sockets([history.task.status.pid for history in histories])
            for history in histories:
                self._search_for_holders(history, by_pid[history.task.status.pid])
            return [self._sum_up(history, by_pid[history.task.status.pid]) for history in histories]
        listeners = _group_by_port(linux_listeners())
        self._find_owners(histories, listeners)
        needs_connections = any(_needs_connections(history, listeners) for history in histories)
        connections = _group_by_port(sock_diag.connections()) if needs_connections else {}
        return [self._sum_up(history, self._select(history, listeners, connections)) for history in histories]

    def _search_for_holders(self, history: TaskHistory, sockets: Sequence[Socket] | None) -> None:
        """Without a list of all listeners, this reads every process. So it ends once an older task's ports are free."""
        if sockets is None:
            return
        task = history.task
        found = self._found[task.id]
        missing = set(fixed_process_ports(task)) - {socket.port for socket in sockets if socket.is_listening}
        found.holders = {port: holder for port, holder in found.holders.items() if port in missing}
        if (history.is_new or found.holders) and self._now >= found.holders_searched_at + SEARCH_INTERVAL_S:
            found.holders_searched_at = self._now
            found.holders = _find_holders(task, missing)

    def _find_owners(self, histories: Sequence[TaskHistory], listeners: _ByPort) -> None:
        inodes = {history.task.id: self._possible_inodes(history, listeners) for history in histories}
        tasks = [history.task for history in histories if inodes[history.task.id] - self._found[history.task.id].inodes]
        own_by_pid = find_own_sockets([task.status.pid for task in tasks]) if tasks else {}
        for task in tasks:
            found = self._found[task.id]
            found.inodes = inodes[task.id]
            found.own = own_by_pid[task.status.pid]
            found.holders = _find_holders(task, _ports_of_others(task, found.own, listeners))
        for found in self._found.values():
            found.holders = {port: holder for port, holder in found.holders.items() if port in listeners}

    def _ports_to_read(self, history: TaskHistory, listeners: _ByPort) -> Collection[int]:
        """A program whose port is taken may move to any other."""
        if self._found[history.task.id].holders:
            return {*history.ports, *listeners}
        return _possible_ports(history, listeners)

    def _possible_inodes(self, history: TaskHistory, listeners: _ByPort) -> frozenset[int]:
        ports = self._ports_to_read(history, listeners)
        return frozenset(listener.inode for port in ports for listener in listeners.get(port, ()))

    def _select(self, history: TaskHistory, listeners: _ByPort, connections: _ByPort) -> list[Socket] | None:
        """Return those of the machine's sockets that count for the task, or None if an engine listens in its place."""
        own = self._found[history.task.id].own
        declared = {port.number for port in history.declared}
        selected: list[Socket] = []
        for port in self._ports_to_read(history, listeners):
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
                ports[port] = PortFacts(holder=holders[port])
            else:
                ports[port] = sum_up_port(port, sockets, loopback.reaches if port in forwarded else _is_any_address)
        has_listener = any(facts.address for facts in ports.values())
        return TaskFacts(
            ports,
            may_listen_unseen=self._may_listen_unseen(history, has_listener=has_listener),
            has_other_listener=bool(listeners.keys() - {port.number for port in history.declared}),
        )

    def _may_listen_unseen(self, history: TaskHistory, *, has_listener: bool) -> bool:
        found = self._found[history.task.id]
        # A Unix socket may serve only the program's start, so an early one is searched for again.
        is_settled = found.may_listen_unseen and not history.has_time_at(found.searched_at)
        is_time_up = history.is_new and not history.has_time_at(self._now)  # the first verdict needs a new search
        if has_listener or not must_listen_somewhere(history.task):
            found.may_listen_unseen = False
        elif not is_settled and (is_time_up or self._now >= found.searched_at + SEARCH_INTERVAL_S):
            found.searched_at = self._now
            found.may_listen_unseen = may_listen_unseen(history.task.status.pid)
        return found.may_listen_unseen


def _possible_ports(history: TaskHistory, listeners: _ByPort) -> Collection[int]:
    """Return the ports to follow. A Procfile's line may listen on any."""
    if slot_port(history.task.spec, history.task.slot):
        return {*history.ports, *listeners}
    return history.ports


def _needs_connections(history: TaskHistory, listeners: _ByPort) -> bool:
    """Whether the list of connections, which is slower to read, may show a waiting caller or a debugger's session."""
    for number, port in history.ports.items():
        if any(listener.unread for listener in listeners.get(number, ())):
            return True
        may_be_in_use = port.has_opened or is_published(history.task, number)
        if number not in listeners and may_be_in_use:
            return True
    return False


def _ports_of_others(task: Task, own: OwnSockets, listeners: _ByPort) -> Iterable[int]:
    for port in fixed_process_ports(task):
        inodes = {listener.inode for listener in listeners.get(port, ()) if loopback.reaches(listener.address)}
        if inodes and not inodes & own.inodes:
            yield port


def _find_holders(task: Task, ports: Iterable[int]) -> dict[int, str]:
    holders = {port: describe_other_holder(port, task.status.pid) for port in ports}
    return {port: holder for port, holder in holders.items() if holder}


def _group_by_port(sockets: Iterable[Socket]) -> _ByPort:
    by_port = defaultdict(list)
    for socket in sockets:
        by_port[socket.port].append(socket)
    return dict(by_port)


def _is_any_address(address: str) -> bool:
    return True
