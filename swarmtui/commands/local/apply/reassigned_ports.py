"""Finds the ports that the project's file takes from one service and gives to another."""

from collections.abc import Collection, Mapping

import attrs
from msgspec import Struct

from swarmtui.commands.local.apply.file_specs import find_orphans
from swarmtui.commands.local.apply.inputs import OrphanPort
from swarmtui.objects.addresses import slot_ports
from swarmtui.objects.file_labels import is_from_project
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec
from swarmtui.project.cluster_file import ClusterFile
lazy from swarmtui.commands.framework.machine_api import Machine

Port = tuple[int, str]  # number and protocol


class ReassignedPort(Struct, frozen=True):
    """The store assigns a published port to one service, so a stopped `owner` has to give it up for the `taker`."""

    port: Port
    owner: Service
    taker: str

    def apply(self, owner: Service) -> Service:
        """Return the owner without the port, also in its `file_spec`, so that `up` does not see a manual change."""
        file_spec = owner.file_spec and self._without_port(owner.file_spec)
        return attrs.evolve(owner, spec=self._without_port(owner.spec), file_spec=file_spec)

    def _without_port(self, spec: ServiceSpec) -> ServiceSpec:
        other_ports = tuple(
            port for port in spec.endpoint_spec.ports if (port.published_port, port.protocol) != self.port
        )
        return attrs.evolve(spec, endpoint_spec=attrs.evolve(spec.endpoint_spec, ports=other_ports))

    def __str__(self) -> str:
        return f"port {self.port[0]} moves from {self.owner.name}, which is stopped, to {self.taker}"


def find_reassigned_ports(
    services: Collection[Service], wanted_specs: Mapping[str, ServiceSpec]
) -> list[ReassignedPort]:
    takers = {port: name for name, spec in wanted_specs.items() for port in published_ports(spec)}
    reassigned = []
    for service in services:
        if service.stopped and service.name not in wanted_specs and is_from_project(service):
            reassigned += [
                ReassignedPort(port, service, takers[port]) for port in published_ports(service.spec) if port in takers
            ]
    return reassigned


async def find_orphan_ports(machine: Machine, file: ClusterFile, services: Collection[Service]) -> list[OrphanPort]:
    """Return the ports on which an orphan listens and which a service of the file would get.

    Deleting a Procfile's line renumbers those below it. That harms only programs that use their `PORT`.
    """
    takers = {port: name for name, spec in file.services.items() for port in slot_ports(spec)}
    ports = {service.name: slot_ports(service.spec) for service in services if not service.stopped}
    is_open = machine.is_port_open
    orphan_ports = []
    for orphan in find_orphans(services, file):
        for port in ports.get(orphan.name, ()):
            # The taker moves to this port if it has other ports now. Both programs must be listening on theirs.
            taker_ports = ports.get(takers.get(port, ""), [])
            is_renumbered = bool(taker_ports) and port not in taker_ports
            if is_renumbered and await is_open(port) and await is_open(taker_ports[0]):
                orphan_ports.append(OrphanPort(orphan, port, takers[port]))
    return orphan_ports


def published_ports(spec: ServiceSpec) -> list[Port]:
    return [(port.published_port, port.protocol) for port in spec.endpoint_spec.ports]
