"""The steps of `up` that concern edits: those of files (`local.edits`), and the images that were built from them."""

from collections.abc import Iterable, Mapping

from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.local.edits.older_tasks import OlderTask, find_older_tasks
from swarmtui.commands.local.up.create import Deployment
from swarmtui.datadir.markers.seen_files import Edit
from swarmtui.objects.image_pins import built_image
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec
from swarmtui.util.threads import run_in_thread
lazy from swarmtui.commands.local.edits.scan import find_newest_edits
lazy from swarmtui.commands.local.images.kept_volumes import describe_kept_volumes


async def scan_for_edits(deployment: Deployment) -> dict[str, Edit]:
    """Return the newest edit for each service, and record the files, so that a later deletion can be found."""
    project = deployment.project
    # Tests write their caches and results beside the code, but do not edit it.
    if project.file is None or project.selection is None or deployment.manifest.is_temporary:
        return {}
    return await run_in_thread(find_newest_edits, project.file, project.paths, project.directory, deployment.manifest)


async def find_not_restarted(context: Context, edits: Mapping[str, Edit]) -> list[OlderTask]:
    """Return one task of each service that is still older than its edit."""
    if not edits:
        return []
    tables = await fetch(context, "service", "task")
    older_tasks = find_older_tasks(context.cluster, tables, edits, context.place.working_directory)
    by_service = {older.task.service_name: older for older in older_tasks}
    return [by_service[name] for name in sorted(by_service)]


def with_new_images(specs: Iterable[ServiceSpec], stored: Iterable[Service]) -> list[ServiceSpec]:
    """Return those of the specs whose built image is not the stored service's."""
    old_images = {service.name: built_image(service.spec) for service in stored}
    return [spec for spec in specs if built_image(spec) not in ("", old_images.get(spec.name))]


async def note_kept_volumes(context: Context, specs: Iterable[ServiceSpec]) -> None:
    """Name the volumes that hide files of these services' new images. Their containers must exist by now."""
    for spec in specs:
        for text in await describe_kept_volumes(context.place, context.cluster.manifest.id, spec, built_image(spec)):
            context.out.show(Note(text))
