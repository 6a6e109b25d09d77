"""Decides whether a service's tasks listen on a fixed port or address, which two tasks cannot share.

8080:auto     swarmtui listens on 8080, every task on a port of its own
8080:80       swarmtui listens on 8080, the program on 80
8000:8000     the program itself listens on 8000, and nobody stands in front of it: so it is one task
"""

from __future__ import annotations

from swarmtui.objects.specs import PortConfig, ReplicatedJobMode, ReplicatedMode, ServiceSpec
from swarmtui.objects.states import PublishMode


def auto_port_hint(port: PortConfig) -> str:
    return f'use "{0 if port.published_range else port.published_port}:auto" and have the program listen on $PORT'


def is_own(port: PortConfig) -> bool:
    """The program listens on the published port itself, or for a container its engine."""
    if port.publish_mode is PublishMode.UNSET:
        return port.target_port == port.published_port
    return port.publish_mode is PublishMode.HOST


def taken_by_program(port: PortConfig) -> int:
    """The port of this machine that the program listens on, 0 if that is no fixed one. A container has all ports for itself."""
    return port.target_port if port.publish_mode is PublishMode.UNSET else 0


def runs_alone(spec: ServiceSpec) -> bool:
    if isinstance(spec.mode, ReplicatedJobMode):
        return spec.mode.at_once <= 1
    return isinstance(spec.mode, ReplicatedMode) and spec.mode.replicas <= 1


def fixed_port(spec: ServiceSpec) -> int:
    """A port of this machine that each of its tasks listens on, so that a new one cannot start beside the old one; 0: none."""
    taken = (port.published_port if is_own(port) else taken_by_program(port) for port in spec.endpoint_spec.ports)
    return next(filter(None, taken), 0)


def fixed_address(spec: ServiceSpec) -> str:
    """A network address that each of its containers asks for; "" if none."""
    return next((address for one in spec.task_template.container_spec.networks for address in one.addresses), "")


def why_stop_first(spec: ServiceSpec) -> str:
    """What two of its tasks cannot do at once, such as "listen on port 80"; "" if they can run side by side."""
    if port := fixed_port(spec):
        return f"listen on port {port}"
    return f"have the address {address}" if (address := fixed_address(spec)) else ""


def why_one_task(spec: ServiceSpec) -> str:
    """Why this service cannot have as many tasks as it asks for, with the way out; "" if it can."""
    if (address := fixed_address(spec)) and not runs_alone(spec):
        return f"it has the fixed address {address}, so only one task can run"
    own = next(filter(is_own, spec.endpoint_spec.ports), None)
    if own is None or runs_alone(spec):
        return ""
    if own.publish_mode is PublishMode.HOST:
        without_address = f'; use "{own.published_port}:{own.target_port}" without an address'
        way_out = "" if own.protocol != "tcp" else without_address if own.address else "; publish an unprivileged port"
        return f"the container engine publishes port {own.published_port} directly, so only one task can run{way_out}"
    return f"its program listens on port {own.published_port} itself, so only one task can run; {auto_port_hint(own)}"
