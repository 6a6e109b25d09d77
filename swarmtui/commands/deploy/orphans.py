"""Reports, stops or removes orphans: services that were deleted from the project file."""

from __future__ import annotations

from collections.abc import Collection
from pathlib import Path

from swarmtui.client.changes import change_service
from swarmtui.commands.deploy.service_changes import ended_service_tasks, find_orphans
from swarmtui.commands.deploy.stack_removal import remove_in_order
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.query.views import Tables, fetch
from swarmtui.commands.selection.identity import OTHER_FILES, Identity
from swarmtui.commands.waiting.stop_start import wait_until_stopped
from swarmtui.datadir.markers.kept_files import read_kept_files
from swarmtui.datadir.markers.left_out import mark_left_out, removed_services
from swarmtui.objects.dependencies import starting_order
from swarmtui.objects.records import Service
from swarmtui.project.cluster_file import ClusterFile


async def report_orphans(context: Context, file: ClusterFile, paths: Collection[Path], stack: str = "") -> None:
    """Name the orphans, unless they may be services of a file that the cluster keeps and `paths` lacks."""
    cluster = context.cluster
    kept = (cluster.directory.parent / name for name in read_kept_files(cluster.directory, cluster.manifest).names)
    if paths and {path.resolve() for path in kept if path.exists()} - {path.resolve() for path in paths}:
        return
    tables = await fetch(context, "service", "task", "node")
    for service in find_orphans(tables.services, file.services, file.others, stack):
        problem = f"{service.name} is no longer in the file and {_describe_state(service, tables)}"
        context.out.show(Note(f"{problem}; remove it with: swarmtui service rm {service.name}"))


def _describe_state(service: Service, tables: Tables) -> str:
    if service.stopped:
        return "is stopped"
    tasks = ended_service_tasks(tables).get(service.name)
    return "has ended" if tasks and all(task.status.state.is_terminal for task in tasks) else "keeps running"


async def stop_removed_services(context: Context, tables: Tables) -> None:
    """Stop the services that were deleted from the file, to free their ports. After `down`, the host has done so."""
    groups = starting_order(removed_services(context.cluster.directory, tables.services), tables.services)
    for service in (service for group in reversed(groups) for service in group):
        if not service.stopped:
            await change_service(context.cluster, service, mark_left_out)
            await wait_until_stopped(context, service, hint_command="swarmtui ps")


async def remove_orphans(context: Context, file: ClusterFile, identity: Identity | None) -> None:
    """Remove the orphans and wait until they have stopped, because a renamed service needs their ports and volumes.

    If `file` is not the cluster's own project, the services that it lacks are only listed.
    """
    services = (await fetch(context, "service", consistent=True)).services
    orphans = find_orphans(services, file.services, file.others)
    if orphans and identity is not None and identity.has_other_files:
        names = ", ".join(service.name for service in orphans)
        context.out.show(Note(f"keeping {names}, because the cluster {OTHER_FILES}"))
        return
    await remove_in_order(context, orphans, services)
