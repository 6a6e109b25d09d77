"""Selects what a command starts: the named services of a project and their dependencies, but no manual job."""

from collections.abc import Collection, Mapping

import attrs

from swarmtui.objects.dependencies import dependency_graph, topological_groups, with_all_dependencies
from swarmtui.objects.specs import ServiceSpec
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.util.prose import join_names


def select_services(
    services: Mapping[str, ServiceSpec], names: Collection[str], no_deps: bool = False
) -> dict[str, ServiceSpec]:
    """Return the named services and their dependencies. With `no_deps`, return only the named ones."""
    if no_deps:
        return {name: spec for name, spec in services.items() if name in names}
    depends_on = dependency_graph(services.values())
    selected = with_all_dependencies(names, depends_on)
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


def describe_skipped_jobs(file: ClusterFile) -> list[str]:
    """Return a warning for each scheduled job that depends on other jobs, which its scheduled runs do not start."""
    warnings = []
    for name, spec in file.services.items():
        job = file.jobs.get(name)
        if job is None or job.is_manual:
            continue
        if skipped := [dependency.service for dependency in spec.depends_on if dependency.service in file.jobs]:
            problem = f"{name} depends on {join_names(skipped)}, but a scheduled run starts no other job"
            warnings.append(f"{problem}; do all the steps in the command of {name}")
    return warnings


def required_jobs(file: ClusterFile, name: str) -> set[str]:
    """Return the jobs without which `name` must not run: those that it reaches without a `required: false`."""
    required: set[str] = set()
    pending = [name]
    while pending:
        for dependency in file.services[pending.pop()].depends_on:
            other = dependency.service
            if dependency.required and other in file.jobs and other in file.services and other not in required:
                required.add(other)
                pending.append(other)
    return required


def jobs_before(file: ClusterFile, name: str) -> list[str]:
    """Return the jobs that `name` depends on, even indirectly, in the order in which they must run."""
    needed = select_services(file.services, [name])
    groups = topological_groups(needed, dependency_graph(needed.values()))
    return [other for group in groups for other in group if other in file.jobs and other != name]
