"""Selects a stack's files."""

import os
from pathlib import Path

from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.place import Place, ProjectOptions
from swarmtui.commands.workspace.selection.files import NO_PROJECT
from swarmtui.commands.workspace.selection.links import entered_path
from swarmtui.commands.workspace.selection.project import select
from swarmtui.commands.workspace.selection.resolved import ResolvedProject, resolve_project
from swarmtui.commands.workspace.selection.scopes import Scope
from swarmtui.datadir.layout import DIRECTORY_NAME
lazy from swarmtui.commands.framework.machine_api import Machine


def select_files(place: Place, machine: Machine, arguments: Arguments) -> ResolvedProject:
    """Return the files given with -c, or else with -f, or else the default files of the nearest project."""
    options = place.project
    names = arguments.get_texts("compose_file") or options.paths
    if names and not any(names):
        raise CommandFailed("-c requires a file name")
    files = tuple(_link_target(name, place.working_directory) for name in names if name)
    selection = select(place, machine, Scope.FILES, ProjectOptions(files=files, env_files=options.env_files))
    if not selection.files:
        raise CommandFailed(f"{NO_PROJECT}; specify one with -c")
    return resolve_project(place, machine, selection, arguments.get_texts("profile"), is_standalone=True)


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
