"""Puts a table's numbers into a project's services: into their ports, and into the addresses in their settings."""

from collections.abc import Mapping

import attrs

from swarmtui.commands.local.ports.moved.choose import published_port_key, slot_ports_key
from swarmtui.objects.image_label import with_container
from swarmtui.objects.moved_ports.table import PortTable, with_new_addresses
from swarmtui.objects.specs import EndpointSpec, ServiceSpec
from swarmtui.project.cluster_file import ClusterFile


def with_moved_ports(file: ClusterFile, table: PortTable, inherited: Mapping[str, str]) -> ClusterFile:
    """Return the project with the table's numbers. A port that the table lacks keeps its own.

    `inherited` are the variables that processes get from the shell and `.env`. None of them enters a spec.
    """
    services = {
        name: with_new_addresses(_with_new_ports(spec, table), table.changes, inherited)
        for name, spec in file.services.items()
    }
    return attrs.evolve(file, services=services)


def with_first_slot_port(spec: ServiceSpec, first: int) -> ServiceSpec:
    container = spec.task_template.container_spec
    variable = f"PORT={{{{add {first - 1} .Task.Slot}}}}"  # slots are numbered from 1
    env = tuple(variable if entry.startswith("PORT=") else entry for entry in container.env)
    return with_container(spec, attrs.evolve(container, env=env))


def _with_new_ports(spec: ServiceSpec, table: PortTable) -> ServiceSpec:
    if numbers := table.numbers.get(slot_ports_key(spec)):
        return with_first_slot_port(spec, numbers[0])
    ports = []
    for position, port in enumerate(spec.endpoint_spec.ports):
        numbers = table.numbers.get(published_port_key(spec, position))
        ports.append(attrs.evolve(port, published_port=numbers[0], published_range=()) if numbers else port)
    return attrs.evolve(spec, endpoint_spec=EndpointSpec(tuple(ports)))
