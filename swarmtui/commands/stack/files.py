"""Reads the files of `stack deploy` and `stack config`, and converts them for Docker Swarm."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import pairwise
from pathlib import Path
from typing import Any

import attrs

from swarmtui.commands.framework.command import Arguments, Context, ProjectOptions
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Document, Note
from swarmtui.commands.images.build import with_built_images
from swarmtui.commands.images.early_pulls import pull_before_nodes
from swarmtui.commands.loading.cluster_files import Choice, ProjectTexts, read_project_files, read_project_texts
from swarmtui.commands.loading.inherited import inherited_variables
from swarmtui.commands.loading.temporary_rules import refuse_project_files, refuse_shared_names
from swarmtui.commands.ports.moved.apply import with_moved_ports
from swarmtui.commands.ports.moved.choose import movable_ports
from swarmtui.commands.ports.ranges import refuse_port_conflicts
from swarmtui.commands.selection.files import COMPOSE_FILE, NO_PROJECT, OVERRIDE_FILES
from swarmtui.commands.selection.links import entered_path, entered_project
from swarmtui.commands.selection.project import select
from swarmtui.commands.selection.resolved import ResolvedProject, resolve_project
from swarmtui.commands.selection.scopes import Scope
from swarmtui.commands.selection.surroundings import Surroundings
from swarmtui.datadir.layout import DIRECTORY_NAME
from swarmtui.datadir.markers.kept_files import read_kept_files
from swarmtui.datadir.markers.moved_ports import has_port_table, read_port_table
from swarmtui.objects.file_labels import DEPLOYED_LABEL
from swarmtui.objects.project_paths import rebase_paths
from swarmtui.objects.stacks import STACK_LABEL, as_stack_member, prefix_of
from swarmtui.project.cluster_file import ClusterFile, InvalidClusterFile
from swarmtui.project.compose.secrets import with_stack_prefix
from swarmtui.project.export.conversions import Conversion, ConversionReason
from swarmtui.project.export.stack_file import SwarmFile, as_yaml, build_swarm_file
from swarmtui.project.export.translation import Shell
from swarmtui.project.naming import Naming, choose_project_name, cluster_name_for
from swarmtui.project.stated_name import NAME_VARIABLE, compose_name, read_stated_name


async def read_stack_file(context: Context, arguments: Arguments, stack: str) -> tuple[ClusterFile, Path]:
    """Read the files of `stack deploy`, build their missing images, and return the project and its first file's path.

    `stack` is "" if the command names no stack. The services then keep their names, as with `up`.
    """
    cluster = context.cluster
    if not stack:
        refuse_project_files(cluster.manifest)
    cluster_project = None if stack else _select_own_files(context, arguments)
    resolved = cluster_project or _select_files(context, arguments)
    paths = resolved.paths
    directory = paths[0].parent
    name = cluster_name_for(directory.resolve().name)
    project = (cluster.directory / cluster.manifest.base_directory).resolve()
    existing = cluster.manifest if directory == project and not stack else None
    file = read_project_files(resolved, Choice(is_stack=bool(stack)), name, existing=existing)
    if not file.services:
        raise CommandFailed(f"{paths[0].name}: no services defined")
    refuse_port_conflicts(file.services)
    refuse_shared_names(cluster.manifest, file.services.values())
    if not stack:
        file = _with_cluster_ports(context, file, project)
    for note in file.notes:
        context.out.show(Note(note))
    file = await with_built_images(context, file, directory, rebuild=False)
    await pull_before_nodes(context, file, cluster.directory, quiet=True)
    if directory != project:
        rebased_services = {name: rebase_paths(spec, directory, project) for name, spec in file.services.items()}
        file = attrs.evolve(file, services=rebased_services)
    kept_names = read_kept_files(cluster.directory, cluster.manifest).names
    if stack:
        file = _with_stack_names(file, stack)
    elif kept_names and project / kept_names[0] not in paths:
        file = _with_deployed_label(file, paths[0], project)
    return file, paths[0]


def _with_cluster_ports(context: Context, file: ClusterFile, project: Path) -> ClusterFile:
    """Apply the table of `up --free-ports`, if the cluster has one. Only `up` and `run` choose new numbers."""
    cluster = context.cluster
    if not has_port_table(cluster.directory):
        return file
    table = read_port_table(cluster.directory, cluster.manifest.id)
    unmoved = [
        name
        for name, spec in file.services.items()
        if any(port.key not in table.numbers for port in movable_ports(spec))
    ]
    notes = (f"{name} has a new port, which keeps its number, because only `up` moves ports" for name in unmoved)
    moved = with_moved_ports(file, table, inherited_variables(file, project, context.place.environment))
    return attrs.evolve(moved, notes=(*file.notes, *notes))


def _with_deployed_label(file: ClusterFile, path: Path, project: Path) -> ClusterFile:
    """Label services from outside the project's files, so that `up` does not treat them as deleted from the project."""
    label = os.fsencode(os.path.relpath(path, project)).decode(errors="replace")
    services = {
        name: attrs.evolve(spec, labels={**spec.labels, DEPLOYED_LABEL: label}) for name, spec in file.services.items()
    }
    return attrs.evolve(file, services=services)


