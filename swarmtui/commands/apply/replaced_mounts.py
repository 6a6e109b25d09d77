"""Finds the containers that still have a mounted file, although another has taken its place on this machine."""

import os
from collections.abc import Iterable, Iterator

from msgspec import Struct

from swarmtui.agent.task.directory import TaskDirectory
from swarmtui.agent.task.mounted_sources import MountedSources, read_mounted, read_sources
from swarmtui.commands.framework.command import Context
from swarmtui.commands.query.targets import has_process
from swarmtui.datadir.layout import Layout
from swarmtui.objects.records import Service, Task
from swarmtui.objects.slots.lifecycle import creation_order, is_runnable


class ReplacedMount(Struct, frozen=True):
    name: str  # the source's path, for a message
    needs_new_container: bool  # a file has replaced a directory or the reverse, so the old mount point does not fit

    def __str__(self) -> str:
        return f"its mounted {self.name} was replaced"


def find_replaced_mounts(
    context: Context, services: Iterable[Service], tasks: Iterable[Task]
) -> dict[str, ReplacedMount]:
    """Return a replaced source for each service that has one, by its name. A job's run is left to end."""
    service_ids = {service.id for service in services if not service.is_job}
    containers = (task for task in tasks if task.service_id in service_ids and task.spec.is_container)
    replaced: dict[str, ReplacedMount] = {}
    for task, mounted in _last_starts(context, containers):
        for path, source in read_sources(mounted.by_path).by_path.items():
            old = mounted.by_path[path]
            name = os.path.relpath(path, context.place.working_directory)
            if source.is_directory != old.is_directory:
                replaced[task.service_name] = ReplacedMount(name, needs_new_container=True)
            elif source != old and has_process(task) and is_runnable(task):  # the next start mounts the new one
                replaced.setdefault(task.service_name, ReplacedMount(name, needs_new_container=False))
    return replaced


def _last_starts(context: Context, tasks: Iterable[Task]) -> Iterator[tuple[Task, MountedSources]]:
    """Yield the newest task of each slot whose container has started with bind mounts, and what it has mounted."""
    layout = Layout(context.cluster.directory)
    node_names = {node.id: node.name for node in context.cluster.manifest.nodes}
    found_slots = set()
    for task in sorted(tasks, key=creation_order, reverse=True):
        if task.name in found_slots or task.node_id not in node_names:
            continue
        if mounted := read_mounted(TaskDirectory(layout.node(node_names[task.node_id]).tasks, task.id).path):
            found_slots.add(task.name)
            yield task, mounted
