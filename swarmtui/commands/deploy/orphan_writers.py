"""Keeps a renamed service from starting on the data that its old self, now an orphan, still writes to."""

from __future__ import annotations

from collections.abc import Iterable

from swarmtui.client.changes import change_service
from swarmtui.commands.deploy.data_rules import shared_volumes_of
from swarmtui.commands.deploy.service_changes import find_orphans
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.query.views import Tables, fetch
from swarmtui.datadir.markers.left_out import mark_left_out
from swarmtui.objects.counting import down_nodes
from swarmtui.objects.file_labels import is_from_project
from swarmtui.objects.records import Service
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import Mount, ServiceSpec
from swarmtui.objects.states import MountType, TaskState
from swarmtui.project.cluster_file import ClusterFile


async def prevent_second_writers(
    context: Context, file: ClusterFile, services: Iterable[Service], stack: str = ""
) -> None:
    """Raise CommandFailed if a service would start on data that a running orphan writes to.

    An orphan that does not run is left out instead, so that a later `start` of all services does not bring it back.
    `services` may be from before the orphans were stopped or removed.
    """
    if not _orphans(services, file, stack):
        return
    tables, idle = await fetch(context, "service", "task", "node", consistent=True), {}
    orphans = _orphans(tables.services, file, stack)
    running = {one.name: one.spec for one in tables.services if _may_write(one, tables)}
    for name, spec in file.services.items():
        new = _written_data(spec) - (_written_data(running[name]) if name in running else set())
        for orphan in orphans:
            for data in sorted(new & _written_data(orphan.spec)):
                if _may_be_shared(context, file, *data[:2]):
                    continue
                if orphan.name in running:
                    raise CommandFailed(_refusal_text(orphan.name, name, *data[:2], stack))
                idle[orphan.name] = orphan
    for orphan in idle.values():
        await change_service(context.cluster, orphan, mark_left_out)


def _orphans(services: Iterable[Service], file: ClusterFile, stack: str) -> list[Service]:
    included = (one for one in services if one.run_state is not RunState.LEFT_OUT and (stack or is_from_project(one)))
    return find_orphans(included, {*file.services, *file.others}, stack)


def _may_write(service: Service, tables: Tables) -> bool:
    """Whether the service has a task, or will get one without a command."""
    down = down_nodes(tables.nodes)
    live = (task for task in tables.tasks if task.service_id == service.id and not task.status.state.is_terminal)
    has_task = any(task.desired_state <= TaskState.RUNNING or task.node_id not in down for task in live)
    return has_task or (bool(service.schedule) and not service.stopped)


def _written_data(spec: ServiceSpec) -> set[tuple[MountType, str, bool]]:
    """Return the type and source of each writable mount, and whether a process uses it: those have other volumes."""
    from swarmtui.agent.task.volumes import writable_volumes  # only a cluster with orphans needs it

    container = spec.task_template.container_spec
    if not spec.task_template.is_container:
        return {(MountType.VOLUME, one.name, True) for one in writable_volumes(container)}
    mounts = (one for one in container.mounts if one.type in (MountType.VOLUME, MountType.BIND))
    return {(one.type, one.source, False) for one in mounts if one.source and not one.read_only}


def _may_be_shared(context: Context, file: ClusterFile, kind: MountType, source: str) -> bool:
    if kind is MountType.VOLUME:
        return source in file.allow_volumes
    from swarmtui.agent.containers.data_uses import is_shared_directory  # loads an HTTP client
    from swarmtui.commands.interactive.one_off import Project

    cluster = context.cluster
    env = Project(cluster.directory.parent, "", cluster.manifest, {}).task_environment(context.place.environment)
    return is_shared_directory(Mount(kind, source, ""), env, shared_volumes_of(file))


def _refusal_text(orphan: str, new: str, kind: MountType, source: str, stack: str) -> str:
    data = f"volume {source}" if kind is MountType.VOLUME else f"directory {source}"
    option = "--prune" if stack else "--remove-orphans"
    return (
        f"{orphan} is not in the file, but still writes to {data}, on which {new} would start; "
        f"if it was renamed, add {option} or first run: swarmtui stop {orphan}; "
        f"if both may write to it, add {source} to `allow_volumes` under `x-swarmtui` or [cluster]"
    )
