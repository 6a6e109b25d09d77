"""Finds the processes whose command resolves to another program than when they started."""

from __future__ import annotations

import os
from collections.abc import Iterable

from swarmtui.agent.task.directory import TaskDirectory
from swarmtui.agent.task.programs import find_changed_programs
from swarmtui.client.targets import has_process
from swarmtui.commands.framework.command import Context
from swarmtui.commands.query.views import TableSnapshot
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.markers.shell_variables import with_saved_shell
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.records import Service, Task


def find_changed_processes(
    context: Context, services: Iterable[Service], tables: TableSnapshot, previous_path: str | None
) -> dict[str, str]:
    """Return the new program of each service for which this shell's PATH changes it, unless it is being updated.

    Each task's own PATH is compared, because an earlier `up` or `run` may have saved this one without restarting it.
    `previous_path` stands in for a task that has not recorded its PATH, as under 0.7.0.
    """
    if previous_path is None:
        return {}
    cluster = context.cluster
    assumed_shell = {"PATH": previous_path}
    new_path = context.place.environment.get("PATH", os.defpath)
    node_layouts = {node.id: Layout(cluster.directory).node(node.name) for node in cluster.manifest.nodes}

    def path_of(task: Task) -> str:
        directory = TaskDirectory(node_layouts[task.node_id].tasks, task.id).path
        return with_saved_shell(directory, assumed_shell).get("PATH", os.defpath)

    tasks_by_service = tables.tasks_by_service()
    nodes = {node.id: node for node in tables.nodes}
    new_programs = {}
    for service in services:
        if service.is_job:
            continue
        running_tasks = (
            task
            for task in tasks_by_service[service.id]
            if has_process(task) and matches_spec(task, service, nodes.get(task.node_id))
        )
        for old_path in {path_of(task) for task in running_tasks if task.node_id in node_layouts} - {new_path}:
            if program := find_changed_programs({service.name: service.spec}, old_path, new_path).get(service.name):
                new_programs[service.name] = program
                break
    return new_programs
