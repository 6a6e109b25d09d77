"""Reads the selected files of a project with their variables."""

import os
import stat
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path

import attrs
from msgspec import Struct
from msgspec.structs import replace

from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.workspace.loading.inherited import without_hidden_variables
from swarmtui.commands.workspace.loading.manual_jobs import describe_manual_job
from swarmtui.commands.workspace.selection.resolved import ResolvedProject
from swarmtui.commands.workspace.selection.variables import read_dot_env
from swarmtui.objects.compose_containers import is_compose_container
from swarmtui.objects.file_labels import reads_dot_env
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.project_paths import relative_if_inside, rewrite_service
from swarmtui.objects.secret_references import CONFIG, SECRET, references_of, target_path, with_references
from swarmtui.objects.specs import FileReference, Mount, ServiceSpec
from swarmtui.objects.states import MountType
from swarmtui.parsing.tables import typo_hint
from swarmtui.parsing.text_files import decode_text
from swarmtui.parsing.user_files import read_user_file
from swarmtui.project.cluster_file import PROFILES, ClusterFile, InvalidClusterFile, parse_project
from swarmtui.project.compose.secrets import ValueSource
from swarmtui.project.compose.service import ServiceInputs
from swarmtui.project.file_text import FileText, is_yaml
from swarmtui.project.naming import choose_project_name
from swarmtui.project.normalize.services import ALL_PROFILES
from swarmtui.project.process_addresses import with_process_addresses
from swarmtui.project.selection import describe_skipped_jobs, select_services, without_manual_jobs


@attrs.frozen
class Choice:
    """The command-line options that select parts of a project. With `no_deps`, no dependencies are selected."""

    services: tuple[str, ...] = ()
    no_deps: bool = False
    is_stack: bool = False
    awaited: str = ""  # the service of --exit-code-from; its profiles are enabled too
    may_be_empty: bool = False  # whether every service may be in an inactive profile
    with_manual_jobs: bool = False  # only for a command that will not apply them to a cluster
    needs_env_files: bool = True  # those of the selected services


class ProjectTexts(Struct, frozen=True):
    """The texts and variables that a project is parsed from.

    `notes` are warnings about `.env`. `read_paths` collects the other files as they are read: env files, and the
    targets of `include` and `extends`.
    """

    files: Sequence[FileText]
    surroundings: ServiceInputs
    profiles: Sequence[str]
    notes: Sequence[str]
    read_paths: Sequence[Path] = ()

    def to_command_error(self, error: InvalidClusterFile) -> CommandFailed:
        return to_command_error(error, "" if error.file else f"{self.files[0].name}: ")


def read_project_texts(project: ResolvedProject) -> ProjectTexts:
    """Read the files and the `.env` beside the first one. The shell's variables override `.env`, as in Compose."""
    directory = project.paths[0].parent
    env_files = project.variables
    is_compose = is_yaml(project.paths[0].name)
    replacing_variables = env_files.variables_replacing_dot_env(is_compose=is_compose)
    read_paths = env_files.paths(is_compose=is_compose)
    if replacing_variables is None:
        dot_envs = [parent / ".env" for parent in (*env_files.outer, directory)]
        read_paths += filter(os.path.isfile, dot_envs)
        file_variables, notes = env_files.read_dot_envs(directory)
    else:
        file_variables = replacing_variables
        notes = []

    def read_file(file_name: str) -> str:
        path = directory / os.path.expanduser(file_name)
        text = decode_text(read_user_file(path))
        read_paths.append(Path(os.path.normpath(path)))
        return text

    environment = {**file_variables, **env_files.shell}
    files = [
        FileText(path.name, project.piped[path]) if path in project.piped else _read_file(path, directory)
        for path in project.paths
    ]
    listed_profiles = (name.strip() for name in environment.get("COMPOSE_PROFILES", "").split(","))
    profiles = project.profiles or tuple(filter(None, listed_profiles))
    return ProjectTexts(files, ServiceInputs(environment, read_file, replacing_variables), profiles, notes, read_paths)


