"""Finds what `up` must know of the project's ports before it starts anything: a reason to refuse, or warnings."""

from msgspec import Struct

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.local.ports.evidence.taken_ports import describe_unmovable_port
from swarmtui.commands.local.ports.moved.choose import fixed_ports
from swarmtui.commands.local.ports.problems import PortProblem
from swarmtui.commands.local.ports.refusals import find_port_problem
from swarmtui.commands.local.ports.start import Start
from swarmtui.commands.local.ports.taken.other_checkouts import describe_shared_ports, find_shared_ports
from swarmtui.commands.local.ports.zero_replicas import find_without_replicas
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
lazy from swarmtui.commands.local.ports.moved.warnings import describe_old_ports


class PortFacts(Struct, frozen=True):
    problem: PortProblem | None = None
    warnings: tuple[str, ...] = ()


async def read_port_facts(
    context: Context, options: UpOptions, project: LoadedProject, *, is_running: bool
) -> PortFacts:
    moves_ports = project.ports is not None
    start = Start(
        options=options, project=project, services=project.services, is_running=is_running, moves_ports=moves_ports
    )
    if problem := await find_port_problem(context, start):
        return PortFacts(problem)
    services = project.services.values()
    warnings = describe_shared_ports(await find_shared_ports(context.place, context.machine, project, services))
    if moves_ports:
        for port, name in fixed_ports(services).items():
            warnings.append(str(describe_unmovable_port(project.services[name], port, project)))
        warnings += await describe_old_ports(
            context.place, context.machine, project, services, find_without_replicas(start)
        )
    return PortFacts(warnings=tuple(warnings))
