"""Keeps a copied or restored cluster out of the original's directory, by making the stored paths into it relative."""

from __future__ import annotations

from typing import TYPE_CHECKING

import attrs

from swarmtui.objects.project_paths import relative_if_inside, rewrite_service, rewrite_task
from swarmtui.objects.records import Service, Task

if TYPE_CHECKING:
    from swarmtui.host.provision.restore import Backup


def with_relative_paths(backup: Backup) -> Backup:
    projects = sorted(backup.head.manifest.project_directories, reverse=True)  # a subdirectory before its parent

    def rewrite(path: str) -> str:
        for project in projects:
            path = relative_if_inside(path, project)
        return path

    tables = dict(backup.state.tables)
    tables[Service.TABLE] = {
        id: attrs.evolve(
            service,
            spec=rewrite_service(service.spec, rewrite),
            previous_spec=service.previous_spec and rewrite_service(service.previous_spec, rewrite),
            file_spec=service.file_spec and rewrite_service(service.file_spec, rewrite),
        )
        for id, service in tables[Service.TABLE].items()
    }
    tables[Task.TABLE] = {
        id: attrs.evolve(task, spec=rewrite_task(task.spec, rewrite)) for id, task in tables[Task.TABLE].items()
    }
    return attrs.evolve(backup, state=attrs.evolve(backup.state, tables=tables))
