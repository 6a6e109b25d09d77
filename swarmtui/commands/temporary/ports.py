"""Gives a temporary cluster ports that no other cluster uses.

Each published port is replaced by a free one. Addresses in the project that refer to the old port are updated too, or a
service under test would connect to the development cluster. A port that a program itself listens on cannot be replaced.

The new ports are reserved, because another temporary cluster could choose the same port before it is bound.
"""

from __future__ import annotations

import fcntl
import re
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import IO

import attrs
import trio

from swarmtui.agent.task.ports import is_free
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.temporary.isolation import with_container
from swarmtui.host.provision.create import CreationFailed, free_port
from swarmtui.objects.addresses import LOOPBACK, slot_ports
from swarmtui.objects.fixed_ports import fixed_target_port
from swarmtui.objects.health import Kind
from swarmtui.objects.specs import EPHEMERAL_PORTS, EndpointSpec, PortConfig, ServiceSpec
from swarmtui.project.cluster_file import ClusterFile

LOCK_NAME = "ports.lock"
RETRY_S = 0.1
LOCAL_HOSTS = ("localhost", LOOPBACK, "[::1]", "0.0.0.0")  # connecting to 0.0.0.0 also reaches this machine
ENGINE_HOSTS = ("host.docker.internal", "host.containers.internal")
_ADDRESS = re.compile(r"(?<![\w.-])(\[::1\]|[\w.-]+):(\d{1,5})(?!\w)")
_PORT_VARIABLE = re.compile(r"(\w+PORT)=(\d{1,5})")  # such as PGPORT; the host is assumed to be this machine
# Connection strings of libpq, PDO and .NET, such as `host=localhost port=5432`.
_HOST_KEYWORD = re.compile(r"(?<![\w.-])(?:host|hostaddr|server) *= *'?([\w.-]+)", re.IGNORECASE)
_PORT_KEYWORD = re.compile(r"(?<![\w.-])(port *= *'?)(\d{1,5})(?!\w)", re.IGNORECASE)

Reserver = Callable[[int], int]
"""Reserves the given number of consecutive free ports, and returns the first."""


@attrs.frozen
class _PortChange:
    """A port that was replaced, and the service that it belongs to."""

    service: ServiceSpec
    old: int
    new: int


class Reservations:
    """Reserves ports until this process exits, by locking one byte per port in a file shared by temporary clusters."""

    def __init__(self, file: IO[bytes]) -> None:
        self._file = file
        self._own: set[int] = set()

    def reserve_range(self, count: int) -> int:
        """Reserve `count` consecutive free ports and return the first. Raises CommandFailed."""
        try:
            return free_port(
                lambda first: not all(is_free(n) and self._try_lock_port(n) for n in range(first, first + count))
            )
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
        if port in self._own:
            return False
        try:
            fcntl.lockf(self._file, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, port)
        except (BlockingIOError, PermissionError):
            return False
        self._own.add(port)
        return True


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
        numbers += [] if free_ports and not ports else slot_ports(spec)
        fixed |= dict.fromkeys(filter(None, numbers), name)
    return fixed


def moved_ports(file: ClusterFile, *, free_ports: bool) -> dict[int, str]:
    """Return the TCP ports that `with_own_ports` replaces, each with its service's name."""
    changes = (change for spec in file.services.values() for change in _with_new_ports(spec, _no_port, free_ports)[1])
    return {change.old: change.service.name for change in changes}


def _no_port(_count: int) -> int:
    return 0


def with_own_ports(
    file: ClusterFile, reserve: Reserver, inherited: Mapping[str, str], *, free_ports: bool
) -> ClusterFile:
    """Replace the project's ports with free ones from `reserve`, and update the addresses that refer to them.

    `inherited` are the variables that processes get from the shell and `.env`.
    """
    services, moves = {}, list[_PortChange]()
    for name, spec in file.services.items():
        services[name], moved = _with_new_ports(spec, reserve, free_ports)
        moves += moved
    readdressed = {name: _with_new_addresses(spec, moves, inherited) for name, spec in services.items()}
    nodes = tuple(attrs.evolve(node, address=f"{LOOPBACK}:{reserve(1)}") for node in file.nodes)
    return attrs.evolve(file, services=readdressed, nodes=nodes)