def read_project_files(
    project: ResolvedProject,
    choice: Choice,
    name: str,
    managers: int | None = None,
    workers: int | None = None,
    existing: Manifest | None = None,
) -> ClusterFile:
    """Parse the project's files. `name` is the default cluster name, and `existing` the project's cluster, if any."""
    directory = project.paths[0].parent
    texts = read_project_texts(project)
    environment = texts.surroundings.environment
    entered = project.entered or directory
    try:
        naming = choose_project_name(texts.files, environment, project.name, entered.name, existing)
    except ValueError as error:
        raise CommandFailed(str(error)) from None
    parse = partial(
        parse_project,
        texts.files,
        environment={**environment, **({} if choice.is_stack else naming.variables)},
        name_override=naming.override,
        image_prefix="" if choice.is_stack else naming.compose_project,
        name=name,
        managers=managers,
        workers=workers,
        named=(*choice.services, choice.awaited),
        read_file=texts.surroundings.read_file,
        for_all=texts.surroundings.for_all,
        is_stack=choice.is_stack,
        may_be_empty=choice.may_be_empty,
        may_lack_env_files=True,
    )
    try:
        file = parse(profiles=texts.profiles)
    except InvalidClusterFile as error:
        raise texts.to_command_error(error) from None
    sources = []
    for source in file.sources:
        absolute_path = str(directory / os.path.expanduser(source.file)) if source.file else source.file
        sources.append(attrs.evolve(source, file=absolute_path))
    file = _with_default_file_modes(attrs.evolve(file, sources=tuple(sources), compose_project=naming.compose_project))
    file = _with_mounted_directories(file, directory)
    if not choice.is_stack:
        file = _with_process_addresses(
            file, partial(parse, profiles=(ALL_PROFILES,)), directory, project.variables.shell
        )
    if entered != directory:
        file = _with_paths_beside_link(file, directory, entered)
    notes = (*texts.notes, *file.notes, *_unknown_profiles(project, file))
    file = _select_services(attrs.evolve(file, notes=notes), choice)
    if choice.needs_env_files:
        refuse_missing_env_files(file, file.services)
    if choice.with_manual_jobs:
        return file
    return without_manual_jobs(attrs.evolve(file, notes=(*file.notes, *describe_skipped_jobs(file))))


def refuse_missing_env_files(file: ClusterFile, names: Iterable[str]) -> None:
    """Raise CommandFailed if one of these services lacks an `env_file`."""
    if errors := [file.env_file_errors[name] for name in names if name in file.env_file_errors]:
        raise CommandFailed("\n".join(errors))


def read_unselected_services(project: ResolvedProject, selected: ClusterFile) -> list[ServiceSpec]:
    """Return the services of the files that `selected` leaves out.

    Those that cannot be read are omitted: a service of an inactive profile may need a variable that is not set.
    """
    if not selected.inactive_services:
        return []
    choice = Choice(with_manual_jobs=True, needs_env_files=False)
    with suppress(CommandFailed):
        whole_file = read_project_files(replace(project, profiles=(ALL_PROFILES,)), choice, selected.name)
        return [whole_file.services[name] for name in selected.inactive_services]
    services = []
    for name in selected.inactive_services:
        with suppress(CommandFailed):
            file = read_project_files(project, attrs.evolve(choice, services=(name,)), selected.name)
            services.append(file.services[name])
    return services


def _with_process_addresses(
    file: ClusterFile, parse_all: Callable[[], ClusterFile], directory: Path, shell: Mapping[str, str]
) -> ClusterFile:
    """A container's ports must not depend on the profiles, or `run tool` would replace the database."""
    services = dict(file.services)
    if file.inactive_services:
        with suppress(InvalidClusterFile):
            services = {**parse_all().services, **services}
    dot_env = read_dot_env(directory, shell)[0] if any(map(reads_dot_env, services.values())) else {}
    services = with_process_addresses(services, directory, without_hidden_variables(file, dot_env))
    return attrs.evolve(file, services={name: services[name] for name in file.services})


def _with_paths_beside_link(file: ClusterFile, directory: Path, entered: Path) -> ClusterFile:
    """Resolve `../data` from the link through which the project was entered, as Compose does.

    If it exists beside the project's real directory, that is kept with a warning, because it may hold the data.
    """
    notes = {}

    def rewrite(path: str) -> str:
        real, linked = (os.path.normpath(start / path) for start in (directory, entered))
        if path.startswith(("~", "{{")) or os.path.realpath(real) == os.path.realpath(linked):
            return path
        if not os.path.lexists(real):
            return linked
        notes[path] = f"{path} is {real}, but Docker Compose would use {linked}; write the full path of the right one"
        return path

    services = {name: rewrite_service(spec, rewrite) for name, spec in file.services.items()}
    return attrs.evolve(file, services=services, notes=(*file.notes, *notes.values()))