def _with_stack_names(file: ClusterFile, stack: str) -> ClusterFile:
    prefix = prefix_of(stack)
    services, sources = with_stack_prefix(file.services, file.sources, prefix, {STACK_LABEL: stack})
    try:
        services = {prefix + name: as_stack_member(spec, stack) for name, spec in services.items()}
    except ValueError as error:
        raise CommandFailed(f"{error}; choose a shorter name for the stack") from None
    return attrs.evolve(
        file,
        services=services,
        sources=sources,
        inactive_services=tuple(prefix + name for name in file.inactive_services),
    )


@attrs.frozen
class Translated:
    """A project converted for Docker Swarm, with its source files in order and its variables.

    `name` is the project's name, and may be invalid. The last two fields say what another deploy of these files may
    have used: the name in the file or that of the real directory (`former_names`), and the table of volumes without
    COMPOSE_PROJECT_NAME, which `docker stack deploy` does not set (`former_volumes`).
    """

    file: SwarmFile
    paths: tuple[Path, ...]
    variables: Mapping[str, str] = attrs.field(repr=False)
    name: str
    former_names: frozenset[str]
    former_volumes: Mapping[str, Any] = attrs.field(repr=False)


def show_docker_stack_file(context: Context, arguments: Arguments) -> None:
    converted = translate_project(context, arguments).file
    context.out.show(Document(converted.tables, text=as_yaml(converted.tables).rstrip("\n"), escapable=True))
    for note in converted.notes:
        context.out.show(Note(note))


def translate_project(context: Context, arguments: Arguments, *, to_deploy: bool = False) -> Translated:
    """Read the selected files and convert them for Docker Swarm. Raises CommandFailed."""
    resolved = _select_files(context, arguments)
    paths = resolved.paths
    directory = paths[0].parent
    texts = read_project_texts(resolved)
    typed_directory = _directory_as_typed(context, arguments)
    is_same_directory = Path(os.path.realpath(typed_directory)) == directory
    variables = texts.surroundings.environment
    entered = entered_project(context, directory).name
    stated = read_stated_name(texts.files, variables, context.place.project.name)
    naming = _choose_naming(texts, context.place.project.name, entered)
    # Each stack of a project needs its own value, or they would share the volumes that are named after the project.
    stack = arguments.if_declared("stack")
    provided_variables = {NAME_VARIABLE: compose_name(stack)} if stack and naming.variables else naming.variables
    build = partial(
        build_swarm_file,
        texts.files,
        name=cluster_name_for(entered),
        directory=str(directory),
        profiles=texts.profiles,
        to_deploy=to_deploy,
        is_ordered=bool(arguments.if_declared("ordered")),
        shell=Shell(context.place.environment, typed_directory if is_same_directory else str(directory)),
        naming=naming,
    )
    try:
        converted = build(attrs.evolve(texts.surroundings, environment={**provided_variables, **variables}))
    except InvalidClusterFile as error:
        raise texts.to_command_error(error) from None
    first_files = arguments.get_texts("compose_file")[:1]
    if not is_same_directory and any(os.path.islink(context.place.working_directory / name) for name in first_files):
        conversion = Conversion("", "directory", ConversionReason.LINKED_FILE, typed_directory, str(directory))
        converted = attrs.evolve(converted, conversions=(conversion, *converted.conversions))
    requested_files = [
        *(arguments.get_texts("compose_file") or context.place.project.files),
        variables.get(COMPOSE_FILE, ""),
    ]
    notes = (*_implicit_override_notes(paths, requested_files), *texts.notes, *converted.notes)
    value_paths = (Path(source.file) for source in converted.sources if source.file)
    read_paths = tuple(dict.fromkeys([*paths, *texts.read_paths, *value_paths]))
    return Translated(
        attrs.evolve(converted, notes=notes),
        read_paths,
        variables,
        name=stated.name if stated else converted.project,
        former_names=frozenset({converted.project, cluster_name_for(directory.resolve().name)}),
        former_volumes=_volumes_without_project_name(converted, partial(build, texts.surroundings)),
    )


