"""Decides which of the declared ports are guarded. It does no I/O."""

from collections.abc import Collection

from swarmtui.datadir.markers.own_ports import OwnPort
from swarmtui.health.ports.watched import is_given_up
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.records import Service
from swarmtui.wire.host_calls import DeclaredPort


def choose_guarded_ports(
    declared: Collection[DeclaredPort], stored: Collection[Service], table: PortTable
) -> list[OwnPort]:
    """Return the ports at which the user expects the project's own server.

    A service is *deployed* if it is in the store, and `up` has not left it out. Its port is guarded unless the user has
    given the service up, by `stop db` or with 0 replicas. Any other service's port is guarded unless it is optional.
    """
    deployed = {service.name for service in stored if not service.left_out}
    given_up = {service.name for service in stored if is_given_up(service)}
    deployed_numbers = {port.number for port in declared if port.service in deployed}
    moved_numbers = {change.old for change in table.tcp_changes}
    guarded = []
    for port in declared:
        if port.service in given_up:
            continue
        if port.service in deployed:
            guarded.append(OwnPort(port.number, port.service, is_served=port.number in moved_numbers))
        elif port.number in deployed_numbers:
            continue  # Two services share this port, such as the `db` of two profiles. The deployed one decides.
        elif not port.is_optional:
            guarded.append(OwnPort(port.number, port.service))
    return guarded