def _unknown_profiles(project: ResolvedProject, file: ClusterFile) -> list[str]:
    """Return a note for each requested profile that no service has."""
    notes = []
    for name in project.profiles:
        if name in (ALL_PROFILES, *file.service_profiles):
            continue
        if name in PROFILES:
            notes.append(f'no service has the profile {name}; timings are set by profile = "{name}" in [cluster]')
        else:
            notes.append(f"no service has the profile {name}")
    return notes


def _select_services(file: ClusterFile, choice: Choice) -> ClusterFile:
    if not choice.services:
        return file
    for name in choice.services:
        if name not in file.services:
            raise CommandFailed(
                f"no such service: {name}; {typo_hint(name, [*file.services, *file.inactive_services])}"
            )
        if not choice.with_manual_jobs and (problem := describe_manual_job(file, name)):
            raise CommandFailed(problem)
    services = select_services(file.services, choice.services, choice.no_deps)
    unselected = [name for name in file.services if name not in services]
    return attrs.evolve(file, services=services, inactive_services=(*file.inactive_services, *unselected))


def _read_file(path: Path, directory: Path) -> FileText:
    try:
        return FileText(os.path.relpath(path, directory), decode_text(read_user_file(path)))
    except OSError as error:
        raise CommandFailed(f"cannot read {path}: {error.strerror}") from None


def to_command_error(error: InvalidClusterFile, source: str) -> CommandFailed:
    """Convert a parse error to a command error: a usage error if an option caused it, otherwise a failure."""
    return WrongUsage(str(error)) if error.key.startswith("--") else CommandFailed(f"{source}{error}")


def _with_default_file_modes(file: ClusterFile) -> ClusterFile:
    """Give each secret and config that has no `mode` the mode of its source file, as Compose does."""
    modes = {(source.kind, source.name): _mount_mode(source) for source in file.sources if not source.external}

    def with_mode(kind: str, reference: FileReference) -> FileReference:
        if reference.mode is not None:
            return reference
        return attrs.evolve(reference, mode=modes.get((kind, reference.name)))

    services = {
        name: with_references(spec, with_mode) if is_compose_container(spec.task_template) else spec
        for name, spec in file.services.items()
    }
    return attrs.evolve(file, services=services)


def _mount_mode(source: ValueSource) -> int | None:
    """Return the mode to mount the file with, or None for a private secret, whose mode the node chooses."""
    try:
        mode = os.stat(source.file).st_mode if source.file else stat.S_IROTH
    except OSError, ValueError:  # `read_value` reports the error
        return None
    if source.kind == CONFIG or mode & stat.S_IROTH:
        return 0o555 if mode & stat.S_IXUSR else 0o444
    return None


def _with_mounted_directories(file: ClusterFile, project: Path) -> ClusterFile:
    """Replace directory secrets and configs with read-only bind mounts, because the store holds only single files.

    The sources' paths must be absolute.
    """
    directory_sources = (source for source in file.sources if os.path.isdir(source.file))
    directories = {(source.kind, source.name): relative_if_inside(source.file, project) for source in directory_sources}
    services = {
        name: _with_mounts(spec, directories) if spec.task_template.is_container else spec
        for name, spec in file.services.items()
    }
    return attrs.evolve(file, services=services)


def _with_mounts(spec: ServiceSpec, directories: Mapping[tuple[str, str], str]) -> ServiceSpec:
    """Replace the service's directory secrets and configs with mounts. `directories` has the paths by kind and name."""
    container = spec.task_template.container_spec
    # In Compose, a volume at the same target wins.
    taken_targets = {mount.target.rstrip("/") for mount in container.mounts}
    mounts = []
    for kind, reference in references_of(container):
        if (kind, reference.name) not in directories:
            continue
        source = directories[kind, reference.name]
        target = target_path(kind, reference)
        if target not in taken_targets:
            mounts.append(Mount(MountType.BIND, source, target, read_only=True, create_source=False))
    container = attrs.evolve(
        container,
        mounts=(*container.mounts, *mounts),
        secrets=tuple(reference for reference in container.secrets if (SECRET, reference.name) not in directories),
        configs=tuple(reference for reference in container.configs if (CONFIG, reference.name) not in directories),
    )
    return attrs.evolve(spec, task_template=attrs.evolve(spec.task_template, container_spec=container))
