"""Tells the user where the services are after `up --free-ports`."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from swarmtui.commands.query.listings import format_number_range
from swarmtui.objects.addresses import LOOPBACK, join_address, slot_ports
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.specs import ServiceSpec


def describe_addresses(services: Mapping[str, ServiceSpec], table: PortTable) -> Iterator[str]:
    """Yield a line for each service that has a port, such as `db is at 127.0.0.1:14231 instead of 5432`."""
    for name, spec in services.items():
        old_by_new = {change.new: change.old for change in table.changes if change.service == name}
        addresses = {}
        if numbers := slot_ports(spec):
            addresses[f"{LOOPBACK}:{format_number_range(numbers)}"] = old_by_new.get(numbers[0])
        for port in spec.endpoint_spec.ports:
            address = join_address(port.address or LOOPBACK, port.published_port)
            addresses[address] = old_by_new.get(port.published_port)
        if texts := [f"{address} instead of {old}" if old else address for address, old in addresses.items()]:
            yield f"{name} is at {', '.join(texts)}"
