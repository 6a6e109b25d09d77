"""Takes published ports away from stopped services when other services of the project need them.

The store assigns each port to one service, running or not. Otherwise a renamed service, or an alternative to a stopped
one, could not be created.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from functools import partial

import attrs

from swarmtui.client.changes import change_service
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.query.views import fetch
from swarmtui.objects.file_labels import is_from_project
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec

Port = tuple[int, str]  # number and protocol


async def release_ports(context: Context, wanted: Mapping[str, ServiceSpec]) -> None:
    takers = {port: name for name, spec in wanted.items() for port in _ports(spec)}
    if not takers:
        return
    for service in (await fetch(context, "service", consistent=True)).services:
        taken = [port for port in _ports(service.spec) if port in takers]
        if taken and service.name not in wanted and service.stopped and is_from_project(service):
            await change_service(context.cluster, service, partial(_without_ports, ports=taken))
            for number, protocol in taken:
                taker = takers[number, protocol]
                context.out.show(Note(f"port {number} moves from {service.name}, which is stopped, to {taker}"))


def _without_ports(service: Service, ports: Collection[Port]) -> Service:
    """Remove the ports from the spec, and also from `file_spec` so that `up` does not see a manual change."""

    def without(spec: ServiceSpec) -> ServiceSpec:
        kept = tuple(one for one in spec.endpoint_spec.ports if (one.published_port, one.protocol) not in ports)
        return attrs.evolve(spec, endpoint_spec=attrs.evolve(spec.endpoint_spec, ports=kept))

    return attrs.evolve(service, spec=without(service.spec), file_spec=service.file_spec and without(service.file_spec))


def _ports(spec: ServiceSpec) -> list[Port]:
    return [(port.published_port, port.protocol) for port in spec.endpoint_spec.ports]