def _choose_naming(texts: ProjectTexts, requested: str, directory: str) -> Naming:
    try:
        return choose_project_name(texts.files, texts.surroundings.environment, requested, directory, None)
    except ValueError:  # an invalid name is reported only if it would name the stack
        return Naming()


def _volumes_without_project_name(file: SwarmFile, build_without: Callable[[], SwarmFile]) -> Mapping[str, Any]:
    """Return the table of volumes without COMPOSE_PROJECT_NAME, or {} if no volume depends on a variable."""
    if any(
        conversion.reason is ConversionReason.VARIABLES and conversion.key.startswith("volumes.")
        for conversion in file.conversions
    ):
        with suppress(InvalidClusterFile):  # then the file was never deployed without the variable
            return dict(build_without().tables.get("volumes", {}))
    return {}


def _directory_as_typed(context: Context, arguments: Arguments) -> str:
    """Return the directory of the first file as it was typed, because Docker keeps symbolic links in bind mounts."""
    start = context.place.working_directory
    shell_directory = context.place.environment.get("PWD", "")
    is_current = os.path.isabs(shell_directory) and os.path.realpath(shell_directory) == os.path.realpath(start)
    first_file = next(iter(arguments.get_texts("compose_file")), "")
    return os.path.normpath(os.path.join(shell_directory if is_current else start, os.path.dirname(first_file)))


def _implicit_override_notes(paths: Sequence[Path], requested_files: Sequence[str]) -> Iterator[str]:
    """Warn about override files that were merged implicitly.

    They usually hold development settings, and `docker stack deploy` reads one only when it is named.
    """
    for base, path in pairwise(paths):
        if path.name in OVERRIDE_FILES and not any(path.name in name for name in requested_files):
            yield f"{path.name} is merged although it was not asked for; to leave it out, use: -c {base.name}"


def _select_own_files(context: Context, arguments: Arguments) -> ResolvedProject | None:
    """Return what `up` would read for this cluster, or None if -c or the working directory means other files."""
    options = context.place.project
    directory = context.cluster.directory
    if arguments.get_texts("compose_file"):
        return None
    if not options.paths and not Surroundings(context, options.env_files).is_in_project_of(directory):
        return None
    selection = select(context, Scope.PROJECT)
    if not selection.files:
        return None
    return resolve_project(context, selection, arguments.get_texts("profile"))


def _select_files(context: Context, arguments: Arguments) -> ResolvedProject:
    """Return the files given with -c, or else with -f, or else the default files of the nearest project."""
    options = context.place.project
    names = arguments.get_texts("compose_file") or options.paths
    if names and not any(names):
        raise CommandFailed("-c requires a file name")
    files = tuple(_link_target(name, context.place.working_directory) for name in names if name)
    selection = select(context, Scope.FILES, ProjectOptions(files=files, env_files=options.env_files))
    if not selection.files:
        raise CommandFailed(f"{NO_PROJECT}; specify one with -c")
    return resolve_project(context, selection, arguments.get_texts("profile"), is_standalone=True)


def _link_target(name: str, start: Path) -> str:
    """Return the target's path if `name` is a link to a stack file, and otherwise `name`.

    A link to a project's file is not resolved, but a link to a stack file is, because services that are already
    deployed have mounts relative to the target. The exceptions are a link beside a `.swarmtui/`, and one in a directory
    below the target's.
    """
    path = entered_path(name, start)
    target = path.resolve()
    directory = path.parent.resolve()
    is_project = os.path.isdir(directory / DIRECTORY_NAME) or target.parent in directory.parents
    return str(target) if path.is_symlink() and target.is_file() and not is_project else name
