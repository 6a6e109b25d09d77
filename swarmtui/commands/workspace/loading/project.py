"""Reads and validates the project that `up` is to start, before anything is created.

`commands.selection` finds the project. Without one, --managers and --workers create a bare cluster in the current
directory, and --restore creates one there with the backup's nodes and settings.
"""

import os
import shlex
from collections.abc import Sequence
from pathlib import Path

import attrs
from msgspec.structs import replace

from swarmtui.client.discovery import DEFAULT_NAME, check_trusted, describe_copy
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.place import Place, ProjectOptions
from swarmtui.commands.machine.machine import CLUSTER_DIRECTORY
from swarmtui.commands.workspace.loading.cluster_files import Choice, read_project_files, to_command_error
from swarmtui.commands.workspace.loading.loaded_project import (
    BuiltInDefault,
    CopiedCluster,
    ExistingCluster,
    FormerCluster,
    LoadedProject,
    NodesOnly,
    RestoredBackup,
    SelectedFiles,
    has_cluster_files,
)
from swarmtui.commands.workspace.selection.files import NO_PROJECT, PIPED_NAME, project_file_in
from swarmtui.commands.workspace.selection.former_cluster import find_former_cluster
from swarmtui.commands.workspace.selection.identity import ProjectIdentity, read_identity, stated_name
from swarmtui.commands.workspace.selection.links import entered_project
from swarmtui.commands.workspace.selection.project import FileOrigin, Selection, select
from swarmtui.commands.workspace.selection.resolved import resolve_project
from swarmtui.commands.workspace.selection.scopes import Scope
from swarmtui.datadir.cluster_records import is_remainder
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import SEALED_PREFIX
from swarmtui.objects.templates import VOLUMES_DIRECTORY
from swarmtui.project.cluster_file import ClusterFile, InvalidClusterFile, nodes_only_file, parse_cluster_file
from swarmtui.project.file_text import is_yaml
from swarmtui.project.naming import cluster_name_for
from swarmtui.project.stated_name import compose_name
lazy from swarmtui.commands.framework.machine_api import Machine


def load_project(place: Place, machine: Machine, options: UpOptions) -> LoadedProject:
    """Find, read and validate the project that the options select. Nothing is written."""
    place = attrs.evolve(place, project=_project_options(place, options))
    if options.restore is not None:
        return _load_restore(place, machine, options, options.restore)
    project = _load_selected_project(place, machine, options)
    if options.names and not project.paths:
        raise CommandFailed(f"no such service: {options.names[0]}; {NO_PROJECT}")
    _require_utf8_path(project.base)
    return _load_cluster_from_copy(place, machine, project)


def read_project(place: Place, machine: Machine, options: UpOptions) -> tuple[ClusterFile, Path]:
    """Return the selected project and its directory. Raises CommandFailed if there is no project file."""
    project = load_project(place, machine, options)
    if project.file is None or project.first_path is None:
        raise CommandFailed(f"{NO_PROJECT}; specify one with -f")
    return project.file, project.first_path.parent


def _project_options(place: Place, options: UpOptions) -> ProjectOptions:
    """Return the project options. Options after the command name override options before it."""
    global_options = place.project
    files = options.file or global_options.files
    name = options.project_name or global_options.name
    return replace(global_options, files=files, name=name, env_files=options.env_file or global_options.env_files)


def _require_utf8_path(base: Path) -> None:
    """Raise CommandFailed if the path is not valid UTF-8, because it appears in files, messages and environments."""
    readable = os.fsencode(base).decode(errors="replace")
    if readable != str(base):
        raise CommandFailed(f"the directory name {readable} is not valid UTF-8; rename it or use another directory")


