"""Implements `--remove-orphans`: removes the services that came from the project file and were deleted from it."""

from __future__ import annotations

from swarmtui.commands.deploy.apply_file import orphans_of
from swarmtui.commands.deploy.other_project import OTHER_PROJECT, is_other_project
from swarmtui.commands.deploy.stack_removal import remove_services
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.query.views import fetch
from swarmtui.commands.waiting.stop_start import until_stopped
from swarmtui.project.cluster_file import ClusterFile


async def remove_orphans(context: Context, file: ClusterFile, options: UpOptions) -> None:
    """Returns once they have stopped, because a renamed service needs their ports and volumes."""
    services = (await fetch(context, "service", consistent=True)).services
    orphans = orphans_of(services, (*file.services, *file.others), stack="")
    if orphans and is_other_project(context, options, context.cluster.directory):
        names = ", ".join(service.name for service in orphans)
        context.out.show(Note(f"keeping {names}, because the cluster {OTHER_PROJECT}"))
        return
    await remove_services(context, orphans)
    for service in orphans:
        await until_stopped(context, service, see="swarmtui ps")
