"""Records what `up` has applied, and finds what has changed since, for `status --wait`.

The files are read again as the command that applied each service read them, and the services are compared one by one.
So a comment is no change, and neither is a change by hand, a restart or an image that `watch` has built.
"""

import os
import shlex
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import attrs

from swarmtui.commands.apply.changed_mounts import find_changed_mounts, mounts_to_apply
from swarmtui.commands.apply.facts import read_snapshot
from swarmtui.commands.apply.file_specs import file_digest
from swarmtui.commands.apply.outdated_processes import find_outdated_processes
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.loading.cluster_files import Choice, read_project_files
from swarmtui.commands.loading.file_choice import option_words
from swarmtui.commands.loading.loaded_project import LoadedProject, SelectedFiles
from swarmtui.commands.loading.shell import shell_of_cluster
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.query.views import TableSnapshot, fetch
from swarmtui.commands.resources.secrets import non_external_sources, plan_value
from swarmtui.commands.selection.files import find_project_files, with_override
from swarmtui.commands.selection.project import select_files_of
from swarmtui.commands.selection.resolved import ResolvedProject
from swarmtui.commands.selection.variables import EnvFiles
from swarmtui.datadir.host_info import host_environment
from swarmtui.datadir.markers.given.file import change_given, read_readings
from swarmtui.datadir.markers.given.record import AppliedService, Given, Reading
from swarmtui.datadir.markers.given.withheld import withheld_names
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.updates import is_automatic_rollback
from swarmtui.parsing.user_files import has_read_pipe
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.compose.secrets import ValueSource
from swarmtui.project.file_text import is_yaml

STAND_IN = "swarmtui-withheld-value"  # for the value of a withheld variable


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
    reading = attrs.evolve(reading, follows_directory=_follows_directory(context, reading, base))
    file = source.file_as_read
    if secret_names := withheld_names(context.cluster.directory).intersection(shell):
        with suppress(CommandFailed):  # the stand-in is invalid where the files use it, so they need the real value
            with_stand_ins = attrs.evolve(reading, secret_variables=tuple(sorted(secret_names)))
            file = _read_again(context, with_stand_ins, source.paths, shell)
            reading = with_stand_ins
    services = {}
    for spec in accepted:
        services[spec.name] = AppliedService(file_digest(file.services.get(spec.name, spec)), file_digest(spec))
    return attrs.evolve(reading, services=services)


def _follows_directory(context: Context, reading: Reading, base: Path) -> bool:
    """Whether the command had no -f, and read the Compose files that the directory gives without the shell."""
    if context.place.project.files or not is_yaml(reading.files[0]):
        return False
    with suppress(CommandFailed):
        return _files_of_directory(reading, base) == _absolute(base, reading.files)
    return False


def _files_of_directory(reading: Reading, base: Path) -> tuple[Path, ...]:
    """Return the default files for a shell without variables. Raises CommandFailed."""
    found = find_project_files([base], EnvFiles(reading.env_files, base, shell={}))
    if found is None:
        return ()
    return found.paths if found.is_listed else with_override(found.paths[0])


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


async def find_unapplied(context: Context, names: Collection[str]) -> str:
    """Say what `up` would change in these services, or in all that are not stopped. Return "" if nothing."""
    directory = context.cluster.directory
    tables = await fetch(context, "service", "task")
    judged = {service.name: service for service in tables.services if _is_judged(service, names)}
    shell = _shell_with_secrets(context, directory)
    readings = read_readings(directory)
    applied_names = {*reading.services for reading in readings}
    outdated = _outdated_processes(context, judged, tables, shell)
    changed_mounts = mounts_to_apply(find_changed_mounts(context, judged.values(), tables), with_likely_edits=False)
    outdated |= {name: str(mount) for name, mount in changed_mounts.items()}
    outdated = {name: f"{name} is outdated, because {reason}" for name, reason in outdated.items()}
    changes: dict[str, str] = {}
    commands = []
    for reading in readings:
        if judged.keys().isdisjoint(reading.services):
            continue
        try:
            files = _current_files(context, reading)
            file = _read_again(context, reading, files, shell)
        except CommandFailed as error:
            return f"the project's files are not applied: {error}"
        found = {name: outdated.pop(name) for name in reading.services if name in outdated}
        found |= _changed_services(reading, file, judged)
        found |= await _changed_values(context, reading, file, judged.keys() & reading.services.keys())
        if not names:
            found |= {name: f"{name} is new in the files" for name in file.services if name not in applied_names}
        if found:
            commands.append(_command_to_repeat(context, reading, files))
        changes |= found
    if outdated:  # no file has these services
        changes |= outdated
        commands.append(shlex.join(["swarmtui", "restart", *outdated]))
    if not changes:
        return ""
    return f"{'; '.join(changes.values())}; apply that with: {' && '.join(dict.fromkeys(commands))}"


def _current_files(context: Context, reading: Reading) -> tuple[Path, ...]:
    """Return the files that the same command would read now. Raises CommandFailed."""
    directory = context.cluster.directory
    files = _absolute(directory.parent, reading.files)
    if not reading.follows_directory or files == select_files_of(context, directory).defaults:
        return files
    found = _files_of_directory(reading, directory.parent)
    return found if found[:1] == files[:1] else files


