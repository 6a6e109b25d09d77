"""Gives a temporary cluster ports that no other cluster uses, from a table that it does not keep.

Addresses in the project that refer to an old port are updated too, or a service under test would connect to the
development cluster. A port that a program itself listens on cannot be replaced.
"""

from collections.abc import Mapping

import attrs

from swarmtui.commands.local.ports.moved.apply import with_moved_ports
from swarmtui.commands.local.ports.moved.choose import Reserver
from swarmtui.commands.local.ports.moved.old_addresses import Reason, Source, describe_old_addresses, find_old_addresses
from swarmtui.objects.addresses import LOOPBACK
from swarmtui.objects.image_label import with_container
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.specs import ServiceSpec
from swarmtui.project.cluster_file import ClusterFile


def with_own_ports(file: ClusterFile, table: PortTable, reserve: Reserver, inherited: Mapping[str, str]) -> ClusterFile:
    """Return the project with the table's ports, and with free ones from `reserve` for its nodes.

    `inherited` are the variables that processes get from the shell and `.env`.
    """
    moved = with_moved_ports(file, table, inherited)
    services = {name: _with_inherited_addresses(spec, table, inherited) for name, spec in moved.services.items()}
    nodes = tuple(attrs.evolve(node, address=f"{LOOPBACK}:{reserve(1)}") for node in file.nodes)
    return attrs.evolve(file, services=services, nodes=nodes)


def describe_old_ports_left(moved: ClusterFile, table: PortTable, inherited: Mapping[str, str]) -> dict[str, int]:
    """Return a warning, with its port, for each old port that is left in a variable.

    Other settings get none, because a warning can fail a test, and `sharing` lists the old ports that are in use.
    """
    services = moved.services.values()
    found = (address for spec in services for address in find_old_addresses(spec, table, inherited, services))
    return describe_old_addresses(
        address for address in found if address.source is Source.VARIABLE and address.reason is Reason.UNKNOWN_FORM
    )


def _with_inherited_addresses(spec: ServiceSpec, table: PortTable, inherited: Mapping[str, str]) -> ServiceSpec:
    """Add the inherited variables that have an old port to a process's own, because the nodes have no table."""
    if spec.task_template.is_container:
        return spec
    container = spec.task_template.container_spec
    variables = table.with_new_variables(spec.task_template, inherited)
    changed = (f"{name}={value}" for name, value in variables.items() if value != inherited[name])
    return with_container(spec, attrs.evolve(container, env=(*changed, *container.env)))
