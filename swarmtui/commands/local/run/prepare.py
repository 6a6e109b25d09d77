"""Gathers the facts for `run`, asks `plan` for the steps, and carries them out."""

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager

import attrs

from swarmtui.agent.task.volumes import uses_volumes
from swarmtui.commands.cluster.resources.data_rules import record_data_rules
from swarmtui.commands.cluster.resources.piped_env import forget_unused_piped_env
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import TryLater
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import Note
from swarmtui.commands.framework.refusal import CommandRefusal
from swarmtui.commands.local.ports.moved.option import choosing_ports, record_port_table, uses_free_ports
from swarmtui.commands.local.ports.moved.remembered import with_remembered_ports
from swarmtui.commands.local.run.dependencies import StderrOutput, running_dependencies
from swarmtui.commands.local.run.plan import RunFacts, plan_run
from swarmtui.commands.local.up.create import prepare_cluster
from swarmtui.commands.local.up.facts import read_state, survey_data
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.datadir.volume_lock import try_lock
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import MountType
from swarmtui.project.selection import select_services


@asynccontextmanager
async def prepared_for_run(
    context: Context, options: UpOptions, name: str, project: LoadedProject, *, no_deps: bool
) -> AsyncIterator[LoadedProject]:
    """Provide what the service `name` needs for the duration of the block. Raises CommandFailed for a refusal."""
    stderr_context = attrs.evolve(context, out=StderrOutput(context.out))
    service = project.services.get(name) if project.paths else None
    state = await read_state(stderr_context, project)
    survey = await survey_data(
        stderr_context.place, stderr_context.machine, _narrowed(project, name, no_deps=no_deps), state, renewed=(name,)
    )
    facts = RunFacts(
        data=survey.facts,
        has_dependencies=service is not None and bool(service.depends_on) and not no_deps,
        needs_cluster_volumes=service is not None and _needs_cluster_volumes(service),
        uses_free_ports=uses_free_ports(context.place, options, project) and service is not None,
    )
    plan = plan_run(facts)
    if isinstance(plan, CommandRefusal):
        raise plan.error
    # The `up` that starts the dependencies of a stopped cluster shows its own notes.
    if not plan.starts_dependencies or context.machine.is_running(project.directory):
        for note in survey.notes:
            context.out.show(Note(note))
    async with AsyncExitStack() as stack:
        if plan.starts_dependencies:
            with_ports = with_remembered_ports(context.place, context.machine, project)
            await stack.enter_async_context(running_dependencies(context, options, name, with_ports))
            project = _with_own_cluster(project)
        # Only now is it known which numbers the dependencies have got.
        async with choosing_ports(stderr_context, options, project, starts_cluster=False) as prepared:
            if plan.prepare:
                run_options = attrs.evolve(options, names=(name,), for_run=True)
                narrowed = attrs.evolve(survey.project, ports=prepared.ports)
                await prepare_cluster(stderr_context, run_options, narrowed, state, plan.prepare)
                stack.callback(forget_unused_piped_env, context, project.directory)
                prepared = _with_own_cluster(prepared)
            elif prepared.cluster_exists and not prepared.is_copy:
                record_port_table(context.machine, prepared)
        # The shared lock keeps `down --volumes` from deleting the volumes while the command uses them.
        if facts.needs_cluster_volumes and not stack.enter_context(try_lock(project.directory, alone=False)):
            raise TryLater(f"the cluster {survey.facts.name} is being deleted; try again when it is down")
        if state.has_cluster and project.file is not None and service is not None:
            record_data_rules(project.directory, project.file)
        yield prepared


def _with_own_cluster(project: LoadedProject) -> LoadedProject:
    """Both the steps of the plan and the `up` of the dependencies turn a copied directory into a cluster of its own."""
    return attrs.evolve(project, origin=None) if project.is_copy else project


def _narrowed(project: LoadedProject, name: str, *, no_deps: bool) -> LoadedProject:
    """Return the project with only the services that `run` starts."""
    if project.file is None:
        return project
    services = select_services(project.file.services, [name], no_deps)
    unselected = [other for other in project.file.services if other not in services]
    others = (*project.file.inactive_services, *unselected)
    return project.with_file(attrs.evolve(project.file, services=services, inactive_services=others))


def _needs_cluster_volumes(service: ServiceSpec) -> bool:
    container = service.task_template.container_spec
    if not service.task_template.is_container:
        return uses_volumes(container)
    return any(mount.type is MountType.VOLUME and mount.source and not mount.external for mount in container.mounts)
