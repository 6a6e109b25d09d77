"""Reads `depends_on`, which a stack file cannot hold, so that a deploy can follow it."""

from collections.abc import Collection, Iterator, Mapping

from swarmtui.objects.specs import Dependency
from swarmtui.objects.states import DependencyCondition
from swarmtui.parsing.located import Located
from swarmtui.parsing.tables import FileTable, Problems
from swarmtui.project.compose.depends_on import read_dependencies
from swarmtui.project.normalize.providers import is_only_provided
from swarmtui.project.normalize.services import is_in_active_profile

Dependencies = Mapping[str, tuple[Dependency, ...]]  # by the name of the service that has them


def read_active_dependencies(
    services: Mapping[str, Located], profiles: Collection[str], problems: Problems
) -> Dependencies:
    """Return the dependencies of the active services. As in `up`, those on a provider's service are dropped."""
    provided = {name for name, service in services.items() if is_only_provided(service)}
    dependencies = {}
    for name, service in services.items():
        if not is_in_active_profile(service, profiles):
            continue
        written = {key: item.plain() for key, item in service.table().items() if key.lower() == "depends_on"}
        with problems.collecting():
            found = read_dependencies(FileTable(written, f"services.{name}", ("depends_on",), problems))
            dependencies[name] = tuple(dependency for dependency in found if dependency.service not in provided)
    return dependencies


def completion_dependencies(dependencies: Dependencies) -> Iterator[tuple[str, Dependency]]:
    """Yield each dependency with `service_completed_successfully`, after the name of the service that has it."""
    for name, own_dependencies in dependencies.items():
        for dependency in own_dependencies:
            if dependency.condition is DependencyCondition.COMPLETED:
                yield name, dependency
