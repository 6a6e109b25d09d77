"""Finds the containers whose mounted file or directory has been replaced or edited since they started."""

import os
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path

from msgspec import Struct

from swarmtui.agent.task.directory import TaskDirectory
from swarmtui.agent.task.mounted_sources import MountedSources, Source, read_mounted, read_sources
from swarmtui.agent.task.stored_paths import resolve_path
from swarmtui.commands.cluster.query.targets import has_process
from swarmtui.commands.cluster.query.views import TableSnapshot
from swarmtui.commands.framework.context import Context
from swarmtui.datadir.layout import Layout
from swarmtui.engine.database_signs import is_database_file
from swarmtui.engine.edit_signs import Change, ChangedFile, judge_change
from swarmtui.objects.health import HEALTHY_AFTER_S
from swarmtui.objects.records import Service, Task
from swarmtui.objects.slots.lifecycle import creation_order, is_runnable
from swarmtui.objects.specs import Mount, TaskSpec
from swarmtui.objects.states import MountType, TaskState
lazy from swarmtui.client.cluster import Cluster


class ChangedMount(Struct, frozen=True):
    service: str
    name: str  # the source's path, for a message
    change: Change = Change.EDIT
    is_replaced: bool = False  # the container still has the old file
    needs_new_container: bool = False  # a file has replaced a directory or the reverse, so the mount point does not fit

    def __str__(self) -> str:
        return f"its mounted {self.name} was {'replaced' if self.is_replaced else 'edited'}"


def find_changed_mounts(context: Context, services: Iterable[Service], tables: TableSnapshot) -> list[ChangedMount]:
    """Return the changes to the mounts of these services. A job's run is left to end."""
    service_ids = {service.id for service in services if not service.is_job}
    containers = (task for task in tables.tasks if task.service_id in service_ids and task.spec.is_container)
    changed = []
    for task, mounted in _last_starts(context.cluster, containers):
        for path, source in read_sources(mounted.by_path, task.id).by_path.items():
            if mount := _compare(context, task, tables, path, mounted.by_path[path], source):
                changed.append(mount)
    return changed


def mounts_to_apply(mounts: Iterable[ChangedMount], *, with_likely_edits: bool) -> dict[str, ChangedMount]:
    """Return the change for which each service restarts, by its name. One that needs a new container comes first."""
    chosen: dict[str, ChangedMount] = {}
    for mount in sorted(mounts, key=lambda mount: not mount.needs_new_container):
        if mount.change is Change.EDIT or (mount.change is Change.LIKELY_EDIT and with_likely_edits):
            chosen.setdefault(mount.service, mount)
    return chosen


def _compare(
    context: Context, task: Task, tables: TableSnapshot, path: str, old: Source, new: Source
) -> ChangedMount | None:
    name = os.path.relpath(path, context.place.working_directory)
    if new.is_directory != old.is_directory:
        return ChangedMount(task.service_name, name, is_replaced=True, needs_new_container=True)
    if new == old or not has_process(task) or not is_runnable(task):  # the next start reads the new content
        return None
    if new.inode != old.inode:
        return ChangedMount(task.service_name, name, is_replaced=True)
    file = _describe_file(context.cluster, task, tables, Path(os.path.realpath(path)))
    return ChangedMount(task.service_name, name, judge_change(file))


def _describe_file(cluster: Cluster, task: Task, tables: TableSnapshot, path: Path) -> ChangedFile:
    single_mounts = [mount for mount in _bind_mounts(task.spec) if _real_path(cluster, mount.source) == path]
    is_named_from_project = any(not mount.source.startswith(("/", "~")) for mount in single_mounts)
    is_in_project = is_named_from_project or path.is_relative_to(_real_path(cluster, "."))
    templates = (service.spec.task_template for service in tables.services)
    return ChangedFile(
        paths=[str(path), *(mount.target for mount in single_mounts)],
        is_of_project=is_in_project,
        is_database=is_database_file(str(path)),
        # No mount matches a source with a template, such as the slot's number. That is a task's own file.
        is_writable=not single_mounts or any(not mount.read_only for mount in single_mounts),
        has_writer=any(_can_write(cluster, template, path) for template in templates),
        has_changed_since_ready=_has_changed_since_ready(task, path),
    )


def _can_write(cluster: Cluster, spec: TaskSpec, path: Path) -> bool:
    if not spec.is_container:
        return True
    writable = (mount for mount in _bind_mounts(spec) if not mount.read_only)
    return any(path.is_relative_to(_real_path(cluster, mount.source)) for mount in writable)


def _bind_mounts(spec: TaskSpec) -> list[Mount]:
    return [mount for mount in spec.container_spec.mounts if mount.type is MountType.BIND]


def _real_path(cluster: Cluster, stored: str) -> Path:
    return Path(os.path.realpath(resolve_path(stored, cluster.directory, cluster.manifest)))


def _has_changed_since_ready(task: Task, path: Path) -> bool:
    if task.status.state is not TaskState.RUNNING:
        return False
    ready_at = task.status.timestamp
    if not task.status.health:  # a task with a check is RUNNING only once that has passed
        ready_at += HEALTHY_AFTER_S
    with suppress(OSError):
        return path.stat().st_ctime > ready_at
    return False


def _last_starts(cluster: Cluster, tasks: Iterable[Task]) -> Iterator[tuple[Task, MountedSources]]:
    """Yield the newest task of each slot whose container has started, and what it has mounted."""
    layout = Layout(cluster.directory)
    node_names = {node.id: node.name for node in cluster.manifest.nodes}
    found_slots = set()
    for task in sorted(tasks, key=creation_order, reverse=True):
        if task.name in found_slots or task.node_id not in node_names:
            continue
        if mounted := read_mounted(TaskDirectory(layout.node(node_names[task.node_id]).tasks, task.id).path):
            found_slots.add(task.name)
            yield task, mounted
