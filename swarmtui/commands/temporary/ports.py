"""Gives a temporary cluster ports that no other cluster uses.

Each published port is replaced by a free one. Addresses in the project that refer to the old port are updated too, or a
service under test would connect to the development cluster. A port that a program itself listens on cannot be replaced.

The new ports are reserved, because another temporary cluster could choose the same port before it is bound.

`free_ports` is the option of `swarmtui.start` that asks for all this. If it is false, only the ports for which the file
gives a range or no number are replaced, and the others keep their numbers.

A Procfile service publishes no port. Its slots listen on consecutive ports, given in `$PORT` (`slot_ports`).
"""

from __future__ import annotations

import fcntl
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import IO

import attrs
import trio

from swarmtui.agent.task.ports import is_free
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.temporary.addresses import PortChange, with_new_addresses
from swarmtui.commands.temporary.isolation import with_container
from swarmtui.host.provision.create import CreationFailed, free_port
from swarmtui.objects.addresses import LOOPBACK, slot_ports
from swarmtui.objects.fixed_ports import fixed_target_port
from swarmtui.objects.specs import EPHEMERAL_PORTS, EndpointSpec, PortConfig, ServiceSpec
from swarmtui.platforms.ports import bind_error
from swarmtui.project.cluster_file import ClusterFile

LOCK_NAME = "ports.lock"
RETRY_S = 0.1

Reserver = Callable[[int], int]
"""Reserves the given number of consecutive free ports, and returns the first."""


class Reservations:
    """Reserves ports until this process exits, by locking one byte per port in a file shared by temporary clusters."""

    def __init__(self, file: IO[bytes]) -> None:
        self._file = file
        self._reserved_ports: set[int] = set()

    def reserve_range(self, count: int) -> int:
        """Reserve `count` consecutive free ports and return the first. Raises CommandFailed."""

        def is_taken(first: int) -> bool:
            """Try to reserve the range that begins at `first`, and return True if that fails."""
            return not all(_is_unused(port) and self._try_lock_port(port) for port in range(first, first + count))

        try:
            return free_port(is_taken)
        except CreationFailed as error:
            raise CommandFailed(str(error)) from None

    async def reserve_when_free(self, port: int, deadline: float) -> bool:
        """Wait until the port can be reserved. Return False at `deadline`, which is on the monotonic clock."""
        while not self._try_lock_port(port):
            if time.monotonic() >= deadline:
                return False
            await trio.sleep(RETRY_S)
        return True

    def _try_lock_port(self, port: int) -> bool:
        """Reserve the port, and return False if this or another process has reserved it already."""
        if port in self._reserved_ports:  # `lockf` does not refuse a lock that this process already holds
            return False
        try:
            fcntl.lockf(self._file, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, port)
        except (BlockingIOError, PermissionError):
            return False
        self._reserved_ports.add(port)
        return True


def _is_unused(port: int) -> bool:
    """Whether the port is free for both TCP and UDP."""
    return is_free(port) and not bind_error(LOOPBACK, port, "udp")


@contextmanager
def open_reservations(directory: Path) -> Iterator[Reservations]:
    """Open the lock file in `directory`. Raises CommandFailed."""
    try:
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        file = (directory / LOCK_NAME).open("ab")
    except OSError as error:
        raise CommandFailed(f"cannot create a temporary cluster in {directory}: {error.strerror}") from None
    with file:
        yield Reservations(file)


def fixed_ports(file: ClusterFile, *, free_ports: bool) -> dict[int, str]:
    """Return the ports that cannot be replaced, each with its service's name."""
    fixed: dict[int, str] = {}
    for name, spec in file.services.items():
        ports = spec.endpoint_spec.ports
        # A process may listen on its target port itself. For other ports this is 0, which is dropped below.
        numbers = [fixed_target_port(port) for port in ports]
        numbers += [port.published_port for port in ports if not _should_replace_port(port, free_ports)]
        if not _should_replace_slot_ports(spec, free_ports):
            numbers += slot_ports(spec)
        fixed |= dict.fromkeys(filter(None, numbers), name)
    return fixed


def replaced_tcp_ports(file: ClusterFile, *, free_ports: bool) -> dict[int, str]:
    """Return the TCP ports that `with_own_ports` replaces, each with its service's name."""
    return {change.old: change.service.name for change in tcp_port_changes(file, free_ports=free_ports)}


