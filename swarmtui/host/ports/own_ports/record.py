"""Keeps `own-ports.json` in step with the latest `up` and the store."""

from collections.abc import Callable
from functools import partial
from pathlib import Path

import attrs

from swarmtui.datadir.markers.own_ports import OwnPort, OwnPorts, own_ports_marker, read_own_ports
from swarmtui.host.feed import ManagerView
from swarmtui.host.ports.own_ports.rules import choose_guarded_ports, find_scaled_to_zero
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.specs import replicas_of
from swarmtui.wire.host_calls import DeclaredPort, DeclarePorts


class OwnPortRecord:
    """`try_write` runs a write to the cluster's `directory`, and reports a failure."""

    def __init__(self, directory: Path, try_write: Callable[[Callable[[], None]], None]) -> None:
        self._marker = own_ports_marker(directory)
        self._try_write = try_write
        self._record = read_own_ports(directory)
        ports_of_older_record = tuple(DeclaredPort(own.port, own.service) for own in self._record.ports)
        self._declared = self._record.declared or ports_of_older_record  # 0.20.0 wrote no `declared`
        self._planned_zeros: set[str] = set()  # the services whose 0 `up` has announced, until the store has it

    def declare(self, call: DeclarePorts) -> None:
        """Take the ports for the next `update`."""
        self._declared = call.ports
        self._planned_zeros = set(call.without_replicas)

    def update(self, view: ManagerView, table: PortTable) -> tuple[OwnPort, ...]:
        """Write the record if it has changed, and return the guarded ports."""
        services = view.services.values()
        record = self._record
        if view.cluster is not None:  # Until a manager has answered, the last host's record is all that is known.
            file_counts = find_scaled_to_zero(services)
            record = attrs.evolve(record, scaled_to_zero=tuple(sorted(file_counts)), file_counts=file_counts)

        self._planned_zeros -= {service.name for service in services if replicas_of(service.mode) == 0}
        at_zero = self._planned_zeros.union(record.scaled_to_zero)
        candidates = (port for port in self._declared if port.service not in at_zero)
        guarded = tuple(choose_guarded_ports(candidates, services, table))
        self._save(attrs.evolve(record, ports=guarded, declared=self._declared))
        return guarded

    def _save(self, record: OwnPorts) -> None:
        if record != self._record:
            self._record = record
            self._try_write(partial(self._marker.write, record, durable=False))