def _load_cluster_from_copy(place: Place, machine: Machine, project: LoadedProject) -> LoadedProject:
    """If the directory is a copy of another cluster's, describe a separate cluster with the copied nodes and state."""
    if not project.cluster_exists:
        return project
    original = machine.find_copy_source(project.directory)
    if original is None:
        return project
    backup = machine.read_backup(project.directory)
    file = machine.cluster_file_from_backup(backup)
    name = file.name
    if project.file is not None:
        name = project.file.name
        file = attrs.evolve(file, compose_project=project.file.compose_project)
    elif name == cluster_name_for(original.parent.name):
        name = cluster_name_for(entered_project(place, project.base).name)
    introduction = f"{describe_copy(project.directory, original)}; it becomes a separate cluster"
    return attrs.evolve(project, introduction=introduction, origin=CopiedCluster(backup, attrs.evolve(file, name=name)))


def _load_restore(place: Place, machine: Machine, options: UpOptions, backup_path: str) -> LoadedProject:
    """Describe a new cluster from a backup. Raises CommandFailed if the directory already has a cluster."""
    start = place.working_directory
    if place.selector is not None:
        raise WrongUsage("--cluster selects an existing cluster and cannot be combined with --restore")
    has_files = bool(select(place, machine, Scope.FILES).files)
    backup = machine.read_backup((start / backup_path).expanduser())
    if has_files or _has_node_counts(options):
        project = _load_selected_project(place, machine, options)
    else:
        file = machine.cluster_file_from_backup(backup)
        introduction = f"{NO_PROJECT}: using the backup's nodes and settings"
        project = LoadedProject(start, NodesOnly(file), introduction=introduction)
    if project.cluster_exists:
        advice = "restore the backup in another directory"
        if not project.is_second_file:
            advice += ", or delete this cluster's data with: swarmtui down --volumes"
        raise CommandFailed(f"a cluster already exists in {project.base}; {advice}")
    volumes = project.directory / VOLUMES_DIRECTORY
    if is_remainder(project.directory) and any(volumes.glob("*")):
        advice = "restore the backup in another directory, or move them away"
        raise CommandFailed(f"an earlier cluster has left volumes in {volumes}; {advice}")
    return attrs.evolve(project, origin=RestoredBackup(backup))


def _has_node_counts(options: UpOptions) -> bool:
    return options.managers is not None or options.workers is not None


def _load_selected_project(place: Place, machine: Machine, options: UpOptions) -> LoadedProject:
    """Load the project that `select` finds: the built-in default, a project's files, or a cluster without a file."""
    is_new = _has_node_counts(options) and place.selector is None  # --managers and --workers ask for a new one
    selection = select(place, machine, Scope.FILES if is_new else Scope.PROJECT)
    base = selection.base
    if is_new:
        check_trusted(selection.directory)
    if selection.origin is FileOrigin.PACKAGED:
        return _load_default_cluster(place, machine, base)
    origin = _find_cluster(place, machine, selection, may_take_back=options.restore is None)
    cluster = origin.manifest if origin is not None and _keeps_name(origin.identity, options) else None
    name = cluster.name if cluster is not None else cluster_name_for(entered_project(place, base).name)
    if any(text.startswith(SEALED_PREFIX) for text in selection.piped.values()):
        problem = "this cluster's file came through a pipe, and its copy was encrypted with a key that is lost"
        raise CommandFailed(f"{problem}; pass the file again, as in: swarmtui -f - up")
    if selection.files:
        files = _read_files(place, machine, options, selection, name, cluster)
        return LoadedProject(base, files, origin, _introduce_files(place, selection))
    if is_new:
        try:
            file = nodes_only_file(place.project.name or name, options.managers, options.workers)
        except InvalidClusterFile as error:
            raise to_command_error(error, "") from None
        return LoadedProject(base, NodesOnly(file), origin)
    return LoadedProject(base, None, origin, _mention_unused_file(place, base))


def _find_cluster(
    place: Place, machine: Machine, selection: Selection, *, may_take_back: bool
) -> ExistingCluster | FormerCluster | None:
    """Return the directory's cluster. A former one is considered only with `may_take_back`."""
    directory = selection.directory
    existing = _existing_manifest(machine, selection.base)
    if existing is not None:
        return ExistingCluster(existing, read_identity(place, machine, directory, existing, selection))
    if not may_take_back or has_cluster_files(directory):
        return None
    former = find_former_cluster(place, machine, selection)
    if former is None:
        return None
    return FormerCluster(former, read_identity(place, machine, directory, former.manifest, selection))