def _should_replace_port(port: PortConfig, free_ports: bool) -> bool:
    return bool(port.published_range) or (free_ports and fixed_target_port(port) != port.published_port)


def _with_new_ports(spec: ServiceSpec, reserve: Reserver, free_ports: bool) -> tuple[ServiceSpec, list[_PortChange]]:
    if free_ports and not spec.endpoint_spec.ports and (old := slot_ports(spec)):  # a Procfile service
        first, container = reserve(len(old)), spec.task_template.container_spec
        variable = f"PORT={{{{add {first - 1} .Task.Slot}}}}"
        env = tuple(variable if entry.startswith("PORT=") else entry for entry in container.env)
        moves = [_PortChange(spec, port, first + slot) for slot, port in enumerate(old)]
        return with_container(spec, attrs.evolve(container, env=env)), moves
    ports, moves = [], []
    for port in spec.endpoint_spec.ports:
        if _should_replace_port(port, free_ports):
            ports.append(attrs.evolve(port, published_port=reserve(1), published_range=()))
            # Skip ephemeral ports: no address in the project can refer to one.
            if port.protocol == "tcp" and port.published_range != EPHEMERAL_PORTS:
                moves.append(_PortChange(spec, port.published_port, ports[-1].published_port))
        else:
            ports.append(port)
    return attrs.evolve(spec, endpoint_spec=EndpointSpec(tuple(ports))), moves


def _with_new_addresses(spec: ServiceSpec, changes: list[_PortChange], inherited: Mapping[str, str]) -> ServiceSpec:
    container = spec.task_template.container_spec
    new_ports = {
        (host.lower(), move.old): move.new for move in changes for host in _reachable_host_names(move.service, spec)
    }

    changed = partial(_with_ports_replaced, new_ports)
    variables = () if spec.task_template.is_container else (f"{key}={value}" for key, value in inherited.items())
    if (check := container.healthcheck) is not None:
        check = attrs.evolve(
            check, test=_health_check_with_new_ports(spec, check.test, changes) or tuple(map(changed, check.test))
        )
    container = attrs.evolve(
        container,
        args=tuple(map(changed, container.args)),
        command=tuple(map(changed, container.command)),
        env=tuple(map(changed, (*(entry for entry in variables if changed(entry) != entry), *container.env))),
        healthcheck=check,
    )
    return with_container(spec, container)


def _with_ports_replaced(new_ports: Mapping[tuple[str, int], int], text: str) -> str:
    if variable := _PORT_VARIABLE.fullmatch(text):
        return f"{variable[1]}={new_ports.get((LOOPBACK, int(variable[2])), variable[2])}"
    if len(hosts := set(_HOST_KEYWORD.findall(text.lower()))) == 1:
        (host,) = hosts
        text = _PORT_KEYWORD.sub(lambda found: f"{found[1]}{new_ports.get((host, int(found[2])), found[2])}", text)
    return _ADDRESS.sub(lambda found: f"{found[1]}:{new_ports.get((found[1].lower(), int(found[2])), found[2])}", text)


def _health_check_with_new_ports(
    spec: ServiceSpec, test: tuple[str, ...], changes: list[_PortChange]
) -> tuple[str, ...]:
    """Return a `tcp` or `http` health check with the service's ports replaced, or () for other checks."""
    targets = {port.target_port for port in spec.endpoint_spec.ports}
    own = {move.old: move.new for move in changes if move.service.name == spec.name and move.old not in targets}
    match test:
        case (Kind.TCP, port) if port.isdecimal():
            return Kind.TCP, str(own.get(int(port), port))
        case (Kind.HTTP, url):
            return Kind.HTTP, _with_ports_replaced({(host, old): own[old] for host in LOCAL_HOSTS for old in own}, url)
    return ()


def _reachable_host_names(service: ServiceSpec, caller: ServiceSpec) -> tuple[str, ...]:
    """Return the host names under which `caller` reaches the service's published ports."""
    if not caller.task_template.is_container or caller.task_template.container_spec.network_mode == "host":
        return (*LOCAL_HOSTS, service.name)
    return ENGINE_HOSTS if service.task_template.is_container else (*ENGINE_HOSTS, service.name)
