"""`config`: validate and print the project as `up` would read it."""

import os
import shlex
from pathlib import Path

import attrs

from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import Document, Line, Note
from swarmtui.commands.workspace.loading.cluster_files import refuse_missing_env_files
from swarmtui.commands.workspace.loading.project import load_project
from swarmtui.commands.workspace.selection.files import NO_PROJECT, PROJECT_FILES
from swarmtui.objects.programs import images_of
from swarmtui.objects.records import Service
from swarmtui.objects.service_size import describe_excess_size
from swarmtui.objects.states import MountType
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.export.cluster_toml import as_toml, effective_tables

STANDARD_OUTPUT = 1


async def show_config(context: Context, arguments: Arguments) -> None:
    """Print the project as a cluster.toml on stdout, and any notes on stderr."""
    options = attrs.evolve(UpOptions.from_arguments(arguments), takes_new_name=True, with_manual_jobs=True)
    project = load_project(context.place, context.machine, options)
    if project.file is None or not project.paths:
        raise CommandFailed(f"{NO_PROJECT}; specify one with -f")
    _refuse_redirect_to_input(project.paths[0])
    names = _requested_names(project.file, arguments)
    if names is None:
        refuse_missing_env_files(project.file, project.file.services)
        _refuse_oversized_services(project.file)
    if project.introduction and not arguments.get_flag("quiet"):
        context.out.show(Note(project.introduction))
    for note in project.file.notes:
        context.out.show(Note(note))
    for name, error in project.file.job_errors.items():
        context.out.show(Note(f"{name} cannot run: {error}"))
    if names is not None:
        for name in names:
            context.out.show(Line(name))
    elif not arguments.get_flag("quiet"):
        context.out.show(Document(effective_tables(project.file), text=as_toml(project.file).rstrip("\n")))


def _refuse_oversized_services(file: ClusterFile) -> None:
    for spec in file.services.values():
        if problem := describe_excess_size(Service(id="", spec=spec, file_spec=spec)):
            raise CommandFailed(problem)


def _requested_names(file: ClusterFile, arguments: Arguments) -> list[str] | None:
    """Return the names that --services, --images, --profiles or --volumes asks for, or None without such an option."""
    containers = [
        spec.task_template.container_spec for spec in file.services.values() if spec.task_template.is_container
    ]
    volumes = {mount.source for container in containers for mount in container.mounts if mount.type is MountType.VOLUME}
    if arguments.get_flag("services"):
        return [name for name in file.services if name not in file.jobs]
    if arguments.get_flag("images"):
        return sorted({*images_of(container) for container in containers})
    if arguments.get_flag("profiles"):
        return sorted(file.service_profiles)
    return sorted(volumes - {""}) if arguments.get_flag("volumes") else None


def _refuse_redirect_to_input(path: Path) -> None:
    """Raise CommandFailed for `config > cluster.toml`: the empty file that the shell created hides the real project."""
    try:
        is_output = os.path.samestat(os.fstat(STANDARD_OUTPUT), path.stat())
    except OSError:
        return
    if is_output:
        other = next((name for name in PROJECT_FILES if name != path.name and (path.parent / name).exists()), "FILE")
        advice = f"specify the input file: swarmtui config -f {shlex.quote(other)} > {shlex.quote(path.name)}"
        raise CommandFailed(f"{path.name} is empty because the output is redirected to it; {advice}")
