"""Computes the addresses and ports at which services are reached."""

import re
from collections.abc import Iterable, Mapping, Sequence

from swarmtui.objects.fixed_ports import fixed_target_port, is_bound_directly
from swarmtui.objects.records import Task
from swarmtui.objects.specs import PortConfig, ServiceSpec, TaskSpec, replicas_of
from swarmtui.objects.templates import fill_template

LOOPBACK = "127.0.0.1"


def published_addresses(services: Iterable[ServiceSpec]) -> Mapping[str, str]:
    """Map each service that publishes a port to its address: "web" to "127.0.0.1:8080"."""
    addresses = {spec.name: first_address(spec.endpoint_spec.ports) for spec in services}
    return {name: address for name, address in addresses.items() if address}


def first_address(ports: Sequence[PortConfig]) -> str:
    """Return the local address of the first TCP port, or else of the first port. "" if none is published yet."""
    assigned = (port for port in ports if port.published_port)
    first = min(assigned, key=lambda port: port.protocol != "tcp", default=None)
    return "" if first is None else _local_address(first)


def published_address(spec: ServiceSpec, number: int | None, protocol: str = "tcp") -> str:
    """Return the local address that reaches the service's port `number` (None: its first port), or ""."""
    for port in spec.endpoint_spec.ports:
        if port.protocol == protocol and number in (None, port.target_port or port.published_port):
            return _local_address(port)
    slot_port_numbers = slot_ports(spec) if protocol == "tcp" else []
    return next((f"{LOOPBACK}:{port}" for port in slot_port_numbers if number in (None, port)), "")


def _local_address(port: PortConfig) -> str:
    return join_address(port.address or LOOPBACK, port.published_port)


def join_address(address: str, port: int) -> str:
    """Return `127.0.0.1:80`, or for IPv6 `[::1]:80`."""
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


def slot_port(spec: TaskSpec, slot: int) -> int:
    """Return the `PORT` of a process whose `PORT` is a template of its slot number, as in a Procfile. Else 0."""
    text = next((entry.removeprefix("PORT=") for entry in spec.container_spec.env if entry.startswith("PORT=")), "")
    if spec.is_container or ".Task.Slot" not in text:
        return 0
    # Only the slot number is known here. Any other field or label becomes "?", so that the result is not a number.
    port = fill_template(text, lambda field: str(slot) if field == "Task.Slot" and slot else "?", lambda _: "?")
    return int(port) if port.isdecimal() else 0


def slot_ports(spec: ServiceSpec) -> list[int]:
    """Return the `PORT` of each of the service's slots, or [] if `PORT` is not a template of the slot number."""
    if not slot_port(spec.task_template, 1):
        return []
    replicas = replicas_of(spec.mode)
    slot_count = 1 if replicas is None else replicas
    return [slot_port(spec.task_template, slot) for slot in range(1, slot_count + 1)]


def process_ports(task: Task) -> list[int]:
    """Return the local ports on which a process task is expected to listen, its `PORT` first."""
    ports = (slot_port(task.spec, task.slot), task.status.port, *(port.target_port for port in task.ports))
    return list(dict.fromkeys(filter(None, ports)))


def fixed_process_ports(task: Task) -> list[int]:
    """Return the TCP ports that a process task binds itself, and that were not chosen because they were free."""
    if task.spec.is_container:
        return []
    ports = {fixed_target_port(port) for port in task.ports if port.protocol == "tcp"}
    ports.add(slot_port(task.spec, task.slot))
    forwarded_ports = {port.published_port for port in task.ports if not is_bound_directly(port)}
    return sorted(filter(None, ports - forwarded_ports))


def address_variable(service: str) -> str:
    """Return the name of the variable in which a process finds the service's published address."""
    return f"SWARMTUI_{as_variable_name(service)}_ADDR"


def as_variable_name(service: str) -> str:
    return re.sub("[^A-Z0-9]", "_", service.upper())