def declared_ports(services: Iterable[ServiceSpec]) -> dict[int, str]:
    """Return the TCP ports at which the services are reached outside tests, each with its service's name."""
    declared: dict[int, str] = {}
    for spec in services:
        ports = spec.endpoint_spec.ports
        # An ephemeral port has no number that a client could know in advance.
        tcp_ports = (port for port in ports if port.protocol == "tcp" and port.published_range != EPHEMERAL_PORTS)
        numbers = [port.published_port for port in tcp_ports] if ports else slot_ports(spec)
        declared |= dict.fromkeys(filter(None, numbers), spec.name)
    return declared


def tcp_port_changes(file: ClusterFile, *, free_ports: bool) -> list[PortChange]:
    """Return the changes that `with_own_ports` makes to TCP ports, without choosing the new ports."""
    tcp_changes = []
    for spec in file.services.values():
        _, changes = _with_new_ports(spec, _no_port, free_ports, {})
        tcp_changes += [change for change in changes if change.protocol == "tcp"]
    return tcp_changes


def _no_port(_count: int) -> int:
    """A `Reserver` that reserves nothing, for when only the old ports matter."""
    return 0


def with_own_ports(
    file: ClusterFile, reserve: Reserver, inherited: Mapping[str, str], *, free_ports: bool
) -> ClusterFile:
    """Replace the project's ports with free ones from `reserve`, and update the addresses that refer to them.

    `inherited` are the variables that processes get from the shell and `.env`.
    """
    services = {}
    changes: list[PortChange] = []
    chosen_ports: dict[int, int] = {}
    unchanged_ports = fixed_ports(file, free_ports=free_ports)
    for name, spec in file.services.items():
        services[name], service_changes = _with_new_ports(spec, reserve, free_ports, chosen_ports)
        for change in service_changes:
            # An address names no protocol. If a replaced UDP port has the same number as a port that is not replaced,
            # an address with that number may mean the latter, and so is left as it is.
            is_ambiguous = change.protocol != "tcp" and change.old in unchanged_ports
            if not is_ambiguous:
                changes.append(change)
    readdressed = {name: with_new_addresses(spec, changes, inherited) for name, spec in services.items()}
    nodes = tuple(attrs.evolve(node, address=f"{LOOPBACK}:{reserve(1)}") for node in file.nodes)
    return attrs.evolve(file, services=readdressed, nodes=nodes)


def _should_replace_port(port: PortConfig, free_ports: bool) -> bool:
    """Whether a published port gets a new number."""
    if port.published_range:  # the file leaves the choice to swarmtui
        return True
    is_bound_by_program = fixed_target_port(port) == port.published_port
    return free_ports and not is_bound_by_program


def _should_replace_slot_ports(spec: ServiceSpec, free_ports: bool) -> bool:
    """Whether a `$PORT` that depends on the slot gets new numbers, which it does only if no port is published."""
    return free_ports and not spec.endpoint_spec.ports


def _with_new_ports(
    spec: ServiceSpec, reserve: Reserver, free_ports: bool, chosen_ports: dict[int, int]
) -> tuple[ServiceSpec, list[PortChange]]:
    """Return the service with new ports, and the changes that other settings must follow.

    `chosen_ports` has the new port for each old one so far, and is extended. A TCP and a UDP port with the same number
    get the same new number, because an address such as `localhost:53` does not say which of them it means.
    """
    old_ports = slot_ports(spec) if _should_replace_slot_ports(spec, free_ports) else []
    if old_ports:  # a Procfile service
        first = reserve(len(old_ports))
        container = spec.task_template.container_spec
        variable = f"PORT={{{{add {first - 1} .Task.Slot}}}}"  # slots are numbered from 1
        env = tuple(variable if entry.startswith("PORT=") else entry for entry in container.env)
        changes = [PortChange(spec, port, first + slot) for slot, port in enumerate(old_ports)]
        return with_container(spec, attrs.evolve(container, env=env)), changes
    ports = []
    changes = []
    for port in spec.endpoint_spec.ports:
        if _should_replace_port(port, free_ports):
            old_port = port.published_port
            if port.published_range:
                new_port = reserve(1)
            else:
                if old_port not in chosen_ports:
                    chosen_ports[old_port] = reserve(1)
                new_port = chosen_ports[old_port]
            ports.append(attrs.evolve(port, published_port=new_port, published_range=()))
            # Skip ephemeral ports: no address in the project can refer to one.
            if port.published_range != EPHEMERAL_PORTS:
                changes.append(PortChange(spec, old_port, new_port, port.protocol))
        else:
            ports.append(port)
    return attrs.evolve(spec, endpoint_spec=EndpointSpec(tuple(ports))), changes