def _keeps_name(identity: ProjectIdentity, options: UpOptions) -> bool:
    """Whether the project is named after the directory's cluster."""
    is_renamed = options.takes_new_name and identity.new_name
    return not (identity.other_name or is_renamed)


def _read_files(
    place: Place, machine: Machine, options: UpOptions, selection: Selection, name: str, cluster: Manifest | None
) -> SelectedFiles:
    """Parse the selected files. `name` applies if nothing states another."""
    stated = stated_name(place, machine, selection)
    name_of_directory = compose_name(entered_project(place, selection.base).name)
    project_name = compose_name(stated.name) if stated is not None else name_of_directory
    choice = Choice(
        services=options.names,
        no_deps=options.no_deps,
        awaited=options.exit_code_from,
        with_manual_jobs=options.with_manual_jobs,
        needs_env_files=not options.with_manual_jobs,  # `config` and `run` check those that they need
    )
    resolved = resolve_project(place, machine, selection, options.profile)
    file = read_project_files(resolved, choice, name, options.managers, options.workers, cluster)
    return SelectedFiles(
        file=file,
        file_as_read=file,
        selection=selection,
        resolved=resolved,
        name_in_compose=project_name if is_yaml(selection.files[0].name) else "",
        states_name=project_name != name_of_directory,
    )


def _introduce_files(place: Place, selection: Selection) -> str:
    is_resumed = place.selector is not None and not selection.is_named
    return "" if is_resumed else f"using {describe_files(selection.files, place.working_directory)}"


def _mention_unused_file(place: Place, base: Path) -> str:
    """Say how to use the project file beside a cluster that was created without one, or return ""."""
    unused_file = project_file_in(base)
    if not unused_file:
        return ""
    file_argument = shlex.quote(os.path.relpath(unused_file, place.working_directory))
    introduction = f"using the cluster in {base}, which was created without a file"
    return f"{introduction}; to use {unused_file}: swarmtui up -f {file_argument}"


def describe_files(paths: Sequence[Path], start: Path) -> str:
    """Describe the files for a message, such as "compose.yaml with compose.override.yaml"."""
    return " with ".join(
        "the file from standard input" if path.name == PIPED_NAME else short_path(path, start) for path in paths
    )


def short_path(path: Path, start: Path) -> str:
    """Return the file's name if it is in the directory `start`, or else its full path."""
    return path.name if path.parent == start.resolve() else str(path)


def _load_default_cluster(place: Place, machine: Machine, base: Path) -> LoadedProject:
    try:
        text = machine.default_project_text()
        file = parse_cluster_file(text, environment=place.environment, name=DEFAULT_NAME)
    except InvalidClusterFile as error:
        raise to_command_error(error, "packaged ") from None
    introduction = f"{NO_PROJECT}: using the built-in default cluster {file.name!r}, with data in {base}"
    return LoadedProject(base, BuiltInDefault(file), introduction=introduction)


def _existing_manifest(machine: Machine, base: Path) -> Manifest | None:
    """Return the manifest of the cluster in `base`, or None if there is none or it is a copy of another cluster."""
    directory = base / CLUSTER_DIRECTORY
    if has_cluster_files(directory) and machine.find_copy_source(directory) is None:
        return machine.manifest(directory)
    return None


def read_cluster_project(
    place: Place, machine: Machine, selection: Selection, cluster: Manifest, *, with_manual_jobs: bool = False
) -> ClusterFile:
    """Read a cluster's selected files with the command's profiles and variables. Raises CommandFailed."""
    resolved = resolve_project(place, machine, selection)
    choice = Choice(may_be_empty=True, with_manual_jobs=with_manual_jobs, needs_env_files=False)
    return read_project_files(resolved, choice, cluster.name, existing=cluster)
