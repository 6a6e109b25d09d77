"""Says what the project's processes need before --free-ports can lead them to a dependency's new port."""

from collections.abc import Iterable, Mapping

import attrs

from swarmtui.commands.framework.place import Place
from swarmtui.commands.workspace.loading.inherited import inherited_variables
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.health.port_advice import variable_step
from swarmtui.objects.moved_ports.callers import callers_without_address
from swarmtui.objects.moved_ports.table import NO_MOVED_PORTS
from swarmtui.objects.specs import ServiceSpec


def step_before_move(
    place: Place, project: LoadedProject, name: str, port: int, callers: Iterable[ServiceSpec] | None = None
) -> str:
    """Return the `variable_step` for this port of the service `name`. `callers` default to the selected services."""
    specs = project.services.values() if callers is None else callers
    return variable_step(name, port, find_callers_without_address(place, project, name, specs))


def find_callers_without_address(
    place: Place, project: LoadedProject, name: str, specs: Iterable[ServiceSpec]
) -> list[str]:
    """Name those of the `specs` that are processes, require the service `name`, and show no address of it."""
    table = project.ports.table if project.ports is not None else NO_MOVED_PORTS
    services = project.ports.services if project.ports is not None else project.services

    def inherited(spec: ServiceSpec) -> Mapping[str, str]:
        assert project.file is not None
        file = attrs.evolve(project.file, services={spec.name: spec})
        variables = inherited_variables(file, project.env_file.parent, place.environment)
        return table.with_new_variables(spec.task_template, variables)

    return callers_without_address(services[name], specs, inherited) if name in services else []
