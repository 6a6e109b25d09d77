"""Lists a project's services, including those that the command does not select."""

from swarmtui.commands.workspace.loading.cluster_files import read_unselected_services
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject, SelectedFiles
from swarmtui.objects.specs import ServiceSpec


def all_services(project: LoadedProject) -> list[ServiceSpec]:
    """An unselected service that cannot be read is left out. Only a project's own files have unselected ones."""
    if project.ports is not None:  # these have the numbers of --free-ports
        return list(project.ports.services.values())
    if not isinstance(project.source, SelectedFiles):
        return list(project.services.values())
    file = project.source.file
    return [*file.services.values(), *read_unselected_services(project.source.resolved, file)]
