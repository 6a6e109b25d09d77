"""Gives the demo the next free port if its usual one is taken, so that several users can share a machine.

Two commands may find the same port free at once, so a port is kept only once this cluster's host has bound it.
"""

import hashlib

import attrs
import trio
from msgspec.structs import replace

from swarmtui.commands.cluster.query.views import TableSnapshot, fetch
from swarmtui.commands.cluster.waiting.polling import Poller
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.local.apply.carry_out import RecordProject, Rejections, apply_project
from swarmtui.commands.local.apply.facts import read_snapshot
from swarmtui.commands.local.apply.inputs import ApplyRequest
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.objects.renewal import NO_RENEWAL
from swarmtui.objects.specs import EndpointSpec
lazy from swarmtui.commands.framework.machine_api import Machine

PORTS_TRIED_MAX = 200
LISTEN_LIMIT_S = 5.0  # time for the host to try to bind a port
# The packaged file cannot serve for the comparison: in a clone, it is the very file that the user may have edited.
DEMO_SHA256 = "f7d46ef1b576fb0635d034637496628c94ec40da698e067ec56ae4ed6137b595"


def is_demo(project: LoadedProject) -> bool:
    """Whether the project is the built-in demo, or an unchanged copy of its file, as in a clone."""
    if project.is_packaged:
        return True
    if len(project.paths) != 1 or not project.paths[0].is_file():
        return False
    content = project.paths[0].read_bytes().replace(b"\r\n", b"\n")
    return hashlib.sha256(content).hexdigest() == DEMO_SHA256


async def apply_with_free_port(
    context: Context, request: ApplyRequest, tables: TableSnapshot, record_project: RecordProject
) -> Rejections:
    """Apply services that publish one port, moving to the next free port if needed.

    A port that an earlier `up` chose is kept as long as it is available.
    """
    services = request.file.services
    spec = next((spec for spec in services.values() if spec.endpoint_spec.ports), None)
    if spec is None:
        return await apply_project(context, request, tables, record_project)
    config = spec.endpoint_spec.ports[0]
    usual_port = config.published_port
    last_port = config.published_port + PORTS_TRIED_MAX
    earlier_specs = (service.file_spec or service.spec for service in tables.services if service.name == spec.name)
    earlier_ports = [port.published_port for earlier in earlier_specs for port in earlier.endpoint_spec.ports]
    if earlier_ports and usual_port <= earlier_ports[0] <= last_port:
        port = earlier_ports[0]
    else:
        port = await _next_free_port(context.machine, usual_port, last_port)
    async for _ in Poller():
        moved_spec = attrs.evolve(spec, endpoint_spec=EndpointSpec((attrs.evolve(config, published_port=port),)))
        file = attrs.evolve(request.file, services={**services, spec.name: moved_spec})
        rejections = await apply_project(context, replace(request, file=file), tables, record_project)
        if rejections.count or port >= last_port:
            return rejections
        if not await _is_port_taken(context, port):
            break
        port = await _next_free_port(context.machine, port + 1, last_port)
        request = replace(request, recreate=NO_RENEWAL)
        tables = await read_snapshot(context, file)
    if port != usual_port:
        context.out.show(Note(f"port {usual_port} was taken, so {spec.name} has port {port}"))
    return rejections


async def _next_free_port(machine: Machine, port: int, last_port: int) -> int:
    while port < last_port and await machine.is_port_open(port):
        port += 1
    return port


async def _is_port_taken(context: Context, port: int) -> bool:
    """Wait until the host has tried to bind the port, and return whether another program holds it."""
    services = (await fetch(context, "service")).services
    if not any(config.published_port == port for service in services for config in service.spec.endpoint_spec.ports):
        return False  # the user has changed the port by hand
    with trio.move_on_after(LISTEN_LIMIT_S):
        async for _ in Poller():
            for published in (await context.cluster.host.report()).published:
                if published.port == port and (published.listening or published.trouble):
                    return published.is_taken
    return False
