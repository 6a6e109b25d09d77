"""Handles a port that the project's file moves from one service to another."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from functools import partial

import attrs

from swarmtui.client.changes import change_service
from swarmtui.commands.deploy.service_changes import find_orphans
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.commands.query.views import fetch
from swarmtui.objects.addresses import slot_ports
from swarmtui.objects.file_labels import is_from_project
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec

Port = tuple[int, str]  # number and protocol


async def release_ports(context: Context, wanted: Mapping[str, ServiceSpec]) -> None:
    """Take published ports away from stopped services when other services of the project need them.

    The store assigns each port to one service, running or not. Otherwise a renamed service, or an alternative to a
    stopped one, could not be created.
    """
    takers = {port: name for name, spec in wanted.items() for port in _published_ports(spec)}
    if not takers:
        return
    for service in (await fetch(context, "service", consistent=True)).services:
        taken = [port for port in _published_ports(service.spec) if port in takers]
        if taken and service.name not in wanted and service.stopped and is_from_project(service):
            await change_service(context.cluster, service, partial(_without_ports, ports=taken))
            for number, protocol in taken:
                taker = takers[number, protocol]
                context.out.show(Note(f"port {number} moves from {service.name}, which is stopped, to {taker}"))


async def refuse_port_of_orphan(context: Context, wanted: Mapping[str, ServiceSpec], others: Collection[str]) -> None:
    """Refuse to move a server to a `PORT` on which a deleted Procfile line still listens.

    Deleting a line renumbers those below it. That harms only programs that use their `PORT`, and most do not.
    """
    takers = {port: name for name, spec in wanted.items() for port in slot_ports(spec)}
    if not takers:
        return
    services = (await fetch(context, "service", consistent=True)).services
    ports = {service.name: slot_ports(service.spec) for service in services if not service.stopped}
    is_open = context.machine.is_port_open
    for orphan in find_orphans(services, wanted, others):
        for port in ports.get(orphan.name, ()):
            present = ports.get(takers.get(port, ""), [])
            if present and port not in present and await is_open(port) and await is_open(present[0]):
                raise CommandFailed(
                    f"{takers[port]} would get PORT {port}, on which {orphan.name} listens although it has left the "
                    f"file; stop it first: swarmtui stop {orphan.name}"
                )


def _without_ports(service: Service, ports: Collection[Port]) -> Service:
    """Remove the ports from the spec, and also from `file_spec` so that `up` does not see a manual change."""

    def without(spec: ServiceSpec) -> ServiceSpec:
        kept = tuple(one for one in spec.endpoint_spec.ports if (one.published_port, one.protocol) not in ports)
        return attrs.evolve(spec, endpoint_spec=attrs.evolve(spec.endpoint_spec, ports=kept))

    return attrs.evolve(service, spec=without(service.spec), file_spec=service.file_spec and without(service.file_spec))


def _published_ports(spec: ServiceSpec) -> list[Port]:
    return [(port.published_port, port.protocol) for port in spec.endpoint_spec.ports]
