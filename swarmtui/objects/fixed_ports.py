"""Decides whether a service's tasks listen on a fixed port, which two tasks cannot share.

8080:auto     swarmtui listens on 8080, every task on a port of its own
8080:80       swarmtui listens on 8080, the program on 80
8000:8000     the program itself listens on 8000, and nobody stands in front of it: so it is one task
"""

from __future__ import annotations

from swarmtui.objects.specs import PortConfig, ReplicatedJobMode, ReplicatedMode, ServiceSpec
from swarmtui.objects.states import PublishMode


def auto_port_hint(port: PortConfig) -> str:
    return f'use "{port.published_port}:auto" and have the program listen on $PORT'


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


def why_one_task(spec: ServiceSpec) -> str:
    """Why this service cannot have as many tasks as it asks for, with the way out; "" if it can."""
    own = next(filter(is_own, spec.endpoint_spec.ports), None)
    if own is None or runs_alone(spec):
        return ""
    if own.publish_mode is PublishMode.HOST:
        way_out = "" if own.protocol != "tcp" else f'; use "{own.published_port}:{own.target_port}" without an address'
        return f"the container engine publishes port {own.published_port} directly, so only one task can run{way_out}"
    return f"its program listens on port {own.published_port} itself, so only one task can run; {auto_port_hint(own)}"
