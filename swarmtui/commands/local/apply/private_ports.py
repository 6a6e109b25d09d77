"""Keeps a container whose private ports (`project.process_addresses`) change with another service.

A container's ports cannot change, and a new container lacks the old one's files. So while a container exists, it keeps
a port that no process needs any more, and gets a new one only if the user replaces it anyway.
"""

from collections.abc import Collection, Iterable, Mapping
from functools import partial

import attrs

from swarmtui.commands.framework.context import Context
from swarmtui.commands.local.apply.file_specs import merge_with_file
from swarmtui.engine.labels import CLUSTER, SERVICE, SETTINGS
from swarmtui.objects.records import Service
from swarmtui.objects.service_calls import is_private
from swarmtui.objects.specs import EndpointSpec, PortConfig, ServiceSpec
from swarmtui.objects.updates import tasks_digest
lazy from swarmtui.commands.cluster.resources.declared_volumes import ask_engine
lazy from swarmtui.engine.api import Engine
lazy from swarmtui.engine.stopped_names import is_set_aside


async def find_services_to_keep(
    context: Context, wanted: Mapping[str, ServiceSpec], stored: Iterable[Service], recreated: Collection[str]
) -> list[Service]:
    """Return the services whose private ports would change, and that have a container with files of its own."""
    selected = (service for service in stored if service.name in wanted and service.name not in recreated)
    changed = [service for service in selected if _private_ports(service.spec) != _private_ports(wanted[service.name])]
    if not changed:
        return []
    cluster_id = context.machine.manifest(context.cluster.directory).id
    names = await ask_engine(context.place, partial(_names_with_containers, cluster_id))
    return [service for service in changed if names is None or service.name in names]


async def _names_with_containers(cluster_id: str, engine: Engine) -> set[str]:
    containers = await engine.list_containers({CLUSTER: cluster_id})
    reusable = (container for container in containers if SETTINGS in container["Labels"])
    return {container["Labels"][SERVICE] for container in reusable if not is_set_aside(container)}


def with_stored_ports(wanted: ServiceSpec, stored: ServiceSpec) -> ServiceSpec:
    """Return `wanted` with the stored private ports in their order, and then its new ones.

    A private port is a guess that the program speaks TCP. It goes once the file publishes that number for UDP.
    """
    new_ports = _private_ports(wanted)
    newly_udp = _udp_targets(wanted) - _udp_targets(stored) - new_ports.keys()
    kept = [new_ports.pop(target, port) for target, port in _private_ports(stored).items() if target not in newly_udp]
    return _with_private_ports(wanted, [*kept, *new_ports.values()])


def is_replaced_only_for_port(wanted: ServiceSpec, stored: Service) -> bool:
    """Whether the service gets a private port, and would otherwise keep its container."""
    old_ports = _private_ports(stored.spec)
    if _private_ports(wanted).keys() <= old_ports.keys():
        return False
    merged, _ = merge_with_file(stored, _with_private_ports(wanted, old_ports.values()))
    return tasks_digest(merged) == tasks_digest(stored.spec)


def _private_ports(spec: ServiceSpec) -> dict[int, PortConfig]:
    """Return the private ports by the container's own number."""
    return {port.target_port: port for port in spec.endpoint_spec.ports if is_private(port)}


def _udp_targets(spec: ServiceSpec) -> set[int]:
    return {port.target_port for port in spec.endpoint_spec.ports if port.protocol == "udp"}


def _with_private_ports(spec: ServiceSpec, ports: Iterable[PortConfig]) -> ServiceSpec:
    public = (port for port in spec.endpoint_spec.ports if not is_private(port))
    return attrs.evolve(spec, endpoint_spec=EndpointSpec((*public, *ports)))
