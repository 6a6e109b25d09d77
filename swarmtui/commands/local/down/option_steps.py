"""The steps of `down` that read the project or talk to the running cluster."""

from functools import partial
from pathlib import Path

import attrs

from swarmtui.client.compatibility import runs_other_release
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.cluster.waiting.all_services import for_all_services
from swarmtui.commands.cluster.waiting.stop_start import stop_service
from swarmtui.commands.cluster.waiting.stop_timeout import stop_with_timeout
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import Note
from swarmtui.commands.local.apply.orphans import remove_orphans
from swarmtui.commands.local.down.plan import DownFacts, DownOptions
from swarmtui.commands.local.images.build import tagged_image
from swarmtui.commands.local.images.pins import remove_pin_tags
from swarmtui.commands.local.images.transfer import (
    built_images,
    images_built_elsewhere,
    local_images,
    missing_images,
    run_docker_per_image,
    service_images,
)
from swarmtui.commands.workspace.loading.project import read_project
from swarmtui.commands.workspace.selection.files import COMPOSE_FILE
from swarmtui.datadir.markers.image_engines import image_engines
from swarmtui.health.convergence import compute_convergence
from swarmtui.objects.updates import Phase, phase_of
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.util.errors import ExpectedError


def _read_cluster_project(context: Context, directory: Path, options: DownOptions) -> ClusterFile:
    """Read the files of the cluster in `directory`, with the command's profiles and services. Raises CommandFailed."""
    place = attrs.evolve(context.place, selector=str(directory))
    if context.place.selector or place.project.name:  # COMPOSE_FILE may be another project's
        place = attrs.evolve(place, environment={**place.environment, COMPOSE_FILE: ""})
    up_options = UpOptions(profile=options.profiles, names=options.services, no_deps=True, with_manual_jobs=True)
    return read_project(place, context.machine, up_options)[0]


async def stop_with_options(context: Context, directory: Path, facts: DownFacts, options: DownOptions) -> None:
    """Apply --timeout and --remove-orphans. Errors are only shown: `down` must work without a quorum or valid file."""
    if not await context.machine.wake_host(directory):
        return
    try:
        async with context.machine.connect(directory) as cluster:
            connected = attrs.evolve(context, connected_cluster=cluster)
            if (await cluster.host.report()).is_shutting_down:  # The leader no longer acts on changes to services.
                if options.remove_orphans:
                    context.out.show(Note(f"{facts.name} is already stopping, so no orphans are removed"))
                return
            # Another release's services cannot be changed, but `kill_overdue_tasks` applies the timeout there too.
            if options.timeout_s is not None and not runs_other_release(directory):
                await _stop_services(connected, options.timeout_s)
            if options.remove_orphans:
                file = _read_cluster_project(context, directory, options)
                await remove_orphans(connected, file, facts.identity)
    except ExpectedError as error:
        context.out.show(Note(f"{str(error) or 'some services did not stop'}; shutting down anyway"))


async def _stop_services(context: Context, timeout_s: float) -> None:
    """Stop the services, except jobs and those with a finished replica, which would run again at the next start.

    A paused update is left to the shutdown too. A stop would hide which replicas still had the version that works.
    """
    await fetch(context, "service", consistent=True)  # without a quorum, fail once and not for each service

    async def stop(id: str) -> None:
        tables = await fetch(context, "service", "task", "node", service_id=id)
        for service in tables.services:
            if service.id != id or service.is_job or phase_of(service) is Phase.PAUSED:
                continue
            if not compute_convergence(service, tables.tasks, tables.nodes).ended:
                await stop_with_timeout(context, timeout_s, partial(stop_service, context, service), id)

    await for_all_services(context, "stop", stop)


async def remove_images(context: Context, directory: Path, options: DownOptions) -> None:
    """Apply --rmi to a stopped cluster."""
    file = _read_cluster_project(context, directory, options)
    images = _images_to_remove(file, options)
    services = [name for name, spec in file.services.items() if tagged_image(spec) in images]
    await remove_pin_tags(context.out, image_engines(directory), context.machine.manifest(directory), services)
    await remove_own_images(context, file, directory.parent, options)


def _images_to_remove(file: ClusterFile, options: DownOptions) -> set[str]:
    return service_images(file) if options.rmi == "all" else local_images(file)


async def remove_own_images(context: Context, file: ClusterFile, project: Path, options: DownOptions) -> None:
    """An image that another checkout has built is kept."""
    images = _images_to_remove(file, options)
    foreign_images = await images_built_elsewhere(context.place, images & built_images(file), project)
    removable_images = images - foreign_images - await missing_images(context.place, images)
    await run_docker_per_image(context, "rmi", removable_images, quiet=False, may_fail=True)
