"""Selects what a command starts: the named services of a project and their dependencies, but no manual job."""

from __future__ import annotations

from collections.abc import Collection, Mapping

import attrs

from swarmtui.objects.dependencies import dependency_graph, topological_groups
from swarmtui.objects.specs import ServiceSpec
from swarmtui.project.cluster_file import ClusterFile


def select_services(
    services: Mapping[str, ServiceSpec], names: Collection[str], no_deps: bool = False
) -> dict[str, ServiceSpec]:
    """Return the named services and their dependencies. With `no_deps`, return only the named ones."""
    if no_deps:
        return {name: spec for name, spec in services.items() if name in names}
    depends_on = dependency_graph(services.values())
    selected: set[str] = set()
    pending = list(names)
    while pending:
        name = pending.pop()
        if name in services and name not in selected:
            selected.add(name)
            pending += depends_on[name]
    return {name: spec for name, spec in services.items() if name in selected}


def without_manual_jobs(file: ClusterFile, kept: Collection[str] = ()) -> ClusterFile:
    """Make the manual jobs inactive, except those that are `kept`.

    No job waits for another in the result, because only `run` runs those first (`jobs_before`).
    """
    services = {}
    manual_names = []
    for name, spec in file.services.items():
        if name not in file.jobs:
            services[name] = spec
        elif file.jobs[name].is_manual and name not in kept:
            manual_names.append(name)
        else:
            on_services = tuple(dependency for dependency in spec.depends_on if dependency.service not in file.jobs)
            services[name] = attrs.evolve(spec, depends_on=on_services)
    return attrs.evolve(file, services=services, inactive_services=(*file.inactive_services, *manual_names))


def jobs_before(file: ClusterFile, name: str) -> list[str]:
    """Return the jobs that `name` depends on, even indirectly, in the order in which they must run."""
    needed = select_services(file.services, [name])
    groups = topological_groups(needed, dependency_graph(needed.values()))
    return [other for group in groups for other in group if other in file.jobs and other != name]
