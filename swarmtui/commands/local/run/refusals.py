"""Refuses a `run` whose program or dependencies would reach another server than the project's own."""

from collections.abc import Mapping, Sequence

import attrs

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import Note
from swarmtui.commands.local.ports.moved.option import uses_free_ports
from swarmtui.commands.local.ports.refusals import find_port_problem
from swarmtui.commands.local.ports.start import Start
from swarmtui.commands.local.ports.taken.other_checkouts import describe_shared_ports, find_shared_ports
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.objects.image_label import with_container
from swarmtui.objects.programs import with_only_main_program
from swarmtui.objects.specs import ServiceSpec
from swarmtui.project.selection import select_services


def as_one_off(service: ServiceSpec, command: Sequence[str], overrides: Mapping[str, str]) -> ServiceSpec:
    """Return the service as `run` starts it: with this command, if any, and these variables."""
    container = with_only_main_program(service.task_template.container_spec)
    variables = (*container.env, *(f"{name}={value}" for name, value in overrides.items()))
    return with_container(service, attrs.evolve(container, args=tuple(command) or container.args, env=variables))


async def check_before_dependencies(
    context: Context, options: UpOptions, project: LoadedProject, one_off: ServiceSpec
) -> None:
    """Raise CommandFailed by what the file says, before anything has changed."""
    needed = select_services(project.services, [one_off.name], options.no_deps)
    dependencies = {name: spec for name, spec in needed.items() if name != one_off.name}
    moves_ports = uses_free_ports(context.place, options, project)
    await _check(context, options, project, one_off, dependencies, moves_ports=moves_ports)


async def check_settings(context: Context, options: UpOptions, project: LoadedProject, one_off: ServiceSpec) -> None:
    """Raise CommandFailed by the program's final settings, which have the moved ports and any manual changes."""
    if shared_ports := await find_shared_ports(context.place, context.machine, project, [one_off]):
        await _check(context, options, project, one_off, {}, moves_ports=project.ports is not None)
        for text in describe_shared_ports(shared_ports):
            context.out.show(Note(text))


async def _check(
    context: Context,
    options: UpOptions,
    project: LoadedProject,
    one_off: ServiceSpec,
    dependencies: Mapping[str, ServiceSpec],
    *,
    moves_ports: bool,
) -> None:
    start = Start(
        options=options,
        project=project,
        services=dependencies,
        one_off=one_off,
        is_running=context.machine.is_running(project.directory),
        moves_ports=moves_ports,
    )
    if problem := await find_port_problem(context, start):
        raise CommandFailed(str(problem))
