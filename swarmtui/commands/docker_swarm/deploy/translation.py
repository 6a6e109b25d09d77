"""Converts the files of `stack deploy` and `stack config` for Docker Swarm."""

import os
from collections.abc import Mapping
from pathlib import Path

import attrs

from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.options.risk import Hazard
from swarmtui.commands.framework.place import Place
from swarmtui.commands.workspace.loading.cluster_files import ProjectTexts, read_project_texts
from swarmtui.commands.workspace.selection.links import entered_project
from swarmtui.commands.workspace.selection.resolved import ResolvedProject
from swarmtui.project.cluster_file import InvalidClusterFile
from swarmtui.project.export.conversions import Conversion, ConversionReason
from swarmtui.project.export.stack_file import SwarmFile, build_swarm_file
from swarmtui.project.export.translation import Shell
from swarmtui.project.naming import Naming, choose_project_name, cluster_name_for
from swarmtui.project.stated_name import NAME_VARIABLE, compose_name, read_stated_name


@attrs.frozen
class UnsetVariable:
    """A variable that a deploy reads as empty. If it only fills in `environment`, `uses` has each service and name."""

    hazard: Hazard
    uses: tuple[tuple[str, str], ...] = ()


@attrs.frozen
class Translated:
    """A project converted for Docker Swarm, with its source files in order and its variables.

    `name` is the project's name, and may be invalid. `former_names` are those that another deploy of these files may
    have used: the name in the file, and that of the real directory.
    """

    file: SwarmFile
    paths: tuple[Path, ...]
    variables: Mapping[str, str] = attrs.field(repr=False)
    name: str
    former_names: frozenset[str]
    unset_variables: tuple[UnsetVariable, ...] = ()  # found by `read_deployed_project`


def translate_project(
    place: Place,
    arguments: Arguments,
    resolved: ResolvedProject,
    *,
    to_deploy: bool = False,
    skips_included_dot_envs: bool = False,
) -> Translated:
    """Read the selected files and convert them for Docker Swarm. Raises CommandFailed."""
    paths = resolved.paths
    directory = paths[0].parent
    texts = read_project_texts(resolved)
    typed_directory = _directory_as_typed(place, arguments)
    is_same_directory = Path(os.path.realpath(typed_directory)) == directory
    variables = texts.surroundings.environment
    entered = entered_project(place, directory).name
    stated = read_stated_name(texts.files, variables, place.project.name)
    naming = _choose_naming(texts, place.project.name, entered)
    # Each stack of a project needs its own value, or they would share the volumes that are named after the project.
    stack = arguments.if_declared("stack")
    provided_variables = {NAME_VARIABLE: compose_name(stack)} if stack and naming.variables else naming.variables
    try:
        converted = build_swarm_file(
            texts.files,
            attrs.evolve(texts.surroundings, environment={**provided_variables, **variables}),
            name=cluster_name_for(entered),
            directory=str(directory),
            profiles=texts.profiles,
            to_deploy=to_deploy,
            is_ordered=to_deploy and not arguments.if_declared("no_ordered"),
            skips_included_dot_envs=skips_included_dot_envs,
            shell=Shell(place.environment, typed_directory if is_same_directory else str(directory)),
            naming=naming,
        )
    except InvalidClusterFile as error:
        raise texts.to_command_error(error) from None
    first_files = arguments.get_texts("compose_file")[:1]
    if not is_same_directory and any(os.path.islink(place.working_directory / name) for name in first_files):
        conversion = Conversion("", "directory", ConversionReason.LINKED_FILE, typed_directory, str(directory))
        converted = attrs.evolve(converted, conversions=(conversion, *converted.conversions))
    notes = (*texts.notes, *converted.notes)
    value_paths = (Path(source.file) for source in converted.sources if source.file)
    read_paths = tuple(dict.fromkeys([*paths, *texts.read_paths, *value_paths]))
    return Translated(
        attrs.evolve(converted, notes=notes),
        read_paths,
        variables,
        name=stated.name if stated else converted.project,
        former_names=frozenset({converted.project, cluster_name_for(directory.resolve().name)}),
    )


def _choose_naming(texts: ProjectTexts, requested: str, directory: str) -> Naming:
    try:
        return choose_project_name(texts.files, texts.surroundings.environment, requested, directory, None)
    except ValueError:  # an invalid name is reported only if it would name the stack
        return Naming()


def _directory_as_typed(place: Place, arguments: Arguments) -> str:
    """Return the directory of the first file as it was typed, because Docker keeps symbolic links in bind mounts."""
    start = place.working_directory
    shell_directory = place.environment.get("PWD", "")
    is_current = os.path.isabs(shell_directory) and os.path.realpath(shell_directory) == os.path.realpath(start)
    first_file = next(iter(arguments.get_texts("compose_file")), "")
    return os.path.normpath(os.path.join(shell_directory if is_current else start, os.path.dirname(first_file)))