def _command_to_repeat(context: Context, reading: Reading, files: tuple[Path, ...]) -> str:
    """Return the `up` that reads the same files. A plain one might give the services other values, or skip them."""
    base = context.cluster.directory.parent
    start = context.place.working_directory
    words = ["swarmtui"]
    if not _plain_up_reads(context, files):
        words += option_words("-f", files, start)
    words += option_words("--env-file", _absolute(base, reading.env_files), start)
    words += [word for profile in reading.profiles for word in ("--profile", profile)]
    words += ["up", "--wait"]
    if reading.no_deps:
        words.append("--no-deps")
    return shlex.join([*words, *reading.named_services])


def _plain_up_reads(context: Context, files: tuple[Path, ...]) -> bool:
    """Whether these are the default files, and also the cluster's own. Otherwise an `up` without -f is refused."""
    selection = select_files_of(context, context.cluster.directory)
    if files != selection.defaults:
        return False
    kept = selection.files
    if files == kept:
        return True
    return len(kept) == 1 and files == with_override(kept[0])


def _absolute(base: Path, names: Sequence[str]) -> tuple[Path, ...]:
    return tuple(Path(os.path.normpath(base / name)) for name in names)


def _is_judged(service: Service, names: Collection[str]) -> bool:
    if names:
        return service.name in names or service.id in names
    return not service.stopped


def _shell_with_secrets(context: Context, directory: Path) -> dict[str, str]:
    """Return the cluster's shell. The files may also use the variables of secrets, which are not saved with it."""
    saved = shell_of_cluster(context, directory)
    others = {**host_environment(directory), **context.place.environment}
    if not saved:
        return others
    return {name: others[name] for name in withheld_names(directory) if name in others} | dict(saved)


def _read_again(context: Context, reading: Reading, files: tuple[Path, ...], shell: Mapping[str, str]) -> ClusterFile:
    """Raises CommandFailed."""
    base = context.cluster.directory.parent
    shell = {**shell, **dict.fromkeys(reading.secret_variables, STAND_IN)}
    variables = EnvFiles(reading.env_files, base, shell, _absolute(base, reading.outer_directories))
    project = ResolvedProject(
        files, variables, reading.profiles, name=reading.project_name, entered=Path(reading.entered)
    )
    choice = Choice(services=reading.named_services, no_deps=reading.no_deps, may_be_empty=True)
    manifest = context.cluster.manifest
    return read_project_files(project, choice, manifest.name, existing=manifest)


def _changed_services(reading: Reading, file: ClusterFile, judged: Mapping[str, Service]) -> Iterator[tuple[str, str]]:
    for name, applied in reading.services.items():
        if name not in judged or name in file.inactive_services:
            continue
        if name not in file.services:
            yield name, f"{name} is gone from the files"
        elif file_digest(file.services[name]) != applied.read_digest:
            yield name, f"{name} has changed in the files"
        elif _is_reverted(judged[name], applied):
            yield name, f"{name} was rolled back from the version in the files"


def _is_reverted(service: Service, applied: AppliedService) -> bool:
    """An automatic rollback also reverts the service's copy of its entry in the file."""
    if service.update_status is None or service.file_spec is None:
        return False
    return is_automatic_rollback(service.update_status) and file_digest(service.file_spec) != applied.stored_digest


async def _changed_values(
    context: Context, reading: Reading, file: ClusterFile, names: Collection[str]
) -> dict[str, str]:
    """Name the secrets and configs whose value has changed in the files."""
    specs = (spec for spec in file.services.values() if spec.name in names)
    sources = [source for source in non_external_sources(specs, file.sources) if _is_in_files(context, source)]
    sources = [source for source in sources if not _depends_on_stand_in(source, reading)]
    if not sources:
        return {}
    tables = await read_snapshot(context, file)
    changed = (f"{source.kind} {source.name}" for source in sources if plan_value(context, source, tables))
    return {subject: f"{subject} has changed" for subject in changed}


def _depends_on_stand_in(source: ValueSource, reading: Reading) -> bool:
    if not reading.secret_variables or source.file or source.content is None:
        return False
    return STAND_IN in source.content


def _is_in_files(context: Context, source: ValueSource) -> bool:
    """Whether the value comes from a regular file or from `.env`. That of a shell's variable is not saved."""
    if source.file:
        return os.path.isfile(source.file)
    shells = {**host_environment(context.cluster.directory), **context.place.environment}
    return source.content is not None and source.variable not in shells


def _outdated_processes(
    context: Context, judged: Mapping[str, Service], tables: TableSnapshot, shell: Mapping[str, str]
) -> dict[str, str]:
    """A task that does not match its service is skipped, because it is about to be replaced."""
    services = {service.id: service for service in judged.values()}
    tasks = (task for task in tables.tasks if task.service_id in services)
    staying = [task for task in tasks if matches_spec(task, services[task.service_id])]
    return find_outdated_processes(context, services.values(), staying, shell)
