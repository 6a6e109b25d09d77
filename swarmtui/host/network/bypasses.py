"""Finds direct connections between tasks, which bypass swarmtui's proxy and so escape every fault.

A scan sees only the connections that are open at that moment, so finding none proves nothing.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from ipaddress import ip_address

import attrs
from msgspec import Struct

from swarmtui.host.network.containers import Container
from swarmtui.host.network.task_index import TaskIndex
from swarmtui.host.port_targets import is_forwarded
from swarmtui.objects.fixed_ports import is_bound_directly
from swarmtui.objects.records import Task
from swarmtui.objects.traffic import Place
from swarmtui.platforms.connections import Ends, sockets_by_process
from swarmtui.platforms.processes import pids
from swarmtui.wire.host_calls import Bypass


class DirectConnection(Struct, frozen=True):
    caller: Place
    target: Place
    bypass: Bypass


class Survey(Struct, frozen=True):
    """The result of one socket scan: direct connections, tasks that listen, and tasks that this user cannot inspect."""

    direct: tuple[DirectConnection, ...] = ()
    listening: frozenset[Place] = frozenset()
    hidden: frozenset[Place] = frozenset()


def scan_task_sockets(index: TaskIndex, containers: Sequence[Container]) -> Survey:
    """Scan the sockets of every task's processes. Blocks, and may raise OSError."""
    tasks = {pid: task for pid in pids() if isinstance(task := index.find_task(pid), Task)}
    sockets = sockets_by_process(tasks)
    owners = {ends: tasks[pid] for pid, own in sockets.items() for ends in own or ()}
    direct = {
        DirectConnection(index.places[caller.id], index.places[target.id], _make_bypass(caller, target, port, index))
        for caller, target, port in _direct_connections(owners, containers)
    }
    return Survey(
        tuple(sorted(direct, key=lambda one: attrs.astuple(one.bypass))),
        frozenset(index.places[task.id] for ends, task in owners.items() if ends.remote is None),
        frozenset(index.places[tasks[pid].id] for pid, own in sockets.items() if own is None),
    )


def _direct_connections(owners: dict[Ends, Task], containers: Sequence[Container]) -> Iterator[tuple[Task, Task, int]]:
    """Yield the caller, the target and the target's listening port for each direct connection."""
    listening: defaultdict[str, set[int]] = defaultdict(set)  # by task ID
    for ends, task in owners.items():
        if ends.remote is None:
            listening[task.id].add(ends.local[1])
    by_address = {address: one.task for one in containers if one.task for address in one.addresses.values()}
    by_engine_port = {
        port.published_port: (one.task, port.target_port)
        for one in containers
        if one.task
        for port in (*one.task.status.ports, *filter(is_bound_directly, one.task.ports))
    }
    for (local, remote), task in owners.items():
        if remote is None:
            continue
        if local[1] in listening[task.id]:
            if caller := owners.get(Ends(remote, local)) or by_address.get(remote[0]):
                yield caller, task, local[1]
        elif remote[0] in by_address:
            yield task, by_address[remote[0]], remote[1]
        elif remote[1] in by_engine_port and (remote[0] == local[0] or ip_address(remote[0]).is_loopback):
            yield task, *by_engine_port[remote[1]]


def _make_bypass(caller: Task, target: Task, port: int, index: TaskIndex) -> Bypass:
    leading_there = (
        one for one in target.ports if is_forwarded(one) and (one.target_port or target.status.port) == port
    )
    published_port = next((one.published_port for one in leading_there), 0)
    return Bypass(str(index.places[caller.id]), str(index.places[target.id]), port, published_port)
