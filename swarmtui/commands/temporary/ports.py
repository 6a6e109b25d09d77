"""Gives a temporary cluster ports that no other cluster uses.

Each published port is replaced by a free one. Addresses in the project that refer to the old port are updated too, or a
service under test would connect to the development cluster. A port that a program itself listens on cannot be replaced.

The new ports are reserved, because another temporary cluster could choose the same port before it is bound.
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
        if port in self._reserved_ports:
            return False
        try:
            fcntl.lockf(self._file, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, port)
        except (BlockingIOError, PermissionError):
            return False
        self._reserved_ports.add(port)
        return True


def _is_unused(port: int) -> bool:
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
        numbers = [fixed_target_port(port) for port in ports]
        numbers += [port.published_port for port in ports if not _should_replace_port(port, free_ports)]
        if ports or not free_ports:
            numbers += slot_ports(spec)
        fixed |= dict.fromkeys(filter(None, numbers), name)
    return fixed


def moved_ports(file: ClusterFile, *, free_ports: bool) -> dict[int, str]:
    """Return the TCP ports that `with_own_ports` replaces, each with its service's name."""
    return {change.old: change.service.name for change in tcp_port_changes(file, free_ports=free_ports)}


def declared_ports(services: Iterable[ServiceSpec]) -> dict[int, str]:
    """Return the TCP ports at which the services are reached outside tests, each with its service's name."""
    declared: dict[int, str] = {}
    for spec in services:
        ports = spec.endpoint_spec.ports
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
        changes += [
            change for change in service_changes if change.protocol == "tcp" or change.old not in unchanged_ports
        ]
    readdressed = {name: with_new_addresses(spec, changes, inherited) for name, spec in services.items()}
    nodes = tuple(attrs.evolve(node, address=f"{LOOPBACK}:{reserve(1)}") for node in file.nodes)
    return attrs.evolve(file, services=readdressed, nodes=nodes)


def _should_replace_port(port: PortConfig, free_ports: bool) -> bool:
    return bool(port.published_range) or (free_ports and fixed_target_port(port) != port.published_port)


def _with_new_ports(
    spec: ServiceSpec, reserve: Reserver, free_ports: bool, chosen_ports: dict[int, int]
) -> tuple[ServiceSpec, list[PortChange]]:
    """Return the service with new ports, and the changes that other settings must follow.

    `chosen_ports` collects the new ports by old port. TCP and UDP get the same, because an address names no protocol.
    """
    old_ports = slot_ports(spec) if free_ports and not spec.endpoint_spec.ports else []
    if old_ports:  # a Procfile service
        first = reserve(len(old_ports))
        container = spec.task_template.container_spec
        variable = f"PORT={{{{add {first - 1} .Task.Slot}}}}"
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
                new_port = chosen_ports.get(old_port) or chosen_ports.setdefault(old_port, reserve(1))
            ports.append(attrs.evolve(port, published_port=new_port, published_range=()))
            # Skip ephemeral ports: no address in the project can refer to one.
            if port.published_range != EPHEMERAL_PORTS:
                changes.append(PortChange(spec, old_port, new_port, port.protocol))
        else:
            ports.append(port)
    return attrs.evolve(spec, endpoint_spec=EndpointSpec(tuple(ports))), changes
