"""Finds the finished services that a `start` or `restart` of all services must not run again."""

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.effects import TargetView
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.commands.workspace.selection.project import select_files_of
from swarmtui.objects.dependencies import starting_order
from swarmtui.objects.file_labels import is_from_project
from swarmtui.objects.jobs import has_finished
from swarmtui.objects.records import Service
from swarmtui.objects.run_state import RunState
lazy from swarmtui.commands.workspace.loading.project import read_cluster_project


def services_to_skip(context: Context, view: TargetView) -> set[str]:
    """Report and return the finished services outside the command's files and profiles, such as a job that seeds.

    Their dependents outside those files and profiles are skipped too, if starting one would start them.
    """
    project_services = [
        service for service in view.services if is_from_project(service) and service.run_state is not RunState.LEFT_OUT
    ]
    finished = {service.name for service in project_services if has_finished(service, view.tasks)}
    if not finished:
        return set()
    if active := _active_services(context):
        inactive = {service.name for service in project_services} - active
    else:  # without the files, only a dependent shows that a finished service is needed
        needed = {dependency.service for service in project_services for dependency in service.spec.depends_on}
        inactive = finished - needed
    skipped: dict[str, Service] = {}
    for group in starting_order(project_services, view.services):
        for service in group:
            if service.name not in inactive:
                continue
            dependencies = (skipped.get(dependency.service) for dependency in service.spec.depends_on)
            needs_stopped_service = any(dependency and dependency.stopped for dependency in dependencies)
            if service.name in finished or (service.stopped and needs_stopped_service):
                skipped[service.name] = service
                context.out.show(Note(f"not starting {service.name}; to run it again: swarmtui start {service.name}"))
    return set(skipped)


def _active_services(context: Context) -> set[str]:
    """Return the services of the command's files and profiles, or none if the files cannot be read."""
    try:
        selection = select_files_of(context.place, context.machine, context.cluster.directory)
        if not selection.files:
            return set()
        file = read_cluster_project(context.place, context.machine, selection, context.cluster.manifest)
    except CommandFailed:
        return set()
    return set(file.services)
