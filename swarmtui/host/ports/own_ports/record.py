"""Keeps `own-ports.json` in step with the latest `up` and the store."""

from collections.abc import Callable, Collection, Iterable
from functools import partial
from pathlib import Path

import attrs

from swarmtui.datadir.markers.own_ports import OwnPort, own_ports_marker, read_own_ports
from swarmtui.host.ports.own_ports.rules import choose_guarded_ports
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.records import Service
from swarmtui.objects.specs import replicas_of
from swarmtui.wire.host_calls import DeclaredPort, DeclarePorts


class OwnPortRecord:
    """Holds the ports that the latest `up` has declared. A new host takes them from the last one's file.

    `up --scale db=0` starts tasks that may use another server at once, but the host sees the 0 in the store a moment
    later. So `up` announces it first. The announcement lifts the guard until the store has the 0. It also ends when
    the connection of `up` closes (`host.answers`), because an interrupted `up` never writes the 0.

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
        """Take the ports and the announcements for the next `update`."""
        self._declared = call.ports
        self._announced_zeros = set(call.without_replicas)

    def end_announcements(self, names: Iterable[str]) -> None:
        """From now on, the store alone says whether these services have replicas."""
        self._announced_zeros.difference_update(names)

    def update(self, stored: Collection[Service], table: PortTable) -> tuple[OwnPort, ...]:
        """Write the file if it is outdated, and return the guarded ports. Announcements that have come true end.

        `WrongServerWatch` calls this after each change, and then registers the ports with the other clusters.
        """
        self.end_announcements(service.name for service in stored if replicas_of(service.mode) == 0)
        lifted_numbers = {port.number for port in self._declared if port.service in self._announced_zeros}
        candidates = [port for port in self._declared if port.number not in lifted_numbers]
        guarded = tuple(choose_guarded_ports(candidates, stored, table))
        old = read_own_ports(self._directory)
        new = attrs.evolve(old, ports=guarded, declared=self._declared)
        if new != old:
            self._try_write(partial(own_ports_marker(self._directory).write, new, durable=False))
        return guarded
