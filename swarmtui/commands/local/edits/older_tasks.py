"""Finds the running tasks that started before an edit of a file that they can read."""

import os
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from msgspec import Struct

from swarmtui.agent.task import inheritance, mounted_sources
from swarmtui.agent.task.directory import TaskDirectory
from swarmtui.commands.cluster.query.targets import has_process
from swarmtui.commands.cluster.query.views import TableSnapshot
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.markers.seen_files import Edit
from swarmtui.objects.dependencies import names_to_complete
from swarmtui.objects.records import Task
from swarmtui.objects.slots.lifecycle import is_runnable
lazy from swarmtui.client.cluster import Cluster


class OlderTask(Struct, frozen=True):
    task: Task
    file: str  # the edited one, relative to the working directory

    @property
    def restart_command(self) -> str:
        return f"swarmtui restart {self.task.service_name}"

    def __str__(self) -> str:
        problem = f"{self.task.service_name} was not restarted, although {self.file} has changed since it started"
        return f"{problem}; if it must load that, run: {self.restart_command}"


def find_older_tasks(
    cluster: Cluster, tables: TableSnapshot, edits: Mapping[str, Edit], start: Path
) -> Iterator[OlderTask]:
    """`edits` has the newest one of each service, and `start` is the working directory.

    A job's run and a migration are left to end, so they are never yielded.
    """
    left_to_end = names_to_complete(tables.services) | {service.name for service in tables.services if service.is_job}
    layout = Layout(cluster.directory)
    node_names = {node.id: node.name for node in cluster.manifest.nodes}
    for task in tables.tasks:
        edit = edits.get(task.service_name)
        if edit is None or task.service_name in left_to_end or task.node_id not in node_names:
            continue
        directory = TaskDirectory(layout.node(node_names[task.node_id]).tasks, task.id).path
        if has_process(task) and is_runnable(task) and _start_time(task, directory) <= edit.time:
            yield OlderTask(task, os.path.relpath(edit.path, start))


def _start_time(task: Task, directory: Path) -> float:
    """The node writes this record as the program starts, so its time is on the same clock as that of an edit."""
    record_name = mounted_sources.FILE_NAME if task.spec.is_container else inheritance.FILE_NAME
    with suppress(OSError):
        return (directory / record_name).stat().st_mtime
    return task.status.timestamp  # it is only starting, or the disk was full
