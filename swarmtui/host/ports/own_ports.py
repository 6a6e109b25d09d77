"""Keeps the list of guarded ports (`health.ports.guarded`) in `own-ports.json`, where other clusters read it.

`up` declares the ports of the files (`commands.up.own_ports`). The list then follows the services in the store,
whichever client changes them.
"""

from collections.abc import Callable, Collection, Iterable, Mapping
from functools import partial
from pathlib import Path

import attrs

from swarmtui.datadir.markers.own_ports import OwnPort, own_ports_marker, read_own_ports
from swarmtui.health.ports.guarded import choose_guarded_ports
from swarmtui.health.ports.watched import WatchedPort
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.own_ports import DeclaredPort
from swarmtui.objects.records import Service
from swarmtui.objects.specs import replicas_of
from swarmtui.wire.host_calls import DeclarePorts


class OwnPortRecord:
    """Holds the ports that the latest `up` has declared. A new host takes them from the last one's file.

    `up --scale db=0` starts tasks that may use another server at once, but the host sees the 0 in the store a moment
    later. So `up` announces the 0 first, and the announcement stands in for the store. It ends when the store shows
    the 0, when a connection that has announced it closes, or when another `up` declares its ports.
    Every change takes effect at the next `update`.

    `try_write` runs a write to the cluster's `directory`, and reports a failure.
    """

    def __init__(self, directory: Path, try_write: Callable[[Callable[[], None]], None]) -> None:
        self._directory = directory
        self._try_write = try_write
        last = read_own_ports(directory)
        # A file of 0.20.0 has no `declared`, only the guarded ports.
        self._declared = last.declared or tuple(DeclaredPort(own.port, own.service) for own in last.ports)
        self._announced_zeros: set[str] = set()  # the names of their services

    def declare(self, call: DeclarePorts) -> None:
        self._declared = call.ports
        self._announced_zeros = set(call.without_replicas)

    def end_announcements(self, names: Iterable[str]) -> None:
        """An interrupted `up` never writes its 0. So `host.answers` calls this when its connection closes."""
        self._announced_zeros.difference_update(names)

    def update(self, stored: Collection[Service], table: PortTable) -> dict[int, WatchedPort]:
        """Write the file if it is outdated, and return the guarded ports.

        `WrongServerWatch` calls this after each change, and then registers the ports with the other clusters.
        """
        # Once the store has a 0, its announcement would only hide a later `scale db=1`.
        self._announced_zeros -= {service.name for service in stored if replicas_of(service.mode) == 0}
        guarded = choose_guarded_ports(self._declared, stored, table, also_at_zero=self._announced_zeros)
        self._write(guarded)
        return guarded

    def _write(self, guarded: Mapping[int, WatchedPort]) -> None:
        ports = tuple(OwnPort(number, port.service, port.is_served) for number, port in guarded.items())
        old = read_own_ports(self._directory)
        new = attrs.evolve(old, ports=ports, declared=self._declared)
        if new != old:
            self._try_write(partial(own_ports_marker(self._directory).write, new, durable=False))
