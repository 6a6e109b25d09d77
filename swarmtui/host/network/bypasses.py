"""Finds direct connections to tasks, which bypass swarmtui's proxy and so escape every fault.

A scan sees only the connections that are open at that moment, so finding none proves nothing.
"""

import os
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from ipaddress import ip_address

import attrs
import psutil
from msgspec import Struct

from swarmtui.host.network.containers import Container
from swarmtui.host.network.task_index import NoTask, TaskIndex
from swarmtui.objects.faults.traffic import OUTSIDE, OUTSIDE_PLACE, TaskPlace
from swarmtui.objects.fixed_ports import is_bound_directly, is_forwarded
from swarmtui.objects.records import Task
from swarmtui.platforms.connections import Ends, sockets_by_process
from swarmtui.platforms.processes import pids
from swarmtui.platforms.psutil_errors import UNREADABLE
from swarmtui.wire.host_calls import Bypass

ENGINE_PROXY = "docker-proxy"  # it passes on the connections that swarmtui forwards to a container
_OUTSIDER = Task(id=OUTSIDE, service_id=OUTSIDE, service_name=OUTSIDE)  # stands for every caller outside the cluster


class DirectConnection(Struct, frozen=True):
    """A connection that bypasses the proxy. `bypass` describes it for a fault's report."""

    caller: TaskPlace
    target: TaskPlace
    bypass: Bypass


class SocketScan(Struct, frozen=True):
    """The result of one socket scan: direct connections, tasks that listen, and tasks that this user cannot inspect."""

    direct: tuple[DirectConnection, ...] = ()
    listening: frozenset[TaskPlace] = frozenset()
    hidden: frozenset[TaskPlace] = frozenset()
    from_outside: Mapping[Ends, DirectConnection] = {}  # those whose caller is not a task, by socket


def scan_task_sockets(index: TaskIndex, containers: Sequence[Container], *, with_outside: bool) -> SocketScan:
    """Scan the sockets of every task's processes, and of other programs if asked. Blocks, and may raise OSError."""
    tasks_by_pid = {pid: index.find_task(pid) for pid in pids()}
    tasks = {pid: task for pid, task in tasks_by_pid.items() if isinstance(task, Task)}
    sockets = sockets_by_process(tasks)
    owners = {ends: tasks[pid] for pid, process_sockets in sockets.items() for ends in process_sockets or ()}
    outsider_sockets = {}
    outsiders = [pid for pid, task in tasks_by_pid.items() if task is NoTask.OUTSIDER]
    if with_outside and outsiders:
        outsider_sockets = sockets_by_process(pid for pid in outsiders if not _forwards_or_checks(pid, index))
    all_owners = {ends: _OUTSIDER for process_sockets in outsider_sockets.values() for ends in process_sockets or ()}
    all_owners |= owners
    places = {**index.places, OUTSIDE: OUTSIDE_PLACE}
    direct = set()
    from_outside = {}
    for ends, caller, target, port in _direct_connections(all_owners, containers):
        if target is not _OUTSIDER:
            source = places[caller.id]
            place = places[target.id]
            connection = DirectConnection(
                source, place, Bypass(str(source), str(place), port, _published_port(target, port))
            )
            if caller is _OUTSIDER:
                from_outside[ends] = connection
            else:
                direct.add(connection)
    return SocketScan(
        tuple(sorted(direct, key=lambda connection: attrs.astuple(connection.bypass))),
        frozenset(index.places[task.id] for ends, task in owners.items() if ends.remote is None),
        frozenset(index.places[tasks[pid].id] for pid, process_sockets in sockets.items() if process_sockets is None),
        from_outside,
    )


def _forwards_or_checks(pid: int, index: TaskIndex) -> bool:
    """Whether this process connects to tasks for the cluster: the host, a node, or the engine's proxy."""
    with suppress(*UNREADABLE):
        return pid == os.getpid() or pid in index.node_pids or psutil.Process(pid).name() == ENGINE_PROXY
    return True


def _direct_connections(
    owners: dict[Ends, Task], containers: Sequence[Container]
) -> Iterator[tuple[Ends, Task, Task, int]]:
    """Yield a socket, the caller, the target and the target's listening port for each direct connection."""
    listening: defaultdict[str, set[int]] = defaultdict(set)  # by task ID
    for ends, task in owners.items():
        if ends.remote is None:
            listening[task.id].add(ends.local[1])
    by_address: dict[str, Task] = {}
    by_engine_port: dict[int, tuple[Task, int]] = {}  # the task and its target port
    for container in containers:
        if task_in_container := container.task:
            by_address.update(dict.fromkeys(container.addresses.values(), task_in_container))
            for port in (*task_in_container.status.ports, *filter(is_bound_directly, task_in_container.ports)):
                by_engine_port[port.published_port] = (task_in_container, port.target_port)
    for ends, task in owners.items():
        local, remote = ends
        if remote is None:
            continue
        if local[1] in listening[task.id]:
            # The task has accepted this connection.
            if caller := owners.get(Ends(remote, local)) or by_address.get(remote[0]):
                yield ends, caller, task, local[1]
        elif remote[0] in by_address:
            # The task has connected to a container's own address.
            yield ends, task, by_address[remote[0]], remote[1]
        elif remote[1] in by_engine_port and (remote[0] == local[0] or ip_address(remote[0]).is_loopback):
            # The task has connected to a port that the engine publishes on this machine.
            yield ends, task, *by_engine_port[remote[1]]


def _published_port(target: Task, port: int) -> int:
    """Return the published port that swarmtui forwards to this port of the task, or 0."""
    for config in target.ports:
        if is_forwarded(config) and (config.target_port or target.status.port) == port:
            return config.published_port
    return 0
