"""Removes orphans: services that were deleted from the project file."""

from collections.abc import Collection

from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.cluster.services.removal import remove_in_order
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Note, Output
from swarmtui.commands.local.apply.file_specs import find_orphans
from swarmtui.commands.workspace.selection.identity import OTHER_FILES, ProjectIdentity
from swarmtui.objects.records import Service
from swarmtui.project.cluster_file import ClusterFile


async def remove_orphans(context: Context, file: ClusterFile, identity: ProjectIdentity | None) -> None:
    services = (await fetch(context, "service", consistent=True)).services
    if may_remove_orphans(context.out, file, identity, services):
        await remove_in_order(context, find_orphans(services, file), services)


def may_remove_orphans(
    out: Output, file: ClusterFile, identity: ProjectIdentity | None, services: Collection[Service]
) -> bool:
    """Whether `file` is the cluster's own project. If not, the services that it lacks are only listed."""
    if identity is None or not identity.has_other_files:
        return True
    if names := ", ".join(service.name for service in find_orphans(services, file)):
        out.show(Note(f"keeping {names}, because the cluster {OTHER_FILES}"))
    return False
