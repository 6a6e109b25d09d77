"""Tells the user where the services are, at the end of `up` and in `status`."""

from collections.abc import Iterator, Sequence
from itertools import groupby

from swarmtui.commands.cluster.query.listings import format_number_range
from swarmtui.objects.addresses import LOOPBACK, join_address, slot_ports
from swarmtui.objects.moved_ports.table import NO_MOVED_PORTS, PortTable
from swarmtui.objects.records import Service
from swarmtui.objects.servers import is_procfile_server
from swarmtui.objects.service_calls import calls_of, is_private
from swarmtui.objects.specs import PortConfig
from swarmtui.util.prose import join_names


def addresses_of(service: Service) -> list[str]:
    """Return each address at which the user reaches the service now, such as `127.0.0.1:8080`."""
    return [_format_address([port]) for port in _public_ports(service)]


def summarize_addresses(service: Service, table: PortTable = NO_MOVED_PORTS) -> str:
    """Like `addresses_of`, but with ranges, and with the numbers that the file has for moved ports."""
    old_by_new = {change.new: change.old for change in table.changes if change.service == service.name}
    texts = []
    for _, numbered in groupby(enumerate(_public_ports(service)), _range_key):
        ports = [port for _, port in numbered]
        old = old_by_new.get(ports[0].published_port)
        texts.append(f"{_format_address(ports)} instead of {old}" if old else _format_address(ports))
    return ", ".join(texts)


def describe_addresses(services: Sequence[Service], table: PortTable) -> Iterator[str]:
    """Yield the last lines of `up`, such as `db is at 127.0.0.1:14231 instead of 5432`."""
    services = sorted((service for service in services if not service.wants_none), key=lambda service: service.name)
    names = {service.name for service in services}
    for service in services:
        if calls := [call for call in calls_of(service.spec.task_template.container_spec) if call.service in names]:
            called = join_names(list(dict.fromkeys(call.service for call in calls)))
            settings = join_names(list(dict.fromkeys(call.setting for call in calls)))
            yield f"{service.name} reaches {called} through local addresses in {settings}"
    # Every line of a Procfile gets a PORT, which the user cannot see in any file.
    assigned = sorted((slot_ports(service.spec), service.name) for service in services if not _is_server(service))
    if words := [f"{name} {format_number_range(ports)}" for ports, name in assigned if ports]:
        yield f"assigned PORT: {', '.join(words)}"
    for service in services:
        if text := summarize_addresses(service, table):
            yield f"{service.name} is at {text}"


def _is_server(service: Service) -> bool:
    return is_procfile_server(service.name, service.spec.task_template)


def _public_ports(service: Service) -> list[PortConfig]:
    if service.wants_none:
        return []
    published = [port for port in service.spec.endpoint_spec.ports if port.published_port and not is_private(port)]
    assigned = slot_ports(service.spec) if _is_server(service) and not published else []
    return [*published, *map(PortConfig, assigned)]


def _range_key(numbered: tuple[int, PortConfig]) -> tuple[str, str, int]:
    """Return what consecutive ports have in common."""
    position, port = numbered
    return port.address, port.protocol, port.published_port - position


def _format_address(ports: Sequence[PortConfig]) -> str:
    first = ports[0]
    text = join_address(first.address or LOOPBACK, first.published_port)
    if len(ports) > 1:
        text += f"-{ports[-1].published_port}"
    return text if first.protocol == "tcp" else f"{text}/{first.protocol}"
