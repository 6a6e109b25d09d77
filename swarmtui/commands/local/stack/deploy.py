"""`stack deploy`: checks a file, applies it to this cluster and waits for its services."""

import attrs

from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.cluster.resources.data_rules import find_changed_volume_names, record_data_rules
from swarmtui.commands.cluster.resources.network_check import find_network_problem, with_cluster_networks
from swarmtui.commands.cluster.resources.secrets import withhold_secret_variables
from swarmtui.commands.cluster.resources.volume_check import find_declared_volume_problems
from swarmtui.commands.cluster.waiting.ending import AwaitedService, end_wait
from swarmtui.commands.cluster.waiting.services import wait_for_services
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, SomeFailed
from swarmtui.commands.framework.output import Note
from swarmtui.commands.local.apply.carry_out import apply_project
from swarmtui.commands.local.apply.inputs import ApplyRequest, Verb
from swarmtui.commands.local.stack.files import read_stack_file
from swarmtui.health.troubles import find_rollback_since
from swarmtui.objects.dependencies import dependency_graph, topological_groups
from swarmtui.project.cluster_file import ClusterFile


async def deploy(context: Context, arguments: Arguments) -> None:
    """Deploy the file. As in Docker, --prune runs first, which frees ports for the new services."""
    stack = arguments.get_text("stack")
    started_at = context.wall()
    file, path = await read_stack_file(context, arguments, stack)
    file = attrs.evolve(file, services=await with_cluster_networks(context, file.services, stack))
    specs = file.services.values()
    cluster = context.cluster
    network_problem = await find_network_problem(context.place, specs, cluster.manifest, stack)
    volume_problems, warnings = await find_declared_volume_problems(
        context.place, specs, cluster.directory.parent, cluster.manifest
    )
    volume_problems += find_changed_volume_names(cluster.directory, file, stack)
    if network_problem or volume_problems:
        raise CommandFailed("\n".join(filter(None, (network_problem, *volume_problems))))
    for warning in warnings:
        context.out.show(Note(warning))

    async def record_project(decisions: object) -> None:
        record_data_rules(cluster.directory, file, stack)
        withhold_secret_variables(cluster.directory, file.sources, path, stack)

    request = ApplyRequest(verb=Verb.DEPLOY, file=file, stack=stack, remove_orphans=arguments.get_flag("prune"))
    rejections = await apply_project(context, request, record_project=record_project)
    if rejections.count:
        raise SomeFailed(1)
    if not arguments.get_flag("detach"):
        awaited = await _wait_for_deploy(context, file, started_at, quiet=arguments.get_flag("quiet"))
        await end_wait(context, awaited, stack=stack)


async def _wait_for_deploy(
    context: Context, file: ClusterFile, started_at: float, *, quiet: bool
) -> list[AwaitedService]:
    tables = await fetch(context, "service")
    services = {service.name: service for service in tables.services}
    groups = topological_groups(file.services, dependency_graph(file.services.values()))
    names = [*group for group in groups]
    deployed = [services[name] for name in names if name in services]
    awaited = {service.id: service for service in deployed if not service.schedule}
    converged = await wait_for_services(context, list(awaited.values()), quiet=quiet, until_updated=True)
    for service in (await fetch(context, "service")).services:  # check for a rollback during the wait
        if service.id not in awaited:
            continue
        if trouble := find_rollback_since(service, started_at):
            raise CommandFailed(str(trouble))
    scheduled = [AwaitedService(service.name) for service in deployed if service.schedule]
    return [*converged, *scheduled]
