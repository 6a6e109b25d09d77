"""Records what `up` has applied, so that `unapplied` can find what has changed since."""

import os
from collections.abc import Collection, Sequence
from contextlib import suppress
from pathlib import Path

import attrs

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.apply.file_specs import file_digest
from swarmtui.commands.local.apply.readings import files_of_directory, read_again
from swarmtui.commands.workspace.loading.file_rules import absolute_paths
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject, SelectedFiles
from swarmtui.commands.workspace.selection.resolved import ResolvedProject
from swarmtui.datadir.markers.given.file import change_given
from swarmtui.datadir.markers.given.record import AppliedService, Given, Reading
from swarmtui.datadir.markers.given.withheld import withheld_names
from swarmtui.objects.specs import ServiceSpec
from swarmtui.parsing.user_files import has_read_pipe
from swarmtui.project.file_text import is_yaml


def record_applied(
    context: Context, project: LoadedProject, options: UpOptions, accepted: Sequence[ServiceSpec]
) -> None:
    """Record the services that a command has applied. Those from a pipe cannot be compared later, and are forgotten."""
    source = project.source
    if not isinstance(source, SelectedFiles):
        return
    file = source.file_as_read
    other_names = {*file.services, *file.inactive_services}.difference(spec.name for spec in accepted)
    new_readings = []
    if not source.resolved.piped and not has_read_pipe():
        new_readings.append(_new_reading(context, source, project.base, options, accepted))

    def with_reading(given: Given) -> Given:
        readings = [*(_with_only(reading, other_names) for reading in given.readings), *new_readings]
        return attrs.evolve(given, readings=tuple(reading for reading in readings if reading.services))

    with suppress(OSError):  # `up` reports a directory that is not writable
        change_given(project.directory, with_reading)


def _new_reading(
    context: Context, source: SelectedFiles, base: Path, options: UpOptions, accepted: Sequence[ServiceSpec]
) -> Reading:
    """A later shell may lack the variables of secrets, so the files are compared with a stand-in for each of them."""
    shell = context.place.environment
    reading = _describe_reading(source.resolved, base, options)
    reading = attrs.evolve(reading, follows_directory=_follows_directory(context.place, reading, base))
    file = source.file_as_read
    if secret_names := withheld_names(context.cluster.directory).intersection(shell):
        with suppress(CommandFailed):  # the stand-in is invalid where the files use it, so they need the real value
            with_stand_ins = attrs.evolve(reading, secret_variables=tuple(sorted(secret_names)))
            file = read_again(context.cluster, with_stand_ins, source.paths, shell)
            reading = with_stand_ins
    services = {}
    for spec in accepted:
        services[spec.name] = AppliedService(file_digest(file.services.get(spec.name, spec)), file_digest(spec))
    return attrs.evolve(reading, services=services)


def _follows_directory(place: Place, reading: Reading, base: Path) -> bool:
    """Whether the command had no -f, and read the Compose files that the directory gives without the shell."""
    if place.project.files or not is_yaml(reading.files[0]):
        return False
    with suppress(CommandFailed):
        return files_of_directory(reading, base) == absolute_paths(base, reading.files)
    return False


def _with_only(reading: Reading, names: Collection[str]) -> Reading:
    return attrs.evolve(reading, services={name: entry for name, entry in reading.services.items() if name in names})


def _describe_reading(project: ResolvedProject, base: Path, options: UpOptions) -> Reading:
    def relative(paths: Sequence[Path]) -> tuple[str, ...]:
        return tuple(os.path.relpath(path, base) for path in paths)

    return Reading(
        files=relative(project.paths),
        env_files=relative(project.variables.paths(is_compose=is_yaml(project.paths[0].name))),
        outer_directories=relative(project.variables.outer),
        entered=str(project.entered or base),
        profiles=project.profiles,
        project_name=project.name,
        named_services=options.names,
        no_deps=options.no_deps,
        services={},
    )
