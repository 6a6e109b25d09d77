"""Applies the options of `up` that change the project's file, and checks those that name its services."""

import attrs

from swarmtui.commands.cluster.services.port_ranges import refuse_port_conflicts
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.framework.options.service import scaled_spec
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.commands.workspace.loading.manual_jobs import describe_manual_job
from swarmtui.commands.workspace.loading.timing import with_timing_profile
from swarmtui.objects.specs import replicas_of
from swarmtui.parsing.tables import typo_hint
from swarmtui.project.compose.pre_start import why_unusable
lazy from swarmtui.commands.framework.machine_api import Machine


def with_up_options(machine: Machine, project: LoadedProject, options: UpOptions) -> LoadedProject:
    """Return the project as `up` is to start it. Raises CommandFailed if the options or its ports are invalid."""
    _check_service_names(project, options)
    project = _with_scale(project, options)
    _refuse_lost_steps(project)
    manifest = machine.manifest(project.directory) if project.cluster_exists else None
    file = with_timing_profile(project.file, options.timing, manifest, project.is_second_file)
    if file is None:
        return project
    refuse_port_conflicts(file.services)
    return project.with_file(file)


def _with_scale(project: LoadedProject, options: UpOptions) -> LoadedProject:
    """Apply --scale as if it were in the file, so that the next `up` restores the file's count, as in Compose.

    A count of 0 asks for another server in the service's place, and lasts (`ApplyRequest.modes_in_file`).
    """
    for name, replicas in options.scale:
        if problem := describe_manual_job(project.file, name):
            raise CommandFailed(f"--scale: {problem}")
        if project.file is None or name not in project.services:
            raise CommandFailed(f"--scale: no such service: {name}; {typo_hint(name, project.services)}")
        services = {**project.services, name: scaled_spec(project.services[name], replicas)}
        project = project.with_file(attrs.evolve(project.file, services=services))
    return project


def _refuse_lost_steps(project: LoadedProject) -> None:
    """Raise CommandFailed if a service would start without its `pre_start` steps, which may be its migration."""
    tables = project.file.tables.get("services", {}) if project.file is not None else {}
    for name, spec in project.services.items():
        steps = tables.get(name, {}).get("pre_start")
        if not steps or spec.task_template.container_spec.pre_start or replicas_of(spec.mode) == 0:
            continue
        why = "it runs as a process"
        if spec.task_template.is_container:
            why = why_unusable(steps)
        raise CommandFailed(
            f"cannot run the pre_start steps of {name}: {why}",
            advice="move them to a service, and wait for it with the condition service_completed_successfully",
        )


def _check_service_names(project: LoadedProject, options: UpOptions) -> None:
    for name in options.reset:
        if name not in project.services:
            raise CommandFailed(f"--reset: no such service in the file: {name}; {typo_hint(name, project.services)}")
    if options.exit_code_from:
        _check_is_started(project, "--exit-code-from", options.exit_code_from)
    for name in options.attach:
        _check_is_started(project, "--attach", name)


def _check_is_started(project: LoadedProject, flag: str, name: str) -> None:
    if problem := describe_manual_job(project.file, name):
        raise WrongUsage(f"{flag}: {problem}")
    if project.file is not None and name in project.file.inactive_services:
        raise WrongUsage(f"{flag}: {name} is not among the services to start; add it to the command")
    if name not in project.services:
        raise WrongUsage(f"{flag}: no such service: {name}; {typo_hint(name, project.services)}")
