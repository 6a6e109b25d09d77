"""Chooses the new numbers of a project's ports.

Each published port gets one, unless the program itself listens on it. A Procfile service publishes no port. Its slots
listen on consecutive ports, given in `$PORT` (`slot_ports`), so it gets a range.

`free_ports` is the option of `swarmtui.start`. If it is false, only the ports for which the file gives a range or no
number are moved, and the others keep their numbers.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping

from msgspec import Struct

from swarmtui.objects.addresses import slot_port, slot_ports
from swarmtui.objects.fixed_ports import fixed_target_port
from swarmtui.objects.moved_ports.table import MovedPort, PortTable
from swarmtui.objects.service_calls import is_private
from swarmtui.objects.specs import EPHEMERAL_PORTS, PortConfig, ServiceSpec

SLOT_PORTS_MIN = 10  # for a Procfile's line, so that it can be scaled later

Reserver = Callable[[int], int]
"""Reserves the given number of consecutive free ports, and returns the first."""


class MovablePort(Struct, frozen=True):
    """A published port, or the `PORT` of a Procfile's line. Those with the same `key` get the same new number."""

    key: str
    old_numbers: tuple[int, ...]  # those that addresses may have; one for each slot of a Procfile's line
    count: int = 1  # how many numbers it needs
    protocol: str = "tcp"


def choose_table(
    services: Collection[ServiceSpec],
    reserve: Reserver,
    earlier: Mapping[str, tuple[int, ...]] = frozendict(),
    *,
    free_ports: bool = True,
) -> PortTable:
    """Return the table for these services. A port that has `earlier` numbers keeps them."""
    numbers = dict(earlier)
    changes = []
    unchanged_ports = fixed_ports(services, free_ports=free_ports)
    for spec in services:
        for port in movable_ports(spec, free_ports=free_ports):
            if port.key not in numbers:
                first = reserve(port.count)
                numbers[port.key] = tuple(range(first, first + port.count))
            for new, old in enumerate(port.old_numbers, start=numbers[port.key][0]):
                # An address names no protocol. If a moved UDP port has the same number as a port that is not moved,
                # an address with that number may mean the latter, and so is left as it is.
                is_ambiguous = port.protocol != "tcp" and old in unchanged_ports
                if not is_ambiguous:
                    changes.append(MovedPort(spec.name, old, new, port.protocol, spec.task_template.is_container))
    return PortTable(numbers, tuple(changes))


def movable_ports(spec: ServiceSpec, *, free_ports: bool = True) -> Iterator[MovablePort]:
    if free_ports and (key := slot_ports_key(spec)):
        old_numbers = tuple(slot_ports(spec)) or (slot_port(spec.task_template, 1),)  # it may be scaled up from 0
        yield MovablePort(key, old_numbers, count=max(len(old_numbers), SLOT_PORTS_MIN))
    for position, port in enumerate(spec.endpoint_spec.ports):
        if _can_move(port, free_ports):
            is_ephemeral = port.published_range == EPHEMERAL_PORTS  # no address can have its number
            old_numbers = () if is_ephemeral else (port.published_port,)
            yield MovablePort(published_port_key(spec, position), old_numbers, protocol=port.protocol)


def slot_ports_key(spec: ServiceSpec) -> str:
    """Return the key of a Procfile's line, or "". If it publishes ports, they may lead to its `PORT`, which stays."""
    first = slot_port(spec.task_template, 1)
    return f"PORT={first}" if first and not spec.endpoint_spec.ports else ""


def published_port_key(spec: ServiceSpec, position: int) -> str:
    """Return the key of one of the service's ports, or "" if the program itself listens on it.

    A TCP and a UDP port with the same number have the same key, because an address such as `localhost:53` does not say
    which of them it means. Several services may leave the choice to swarmtui with the same words, such as `80`.
    """
    port = spec.endpoint_spec.ports[position]
    if port.published_range:
        return f"{spec.name}[{position}]={port.published_port}"
    return "" if _is_bound_by_program(port) else str(port.published_port)


def fixed_ports(services: Iterable[ServiceSpec], *, free_ports: bool = True) -> dict[int, str]:
    """Return the ports that cannot be moved, each with its service's name."""
    fixed: dict[int, str] = {}
    for spec in services:
        ports = spec.endpoint_spec.ports
        # A process may listen on its target port itself. For other ports this is 0, which is dropped below.
        numbers = [fixed_target_port(port) for port in ports]
        numbers += [port.published_port for port in ports if not _can_move(port, free_ports)]
        if not (free_ports and slot_ports_key(spec)):
            numbers += slot_ports(spec)
        fixed |= dict.fromkeys(filter(None, numbers), spec.name)
    return fixed


def reachable_ports(services: Iterable[ServiceSpec]) -> dict[int, str]:
    """Return the TCP ports at which the services are reached, each with its service's name."""
    declared: dict[int, str] = {}
    for spec in services:
        ports = spec.endpoint_spec.ports
        # An ephemeral port has no number that a client could know in advance.
        tcp_ports = (port for port in ports if port.protocol == "tcp" and port.published_range != EPHEMERAL_PORTS)
        numbers = [port.published_port for port in tcp_ports] if ports else slot_ports(spec)
        declared |= dict.fromkeys(filter(None, numbers), spec.name)
    return declared


def _can_move(port: PortConfig, free_ports: bool) -> bool:
    if port.published_range or is_private(port):  # the file leaves the choice to swarmtui
        return True
    return free_ports and not _is_bound_by_program(port)


def _is_bound_by_program(port: PortConfig) -> bool:
    return fixed_target_port(port) == port.published_port
