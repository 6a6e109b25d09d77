"""Bind-mounts the secrets and configs whose `file` is a directory, as Compose does. The store holds only single
files.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path

import attrs

from swarmtui.objects.project_paths import relative_if_inside
from swarmtui.objects.secret_references import CONFIG, SECRET, references, target_of
from swarmtui.objects.specs import Mount, ServiceSpec
from swarmtui.objects.states import MountType
from swarmtui.project.cluster_file import ClusterFile


def with_mounted_directories(file: ClusterFile, project: Path) -> ClusterFile:
    """Replace directory secrets and configs with read-only bind mounts. The sources' paths must be absolute."""
    directories = {
        (source.kind, source.name): relative_if_inside(source.file, project)
        for source in file.sources
        if os.path.isdir(source.file)
    }
    services = {
        name: _with_mounts(spec, directories) if spec.task_template.is_container else spec
        for name, spec in file.services.items()
    }
    return attrs.evolve(file, services=services)


def _with_mounts(spec: ServiceSpec, directories: Mapping[tuple[str, str], str]) -> ServiceSpec:
    container = spec.task_template.container_spec
    taken = {mount.target.rstrip("/") for mount in container.mounts}  # in Compose, a volume for the same target wins
    mounts = [
        Mount(MountType.BIND, directories[kind, one.name], target_of(kind, one), read_only=True, create_source=False)
        for kind, one in references(container)
        if (kind, one.name) in directories and target_of(kind, one) not in taken
    ]
    container = attrs.evolve(
        container,
        mounts=(*container.mounts, *mounts),
        secrets=tuple(one for one in container.secrets if (SECRET, one.name) not in directories),
        configs=tuple(one for one in container.configs if (CONFIG, one.name) not in directories),
    )
    return attrs.evolve(spec, task_template=attrs.evolve(spec.task_template, container_spec=container))
