"""Decides which of the declared ports are guarded. It does no I/O."""

from collections.abc import Collection, Iterable

from swarmtui.datadir.markers.own_ports import OwnPort
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.records import Service
from swarmtui.objects.specs import replicas_of
from swarmtui.wire.host_calls import DeclaredPort


def choose_guarded_ports(
    declared: Iterable[DeclaredPort], services: Collection[Service], table: PortTable
) -> list[OwnPort]:
    """Return the ports at which the user expects the project's own server."""
    # `stop db` makes room for another server. A `stop` of the whole project names no service, and does not.
    given_up = {service.name for service in services if service.stopped_by_name or replicas_of(service.mode) == 0}
    # The other services were never created, or the `up` that started the cluster has left them out.
    deployed = {service.name for service in services if not service.left_out}
    moved_numbers = {change.old for change in table.tcp_changes}
    guarded = []
    for port in declared:
        is_deployed = port.service in deployed
        if port.service in given_up or (port.is_optional and not is_deployed):
            continue
        guarded.append(OwnPort(port.number, port.service, is_served=is_deployed and port.number in moved_numbers))
    return guarded


def find_scaled_to_zero(services: Iterable[Service]) -> dict[str, int]:
    """Return the services that have no replicas although their file gives them some, each with the file's count."""
    file_counts = {}
    for service in services:
        count_in_file = replicas_of(service.file_spec.mode) if service.file_spec is not None else None
        if replicas_of(service.mode) == 0 and count_in_file:
            file_counts[service.name] = count_in_file
    return file_counts
