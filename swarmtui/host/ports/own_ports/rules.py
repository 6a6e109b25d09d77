"""Decides which of the declared ports are guarded. It does no I/O."""

from collections.abc import Iterable

from swarmtui.datadir.markers.own_ports import OwnPort
from swarmtui.health.ports.watched import is_given_up
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.records import Service
from swarmtui.wire.host_calls import DeclaredPort


def choose_guarded_ports(
    declared: Iterable[DeclaredPort], stored: Iterable[Service], table: PortTable
) -> list[OwnPort]:
    """Return the ports at which the user expects the project's own server."""
    services = {service.name: service for service in stored}
    moved_numbers = {change.old for change in table.tcp_changes}
    guarded = []
    for port in declared:
        service = services.get(port.service)
        if _is_guarded(port, service):
            # `up --no-deps web` asks for another db, unless this cluster has its own at a new number.
            is_served = _is_deployed(service) and port.number in moved_numbers
            guarded.append(OwnPort(port.number, port.service, is_served))
    return guarded


def _is_guarded(port: DeclaredPort, service: Service | None) -> bool:
    if service is not None and is_given_up(service):  # by `stop db`, or 0 replicas
        return False
    return _is_deployed(service) or not port.is_optional


def _is_deployed(service: Service | None) -> bool:
    """Whether it is in the store, and not stopped because `up` has left it out."""
    return service is not None and not service.left_out
