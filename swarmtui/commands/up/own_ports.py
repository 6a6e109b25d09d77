"""Tells the host which ports the files give to the project's services, for it to guard (`host.ports.own_ports`)."""

from collections.abc import Collection, Iterable

from swarmtui.client.routing.host import COMMAND_TIMEOUT_S
from swarmtui.commands.apply.steps import Action, ServiceDecision
from swarmtui.commands.framework.command import Context
from swarmtui.commands.loading.all_services import all_services
from swarmtui.commands.loading.loaded_project import LoadedProject, SelectedFiles
from swarmtui.commands.ports.moved.choose import declared_ports
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.own_ports import DeclaredPort
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec, replicas_of
from swarmtui.wire.host_calls import DeclarePorts


async def declare_own_ports(
    context: Context, project: LoadedProject, stored: Iterable[Service], decisions: Iterable[ServiceDecision]
) -> None:
    """Call this before the `decisions` are written, so that the host knows the ports when the tasks start."""
    if not isinstance(project.source, SelectedFiles):  # a test's cluster, the demo, or one without a file
        return
    if project.ports is not None:  # --free-ports has moved them
        ports = ports_before_move(project.ports.table)
    else:
        ports = ports_in_files(all_services(project), project.source.file.disabled_services)
    call = DeclarePorts(tuple(ports), tuple(planned_without_replicas(stored, decisions)))
    await context.cluster.host.ask(call, COMMAND_TIMEOUT_S)


def ports_in_files(services: Iterable[ServiceSpec], with_inactive_profile: Collection[str]) -> list[DeclaredPort]:
    """Return the ports of all services. One is optional if its service has an inactive profile or 0 replicas."""
    ports = []
    for spec in services:
        is_optional = spec.name in with_inactive_profile or replicas_of(spec.mode) == 0
        ports += [DeclaredPort(port, spec.name, is_optional) for port in declared_ports([spec])]
    return ports


def ports_before_move(table: PortTable) -> list[DeclaredPort]:
    """Return the numbers that `--free-ports` has replaced, which a program may still have in its code.

    Not even those of inactive profiles are optional, because that option asks to stay apart from other checkouts.
    """
    return [DeclaredPort(change.old, change.service) for change in table.tcp_changes]


def planned_without_replicas(stored: Iterable[Service], decisions: Iterable[ServiceDecision]) -> list[str]:
    """Name the services that have 0 replicas once the decisions are written."""
    specs = {service.name: service.spec for service in stored}
    specs |= {decision.name: decision.spec for decision in decisions if decision.action is not Action.REJECT}
    return [name for name, spec in specs.items() if replicas_of(spec.mode) == 0]
