"""Reads a project's files again, in the way that an earlier command has read them."""

from collections.abc import Mapping
from pathlib import Path

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.place import Place
from swarmtui.commands.workspace.loading.cluster_files import Choice, read_project_files
from swarmtui.commands.workspace.loading.file_rules import absolute_paths
from swarmtui.commands.workspace.selection.files import find_project_files, with_override
from swarmtui.commands.workspace.selection.project import select_files_of
from swarmtui.commands.workspace.selection.resolved import ResolvedProject
from swarmtui.commands.workspace.selection.variables import EnvFiles
from swarmtui.datadir.host_info import host_environment
from swarmtui.datadir.markers.given.record import Reading
from swarmtui.project.cluster_file import ClusterFile
lazy from swarmtui.client.cluster import Cluster

STAND_IN = "swarmtui-withheld-value"  # for the value of a withheld variable


def read_again(cluster: Cluster, reading: Reading, files: tuple[Path, ...], shell: Mapping[str, str]) -> ClusterFile:
    """Read these files with the options of the reading. Raises CommandFailed."""
    base = cluster.directory.parent
    shell = {**shell, **dict.fromkeys(reading.secret_variables, STAND_IN)}
    variables = EnvFiles(reading.env_files, base, shell, absolute_paths(base, reading.outer_directories))
    project = ResolvedProject(
        files, variables, reading.profiles, name=reading.project_name, entered=Path(reading.entered)
    )
    choice = Choice(services=reading.named_services, no_deps=reading.no_deps, may_be_empty=True)
    manifest = cluster.manifest
    return read_project_files(project, choice, manifest.name, existing=manifest)


def live_variables(place: Place, directory: Path) -> dict[str, str]:
    """Return the variables of this command's shell, and else those with which the host was started."""
    return {**host_environment(directory), **place.environment}


def current_files(context: Context, reading: Reading) -> tuple[Path, ...]:
    """Return the files that the same command would read now. Raises CommandFailed."""
    directory = context.cluster.directory
    files = absolute_paths(directory.parent, reading.files)
    if not reading.follows_directory:  # the command has named its files
        return files
    defaults = select_files_of(context.place, context.machine, directory).defaults
    if files == defaults:  # a plain command would still read the same ones
        return files
    # Either the directory has changed, or this shell has another COMPOSE_FILE. Looking without the shell tells which.
    found = files_of_directory(reading, directory.parent)
    # An added or deleted override file changes this project. Another main file is another project.
    has_same_main_file = found[:1] == files[:1]
    return found if has_same_main_file else files


def files_of_directory(reading: Reading, base: Path) -> tuple[Path, ...]:
    """Return the default files for a shell without variables. Raises CommandFailed."""
    found = find_project_files([base], EnvFiles(reading.env_files, base, shell={}))
    if found is None:
        return ()
    return found.paths if found.is_listed else with_override(found.paths[0])
