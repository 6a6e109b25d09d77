"""Keeps a renamed service from starting on the data that its old self, now an orphan or removed, still writes to."""

from __future__ import annotations

import os

import attrs
import trio

from swarmtui.client.changes import change_service
from swarmtui.commands.deploy.data_rules import shared_volumes_of
from swarmtui.commands.deploy.service_changes import find_orphans
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.query.views import Tables, fetch
from swarmtui.commands.waiting.polling import Poller
from swarmtui.commands.waiting.stop_start import STOP_MARGIN_S, nodes_with_process, stops_in_time
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.markers.left_out import mark_left_out
from swarmtui.objects.counting import down_nodes
from swarmtui.objects.records import Service, Task
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import Mount, TaskSpec
from swarmtui.objects.stacks import stack_of
from swarmtui.objects.states import MountType, TaskState
from swarmtui.project.cluster_file import ClusterFile


@attrs.frozen
class _Data:
    """A volume or directory that a task can write to. `key` is the same for every way to spell its `source`."""

    kind: MountType
    key: str
    is_of_process: bool  # processes have other volumes than containers
    source: str = attrs.field(eq=False)

    def __str__(self) -> str:
        return f"volume {self.source}" if self.kind is MountType.VOLUME else f"directory {self.source}"


async def prevent_second_writers(context: Context, file: ClusterFile, option: str, stack: str = "") -> None:
    """Raise CommandFailed if a service would start on data that an orphan, or a removed service's task, writes to.

    An orphan that does not run is left out instead, so that a later `start` of all services does not bring it back.
    `option` is the command's option that removes orphans.
    """
    tables = await fetch(context, "service", "task", "node", consistent=True)
    own = find_orphans(tables.services, file.services, file.others, stack)
    # A file outside the project cannot remove the project's services, but shares their volumes.
    of_project = find_orphans(tables.services, {}, (*file.services, *file.others), stack)
    orphans = {one.id: one for one in (*own, *of_project)}
    running = {one.name: one for one in tables.services if _may_write(one, tables)}
    idle = {}
    for orphan in (one for one in orphans.values() if one.run_state is not RunState.LEFT_OUT):
        if found := _find_second_writer(context, file, running, orphan.spec.task_template):
            if orphan.name in running:
                raise CommandFailed(_refusal_text(orphan.name, *found, option if orphan in own else ""))
            idle[orphan.name] = orphan
    staying = {one.id for one in tables.services} - set(orphans)
    for task in tables.tasks:
        is_old = task.service_id not in staying and task.service_name not in file.services
        if is_old and _may_run(task) and stack_of(task.spec.container_spec.labels) == stack:
            await _wait_for_old_task(context, file, running, task)
    for orphan in idle.values():
        await change_service(context.cluster, orphan, mark_left_out)


async def _wait_for_old_task(context: Context, file: ClusterFile, running: dict[str, Service], task: Task) -> None:
    """If a service needs the task's data, wait until it has ended. Raises CommandFailed if its node does not end it."""
    if not (found := _find_second_writer(context, file, running, task.spec)):
        return
    await stops_in_time(context, task.service_id, task.spec)
    if not (node := await _node_that_may_run(context, task)):
        return
    with trio.move_on_after(STOP_MARGIN_S):  # `up` may have just started the node, which then ends its old tasks
        async for _ in Poller():
            if not await _node_that_may_run(context, task):
                return
    name, data = found
    raise CommandFailed(
        f"the old {task.name_on(node)} on {node} may still write to {data}, on which {name} would start; "
        f"end it, and then repeat this command: swarmtui kill {node}"
    )


async def _node_that_may_run(context: Context, task: Task) -> str:
    """Return the name of the task's node, or "" if the task has ended, which a node that is cut off cannot report."""
    from swarmtui.agent.task.directory import TaskDirectory

    tasks = (await fetch(context, "task", service_id=task.service_id)).tasks
    is_left = any(one.id == task.id and _may_run(one) for one in tasks)
    if not is_left or not (node := (await nodes_with_process(context)).get(task.node_id)):
        return ""
    saved = TaskDirectory(Layout(context.cluster.directory).node(node).tasks, task.id).load_status()
    return "" if saved is not None and saved.state.is_terminal else node


def _may_run(task: Task) -> bool:
    return bool(task.node_id) and not task.status.state.is_terminal


def _may_write(service: Service, tables: Tables) -> bool:
    """Whether the service has a task, or will get one without a command."""
    down = down_nodes(tables.nodes)
    live = (task for task in tables.tasks if task.service_id == service.id and not task.status.state.is_terminal)
    has_task = any(task.desired_state <= TaskState.RUNNING or task.node_id not in down for task in live)
    return has_task or (bool(service.schedule) and not service.stopped)


def _find_second_writer(
    context: Context, file: ClusterFile, running: dict[str, Service], first: TaskSpec
) -> tuple[str, _Data] | None:
    """Return a service of the file that would begin to write to the data of `first`, and that data."""
    taken = _written_data(context, first)
    for name, spec in file.services.items() if taken else ():
        present = _written_data(context, running[name].spec.task_template) if name in running else []
        for data in _written_data(context, spec.task_template):
            if data in taken and data not in present and not _may_be_shared(context, file, data):
                return name, data
    return None


def _written_data(context: Context, spec: TaskSpec) -> list[_Data]:
    from swarmtui.agent.task.stored_paths import resolve_path
    from swarmtui.agent.task.volumes import writable_volumes  # only a cluster with orphans needs it

    def key_of(mount: Mount) -> str:
        if mount.type is MountType.VOLUME:
            return mount.source
        return os.path.realpath(resolve_path(mount.source, context.cluster.directory, context.cluster.manifest))

    if not spec.is_container:
        return [_Data(MountType.VOLUME, one.key, True, one.name) for one in writable_volumes(spec.container_spec)]
    mounts = (one for one in spec.container_spec.mounts if one.type in (MountType.VOLUME, MountType.BIND))
    return [_Data(one.type, key_of(one), False, one.source) for one in mounts if one.source and not one.read_only]


def _may_be_shared(context: Context, file: ClusterFile, data: _Data) -> bool:
    from swarmtui.agent.task.volumes import volume_variable

    if data.kind is MountType.VOLUME:
        return data.key in (map(volume_variable, file.allow_volumes) if data.is_of_process else file.allow_volumes)
    from swarmtui.agent.containers.data_uses import is_shared_directory  # loads an HTTP client
    from swarmtui.commands.interactive.one_off import Project

    cluster = context.cluster
    env = Project(cluster.directory.parent, "", cluster.manifest, {}).task_environment(context.place.environment)
    return is_shared_directory(Mount(data.kind, data.source, ""), env, shared_volumes_of(file))


def _refusal_text(orphan: str, new: str, data: _Data, option: str) -> str:
    return (
        f"{orphan} is not in the file, but still writes to {data}, on which {new} would start; "
        f"if it was renamed, {f'add {option} or ' if option else ''}first run: swarmtui stop {orphan}; "
        f"if both may write to it, add {data.source} to `allow_volumes` under `x-swarmtui` or [cluster]"
    )
