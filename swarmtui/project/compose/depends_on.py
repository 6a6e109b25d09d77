"""Parses the `depends_on` of a service, checks it for unknown services and cycles, and applies what it implies."""

import posixpath
from collections.abc import Mapping
from functools import partial
from itertools import chain
from typing import Any

import attrs

from swarmtui.objects.dependencies import dependency_graph, find_cycle, topological_groups
from swarmtui.objects.engine_options import volume_owners
from swarmtui.objects.image_label import with_image_label
from swarmtui.objects.secret_references import CONFIG, SECRET, references_of, target_path
from swarmtui.objects.specs import ContainerSpec, Dependency, ServiceSpec
from swarmtui.objects.states import DependencyCondition, RestartCondition
from swarmtui.parsing.tables import (
    FileTable,
    InvalidClusterFile,
    Problems,
    as_choice,
    as_text,
    describe_value,
    typo_hint,
)
from swarmtui.project.compose.container_options import shared_services


def read_dependencies(table: FileTable) -> tuple[Dependency, ...]:
    """Read a service's `depends_on`: a list of names, or a table keyed by name."""
    value = table.raw("depends_on", [])
    if isinstance(value, str):
        value = [value]
    if isinstance(value, list):
        names: list[str] = []
        with table.problems.collecting():
            names = [_read_name(item, table) for item in value]
        return tuple(Dependency(name) for name in dict.fromkeys(names))
    if not isinstance(value, dict):
        table.refuse("depends_on", f"must be a list of services or a table, not {describe_value(value)}")
        return ()
    dependencies = []
    for name, item in value.items():
        with table.problems.collecting():
            dependencies.append(_read_dependency(name, item, table))
    return tuple(dependencies)


def _read_name(item: Any, table: FileTable) -> str:
    try:
        return as_text(item)
    except ValueError as error:
        raise InvalidClusterFile(table.at("depends_on"), str(error)) from None


def _read_dependency(name: str, value: Any, table: FileTable) -> Dependency:
    options = FileTable(value, f"{table.at('depends_on')}.{name}", ("condition", "required", "restart"), table.problems)
    condition = options.read("condition", _parse_condition, DependencyCondition.STARTED)
    return Dependency(name, condition, options.flag("required", True), options.flag("restart", False))


def _parse_condition(value: Any) -> DependencyCondition:
    """Parse a condition such as `service_healthy`. The `service_` prefix is optional."""
    word = as_text(value).strip().lower()
    return as_choice(word if word.startswith("service_") else f"service_{word}", DependencyCondition)


def check_dependencies(services: Mapping[str, ServiceSpec], problems: Problems) -> None:
    """Report unknown dependencies, dependency cycles, and containers that try to join a process's namespace."""
    depends_on = dependency_graph(services.values())
    reported: set[str] = set()
    for name, spec in services.items():
        key = f"services.{name}.depends_on"
        shared = shared_services(spec.task_template.container_spec)
        for dependency in spec.depends_on:
            place = f"services.{name}.{shared[dependency.service]}" if dependency.service in shared else key
            if dependency.service not in services:
                if dependency.required:
                    problems.add(
                        place,
                        f"no such service: {dependency.service}",
                        partial(typo_hint, dependency.service, services),
                    )
            elif dependency.service in shared and not services[dependency.service].task_template.is_container:
                problems.add(place, f"{dependency.service} is a process, not a container")
        cycle = find_cycle(name, depends_on)
        if cycle and reported.isdisjoint(cycle):
            problems.add(key, f"dependency cycle: {' -> '.join(cycle)}")
        reported.update(cycle)


def with_inherited_files(services: Mapping[str, ServiceSpec]) -> dict[str, ServiceSpec]:
    """Give each service the secrets and configs of the services in its `volumes_from`.

    It gets copies of its own, because the other service's copies are deleted when that service's task ends.
    """
    result = dict(services)
    for name in chain.from_iterable(topological_groups(services, dependency_graph(services.values()))):
        template = services[name].task_template
        container = template.container_spec
        for owner in reversed(volume_owners(container.engine_options)):  # As in the engine, the last owner wins.
            if owner in result:
                container = _with_files_of(result[owner].task_template.container_spec, container)
        result[name] = attrs.evolve(services[name], task_template=attrs.evolve(template, container_spec=container))
    return result


def _with_files_of(owner: ContainerSpec, container: ContainerSpec) -> ContainerSpec:
    """Return `container` with the owner's secrets and configs added, except at the paths that it already uses."""
    taken_paths = {target_path(kind, reference) for kind, reference in references_of(container)}
    taken_paths |= {posixpath.normpath(mount.target) for mount in container.mounts}
    secrets = tuple(reference for reference in owner.secrets if target_path(SECRET, reference) not in taken_paths)
    configs = tuple(reference for reference in owner.configs if target_path(CONFIG, reference) not in taken_paths)
    return attrs.evolve(container, secrets=container.secrets + secrets, configs=container.configs + configs)


def convert_awaited_to_jobs(services: Mapping[str, ServiceSpec]) -> dict[str, ServiceSpec]:
    """Turn each service that others wait for to complete into a job, so that it is not restarted after success."""
    dependencies = (dependency for spec in services.values() for dependency in spec.depends_on)
    jobs = {dependency.service for dependency in dependencies if dependency.condition is DependencyCondition.COMPLETED}
    return {name: _as_job(spec) if name in jobs else spec for name, spec in services.items()}


def _as_job(spec: ServiceSpec) -> ServiceSpec:
    """Return the spec with the restart condition `on-failure`, if it would otherwise restart after any exit."""
    template = spec.task_template
    if template.restart_policy.condition is not RestartCondition.ANY:
        return spec
    policy = attrs.evolve(template.restart_policy, condition=RestartCondition.ON_FAILURE)
    changed = with_image_label(attrs.evolve(template, restart_policy=policy), before=template)
    return attrs.evolve(spec, task_template=changed)
