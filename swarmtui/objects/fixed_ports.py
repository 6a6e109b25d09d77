"""Decides whether a service's tasks listen on a fixed port or address, which two tasks cannot share.

8080:auto     swarmtui listens on 8080, and each task on a port of its own
8080:80       swarmtui listens on 8080, and the program on 80
8000:8000     the program itself listens on 8000, without a proxy, so only one task can run
"""

from collections.abc import Iterable

from swarmtui.objects.records import Service
from swarmtui.objects.specs import PortConfig, ReplicatedJobMode, ReplicatedMode, ServiceSpec
from swarmtui.objects.states import PublishMode


def auto_port_hint(port: PortConfig) -> str:
    """Return the advice to publish this port with the target `auto`."""
    published_port = 0 if port.published_range else port.published_port
    return f'use "{published_port}:auto" and have the program listen on $PORT'


def is_bound_directly(port: PortConfig) -> bool:
    """Whether the program or its container engine listens on the published port directly, without the proxy."""
    if port.publish_mode is PublishMode.UNSET:
        return port.target_port == port.published_port
    return port.publish_mode is PublishMode.HOST


def fixed_target_port(port: PortConfig) -> int:
    """Return the target port if the task binds that exact port on the host, or 0. Always 0 for a container."""
    return port.target_port if port.publish_mode is PublishMode.UNSET else 0


def has_one_task(spec: ServiceSpec) -> bool:
    """Whether the service runs at most one task at a time."""
    if isinstance(spec.mode, ReplicatedJobMode):
        return spec.mode.at_once <= 1
    return isinstance(spec.mode, ReplicatedMode) and spec.mode.replicas <= 1


def fixed_port(spec: ServiceSpec) -> int:
    """Return a host port that every task would listen on, or 0. With such a port, only one task can run at a time."""
    for port in spec.endpoint_spec.ports:
        number = port.published_port if is_bound_directly(port) else fixed_target_port(port)
        if number:
            return number
    return 0


def fixed_address(spec: ServiceSpec) -> str:
    """Return a static network address that every container of the service requests, or ""."""
    for network in spec.task_template.container_spec.networks:
        if network.addresses:
            return network.addresses[0]
    return ""


def why_tasks_cannot_overlap(spec: ServiceSpec) -> str:
    """Return why an old and a new task cannot overlap, such as "listen on port 80", or "" if they can."""
    if port := fixed_port(spec):
        return f"listen on port {port}"
    if address := fixed_address(spec):
        return f"have the address {address}"
    return ""


def why_limited_to_one_task(spec: ServiceSpec) -> str:
    """Explain why the service cannot have as many tasks as it requests, and how to fix that. Return "" if it can."""
    if has_one_task(spec):
        return ""
    if address := fixed_address(spec):
        return f"it has the fixed address {address}, so only one task can run"
    port = next(filter(is_bound_directly, spec.endpoint_spec.ports), None)
    if port is None:
        return ""
    if port.publish_mode is not PublishMode.HOST:
        return (
            f"its program listens on port {port.published_port} itself, so only one task can run; "
            f"{auto_port_hint(port)}"
        )
    problem = f"the container engine publishes port {port.published_port} directly, so only one task can run"
    if port.protocol != "tcp":
        return problem
    if port.address:
        return f'{problem}; use "{port.published_port}:{port.target_port}" without an address'
    return f"{problem}; publish an unprivileged port"


def ports_of_engine(services: Iterable[Service]) -> set[int]:
    """Return the ports on which the container engine listens for these services. Its process is in no cluster."""
    configs = (config for service in services if not service.stopped for config in service.spec.endpoint_spec.ports)
    return {config.published_port for config in configs if config.publish_mode is PublishMode.HOST}


def is_forwarded(config: PortConfig) -> bool:
    """Whether the host process listens on this published port. Otherwise the program or its engine does."""
    return bool(config.published_port) and config.protocol == "tcp" and not is_bound_directly(config)
