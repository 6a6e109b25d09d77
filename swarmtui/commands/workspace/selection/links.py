"""Follows Compose in a directory that was entered through a symbolic link.

Compose never resolves links. It takes the working directory from $PWD, and removes `..` from a path as text. So the
link's name is the project's name, and the link's parent is the project's parent.
"""

import os
from pathlib import Path

from swarmtui.client.discovery import holds_cluster
from swarmtui.commands.framework.place import Place
from swarmtui.datadir.host_info import is_same_directory
from swarmtui.datadir.layout import DIRECTORY_NAME
lazy from swarmtui.commands.framework.machine_api import Machine


def entered_directory(place: Place) -> Path:
    """Return the working directory as the shell shows it."""
    shown = Path(os.path.normpath(place.environment.get("PWD", "")))
    return (
        shown
        if shown.is_absolute() and is_same_directory(shown, place.working_directory)
        else place.working_directory.resolve()
    )


def entered_path(name: str, start: Path) -> Path:
    """Return the absolute form of a path on the command line, with its links unresolved."""
    return Path(os.path.normpath(start / os.path.expanduser(name)))


def entered_project(place: Place, directory: Path) -> Path:
    """Return the path by which the command reached a project's directory: from its files or the working directory."""
    start = entered_directory(place)
    listed = place.environment.get("COMPOSE_FILE", "").split(os.pathsep)
    names = place.project.paths or listed
    for path in (entered_path(names[0], start), start):
        for candidate in (path, *path.parents):
            if is_same_directory(candidate, directory):
                return candidate
    return directory


def earlier_cluster_beside_target(machine: Machine, file: Path) -> Path | None:
    """Return the directory of the target of the link `file`, if that holds the cluster which the link means.

    Releases before 0.8.0 resolved such a link, and so created its cluster beside the target. Their manifests have no
    `created_by`.
    """
    base = file.resolve().parent
    if not file.is_symlink() or base in (file.parent, *file.parent.parents):
        return None
    if os.path.isdir(file.parent / DIRECTORY_NAME) or not holds_cluster(base / DIRECTORY_NAME):
        return None
    return None if machine.manifest(base / DIRECTORY_NAME).created_by else base
