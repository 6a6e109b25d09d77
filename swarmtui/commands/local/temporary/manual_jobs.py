"""Stores a project's manual jobs in a temporary cluster, because in a test `run` uses only the cluster's specs."""

import os
from collections.abc import Collection

import attrs

from swarmtui.commands.local.temporary.isolation import shared_volumes
from swarmtui.objects.specs import ReplicatedMode
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.compose.ports import port_conflicts
from swarmtui.project.compose.secrets import ValueSource, sources_used_by
from swarmtui.project.selection import without_manual_jobs


def with_idle_manual_jobs(file: ClusterFile, allowed_volumes: Collection[str]) -> ClusterFile:
    """Give the manual jobs no replicas, and leave out those that would keep the cluster from starting."""
    manual_jobs = [name for name in file.services if name in file.jobs and file.jobs[name].is_manual]
    stored = dict(without_manual_jobs(file).services)
    for name in manual_jobs:
        if _can_be_stored(file, name, allowed_volumes) and not port_conflicts({**stored, name: file.services[name]}):
            stored[name] = file.services[name]
    kept = [name for name in manual_jobs if name in stored]
    file = without_manual_jobs(file, kept)
    idle_jobs = {name: attrs.evolve(file.services[name], mode=ReplicatedMode(0)) for name in kept}
    return attrs.evolve(file, services={**file.services, **idle_jobs})


def _can_be_stored(file: ClusterFile, name: str, allowed_volumes: Collection[str]) -> bool:
    spec = file.services[name]
    if name in file.job_errors or shared_volumes(spec).difference(file.allow_volumes, allowed_volumes):
        return False
    return all(map(_has_value, sources_used_by([spec], file.sources)))


def _has_value(source: ValueSource) -> bool:
    """The file is not opened, because a pipe can be read only once. A new cluster has no external secrets."""
    if source.external:
        return False
    return os.access(source.file, os.R_OK) if source.file else source.content is not None
