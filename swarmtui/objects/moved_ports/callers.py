"""Finds the processes that would keep calling a service's old port, because they show no address that can follow it.

With only `PGHOST=localhost`, for example, the port is a library's default. After `up --free-ports`, such a process
reaches the program that holds the old port.
"""

from collections.abc import Callable, Iterable, Mapping

from swarmtui.objects.addresses import address_variable, slot_ports
from swarmtui.objects.image_label import with_container
from swarmtui.objects.moved_ports.table import MovedPort, PortTable, with_new_addresses
from swarmtui.objects.programs import main_program, texts_of, with_only_main_program
from swarmtui.objects.specs import ServiceSpec

Inherited = Callable[[ServiceSpec], Mapping[str, str]]
"""Returns the variables that a process gets from the shell and `.env`, with the ports that the cluster has now."""


def callers_without_address(dependency: ServiceSpec, specs: Iterable[ServiceSpec], inherited: Inherited) -> list[str]:
    """Name the processes that directly require the dependency, and have the address of none of its ports."""
    callers = (spec for spec in specs if not spec.task_template.is_container and _requires(spec, dependency.name))
    return sorted(spec.name for spec in callers if not _has_address(spec, dependency, inherited(spec)))


def _requires(spec: ServiceSpec, name: str) -> bool:
    return any(dependency.service == name and dependency.required for dependency in spec.depends_on)


def _has_address(caller: ServiceSpec, dependency: ServiceSpec, inherited: Mapping[str, str]) -> bool:
    """An address in the health check does not count, because it does not tell the program where to connect."""
    container = with_only_main_program(caller.task_template.container_spec)
    if any(address_variable(dependency.name) in text for text in (*texts_of(container), *inherited.values())):
        return True
    # Try a move, so that every form of an address counts that a real one would change.
    ports = (*slot_ports(dependency), *(config.published_port for config in dependency.endpoint_spec.ports))
    table = PortTable(changes=tuple(MovedPort(dependency.name, port, port + 1) for port in ports))
    spec = with_container(caller, container)
    if with_new_addresses(spec, table.changes, inherited) != spec:
        return True
    own_variables = main_program(container).variables
    moved = table.with_new_variables(spec.task_template, inherited)
    return any(moved[name] != value for name, value in inherited.items() if name not in own_variables)
