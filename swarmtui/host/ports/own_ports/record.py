"""Keeps `own-ports.json` in step with the latest `up` and the store."""

from collections.abc import Callable
from functools import partial
from pathlib import Path

import attrs

from swarmtui.datadir.markers.own_ports import OwnPort, own_ports_marker, read_own_ports
from swarmtui.host.feed import ManagerView
from swarmtui.host.ports.own_ports.rules import choose_guarded_ports, find_scaled_to_zero
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.specs import replicas_of
from swarmtui.wire.host_calls import DeclaredPort, DeclarePorts


class OwnPortRecord:
    """Holds what the latest `up` has declared, and writes the file. A new host begins with the last one's file.

    `try_write` runs a write to the cluster's `directory`, and reports a failure.
    """

    def __init__(self, directory: Path, try_write: Callable[[Callable[[], None]], None]) -> None:
        self._directory = directory
        self._try_write = try_write
        last = read_own_ports(directory)
        # A file of 0.20.0 has no `declared`, only the guarded ports.
        self._declared = last.declared or tuple(DeclaredPort(own.port, own.service) for own in last.ports)
        # The host's view of the store lags, and is empty at first. A task could start in that time, and be refused at
        # the server that the user has asked for. So these services count as having 0 replicas until the view shows it.
        self._expected_at_zero = set(last.scaled_to_zero)

    def declare(self, call: DeclarePorts) -> None:
        """Take the ports for the next `update`."""
        self._declared = call.ports
        self._expected_at_zero = set(call.without_replicas)

    def update(self, view: ManagerView, table: PortTable) -> tuple[OwnPort, ...]:
        """Write the file if it is outdated, and return the guarded ports."""
        services = view.services.values()
        self._expected_at_zero -= {service.name for service in services if replicas_of(service.mode) == 0}
        candidates = (port for port in self._declared if port.service not in self._expected_at_zero)
        guarded = tuple(choose_guarded_ports(candidates, services, table))

        old = read_own_ports(self._directory)
        new = attrs.evolve(old, ports=guarded, declared=self._declared)
        if view.cluster is not None:  # otherwise no manager has answered yet, and the file knows more than the view
            file_counts = find_scaled_to_zero(services)
            new = attrs.evolve(new, scaled_to_zero=tuple(sorted(file_counts)), file_counts=file_counts)
        if new != old:
            self._try_write(partial(own_ports_marker(self._directory).write, new, durable=False))
        return guarded
