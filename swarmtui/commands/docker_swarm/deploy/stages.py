"""Splits a deploy into stages along `depends_on`. No I/O.

Each service is in exactly one stage, the earliest that comes after all its dependencies. Sending it a second time would
run a job again, and overwrite the spec that a rollback returns to.
"""

from collections.abc import Iterable, Iterator

import attrs

from swarmtui.commands.docker_swarm.deploy.plan import AT_ONCE_ADVICE, DeployPlan, Stage
from swarmtui.objects.dependencies import find_cycle, topological_groups
from swarmtui.objects.specs import Dependency
from swarmtui.objects.states import DependencyCondition
from swarmtui.project.export.stack_file import SwarmFile


def plan_stages(plan: DeployPlan, file: SwarmFile, *, is_ordered: bool) -> None:
    """Set the plan's stages, and add an error for each dependency that a deploy cannot follow."""
    if not is_ordered:
        plan.stages.append(Stage(tuple(map(plan.full_name, plan.tables["services"])), ()))
        return
    awaited = {key: list(_awaited_dependencies(plan, file, key)) for key in plan.tables["services"]}
    graph = {key: [dependency.service for dependency in dependencies] for key, dependencies in awaited.items()}
    plan.errors += _missing_dependency_errors(plan, file)
    if cycle := next(filter(None, (find_cycle(key, graph) for key in graph)), None):
        plan.errors.append(f"depends_on has the cycle {' -> '.join(cycle)}; break it, or {AT_ONCE_ADVICE}")
    for keys in topological_groups(graph, graph):
        dependencies = (dependency for key in keys for dependency in awaited[key])
        plan.stages.append(Stage(tuple(map(plan.full_name, keys)), _with_full_names(plan, dependencies)))


def services_of(stages: Iterable[Stage]) -> tuple[str, ...]:
    return tuple(name for stage in stages for name in stage.services)


def _awaited_dependencies(plan: DeployPlan, file: SwarmFile, key: str) -> Iterator[Dependency]:
    """Yield the dependencies to wait for. As on a local cluster, one that is absent or wants no tasks is met."""
    for dependency in file.dependencies.get(key, ()):
        service = plan.tables["services"].get(dependency.service)
        if service is not None and service.get("deploy", {}).get("replicas") != 0:
            yield dependency


def _missing_dependency_errors(plan: DeployPlan, file: SwarmFile) -> Iterator[str]:
    """A server outside the deploy may well run elsewhere. But nothing shows that a migration outside it has run."""
    for key in plan.tables["services"]:
        for dependency in file.dependencies.get(key, ()):
            name = dependency.service
            must_complete = dependency.required and dependency.condition is DependencyCondition.COMPLETED
            if must_complete and name not in plan.tables["services"]:
                place = "is left out of this deploy" if name in file.omitted_services else "is not in the file"
                yield (
                    f"{key}: it needs {name} to complete, which {place}; "
                    f"include that, give the dependency required: false, or {AT_ONCE_ADVICE}"
                )


def _with_full_names(plan: DeployPlan, dependencies: Iterable[Dependency]) -> tuple[Dependency, ...]:
    """Return the dependencies with the swarm's names, and without duplicates. `restart` means nothing to a deploy."""
    renamed = (
        attrs.evolve(dependency, service=plan.full_name(dependency.service), restart=False)
        for dependency in dependencies
    )
    return tuple(dict.fromkeys(renamed))
