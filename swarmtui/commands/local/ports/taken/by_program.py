"""Finds the ports that a program outside all clusters holds, such as the system's PostgreSQL."""

from collections.abc import Collection, Iterable
from contextlib import suppress

import attrs
import trio

from swarmtui.client.targets import has_process
from swarmtui.commands.cluster.waiting.polling import POLL_S
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.local.ports.taken.port import TakenPort
from swarmtui.health.obstacles import ObstacleRecords
from swarmtui.objects.fixed_ports import fixed_target_port, is_forwarded, ports_of_engine
from swarmtui.objects.port_waits import PORT_TAKEN_TIMEOUT_S, guarded_dependencies, index_by_name
from swarmtui.objects.records import Service
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import ServiceSpec
from swarmtui.util import loopback
from swarmtui.util.errors import ExpectedError
lazy from swarmtui.commands.framework.machine_api import Machine


async def refuse_if_port_is_taken(
    context: Context, service_id: str, view: ObstacleRecords, restarted_ids: Collection[str] = ()
) -> None:
    """Raise CommandFailed if the service must get no new tasks, because another program has a dependency's port.

    They would replace running ones and then wait.
    `restarted_ids` are the services that the command restarts. A stopped one among them will want its port back.
    """
    services = [_after_restart(service) if service.id in restarted_ids else service for service in view.services]
    service = next((service for service in view.services if service.id == service_id), None)
    dependencies = guarded_dependencies(service, index_by_name(services)) if service is not None else []
    if service is None or not dependencies:
        return
    if not any(task.service_id == service_id and has_process(task) for task in view.tasks):
        return
    problem = f"cannot restart {service.name}: it would stay down"
    for taken in await find_taken_by_programs(context, [dependency.spec for dependency in dependencies], view.services):
        on_purpose = f"swarmtui service scale {taken.service}=0 && swarmtui restart {service.name}"
        advice = f"free the port and repeat this command; or, to use that server on purpose, run: {on_purpose}"
        raise CommandFailed(f"{problem}, because {taken}; {advice}")


def _after_restart(service: Service) -> Service:
    return attrs.evolve(service, run_state=RunState.RUNNING, stopped_by_name=False) if service.stopped else service


async def find_taken_by_programs(
    context: Context, specs: Iterable[ServiceSpec], stored: Collection[Service]
) -> list[TakenPort]:
    """Return those forwarded ports of the `specs` that such a program holds. `stored` are the cluster's services."""
    own_ports = ports_of_engine(stored)
    stopped_names = {service.name for service in stored if service.run_state is RunState.STOPPED}
    taken_ports = []
    for spec in specs:
        # A holder may be exiting, unless the user runs it in place of a stopped service.
        timeout_s = 0.0 if spec.name in stopped_names else PORT_TAKEN_TIMEOUT_S
        for config in filter(is_forwarded, spec.endpoint_spec.ports):
            port = config.published_port
            if port not in own_ports and await _stays_taken(context, port, timeout_s):
                taken_ports.append(_taken_port(context.machine, spec, port))
    return taken_ports


async def find_taken_fixed_ports(context: Context, failed: Iterable[ServiceSpec]) -> list[TakenPort]:
    """Return the ports that the programs of these failed services bind themselves, and that such a program holds.

    Before a service has failed, the holder may be its own, such as the container of a `docker run` in its command.
    """
    bound_ports = ((spec, fixed_target_port(config)) for spec in failed for config in spec.endpoint_spec.ports)
    return [
        _taken_port(context.machine, spec, port)
        for spec, port in bound_ports
        if port and await _is_taken_by_program(context, port)
    ]


async def find_taken_by_program(context: Context, spec: ServiceSpec, port: int) -> TakenPort | None:
    """Return the port if such a program holds it now."""
    return _taken_port(context.machine, spec, port) if await _is_taken_by_program(context, port) else None


def _taken_port(machine: Machine, spec: ServiceSpec, port: int) -> TakenPort:
    return TakenPort(spec.name, port, machine.find_port_holder(port, loopback.IPV4))


async def _stays_taken(context: Context, port: int, timeout_s: float) -> bool:
    deadline = trio.current_time() + timeout_s
    while await _is_taken_by_program(context, port):
        if trio.current_time() >= deadline:
            return True
        await trio.sleep(POLL_S)
    return False


async def _is_taken_by_program(context: Context, port: int) -> bool:
    if not context.machine.is_port_taken(port):
        return False
    # The usual holder is this cluster's host. Asking it is much quicker than searching all processes.
    with suppress(ExpectedError):
        report = await context.cluster.host.report()
        if any(published.port == port and published.listening for published in report.published):
            return False
    # The host may listen on the same port of a container network's bridge.
    return context.machine.find_port_holder(port, loopback.IPV4).cluster is None
