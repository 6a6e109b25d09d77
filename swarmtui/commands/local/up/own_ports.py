"""Tells the host which ports the files give to the project's services, for it to guard (`host.ports.own_ports`)."""

from collections.abc import Iterable

from swarmtui.client.routing.host import COMMAND_TIMEOUT_S
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.local.apply.steps import Action, ServiceDecision
from swarmtui.commands.local.ports.declared import read_declared_ports
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject, SelectedFiles
from swarmtui.objects.records import Service
from swarmtui.objects.specs import replicas_of
from swarmtui.wire.host_calls import DeclarePorts
lazy from swarmtui.client.cluster import Cluster


async def declare_own_ports(
    cluster: Cluster,
    project: LoadedProject,
    options: UpOptions,
    stored: Iterable[Service],
    decisions: Iterable[ServiceDecision],
) -> None:
    """Call this before the `decisions` are written, so that the host knows the ports when the tasks start."""
    if not isinstance(project.source, SelectedFiles):  # a test's cluster, the demo, or one without a file
        return
    call = DeclarePorts(
        tuple(read_declared_ports(project, options)), tuple(planned_without_replicas(stored, decisions))
    )
    await cluster.host.ask(call, COMMAND_TIMEOUT_S)


def planned_without_replicas(stored: Iterable[Service], decisions: Iterable[ServiceDecision]) -> list[str]:
    """Name the services that have 0 replicas once the decisions are written."""
    specs = {service.name: service.spec for service in stored}
    specs |= {decision.name: decision.spec for decision in decisions if decision.action is not Action.REJECT}
    return [name for name, spec in specs.items() if replicas_of(spec.mode) == 0]
