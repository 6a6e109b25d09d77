"""Applies the project options that stand before a command: `-f sub/compose.yaml down`, `-p shop ps`.

A command that reads the project gets them as its own options. For any other they select an existing cluster, and
never fall back to the cluster of the current directory.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import attrs

from swarmtui.client.discovery import CopiedCluster, holds_cluster
from swarmtui.client.errors import NoCluster
from swarmtui.commands.framework.command import Arguments, Command, Context, Needs
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.options.project import FILE_OPTIONS
from swarmtui.datadir.layout import DIRECTORY_NAME

WITHOUT_PROJECT = (("ls",), ("version",), ("completion",))
CHECKS_PROJECT = (("down",), ("rm",))  # before they delete anything


class NoProjectCluster(NoCluster):
    """The selected project was never started, or its data was deleted."""


def select_project(context: Context, command: Command, arguments: Arguments, options: Mapping[str, Any]) -> Arguments:
    """Sets the context's selector if the command needs one, and returns the command's arguments."""
    if command.name in WITHOUT_PROJECT:
        return arguments
    reads_project = FILE_OPTIONS[0] in command.parameters
    values = dict(options)
    for option in FILE_OPTIONS if reads_project else ():
        if own := arguments.get(option.name):
            values[option.name] = (*values.get(option.name, ()), *own) if option.repeated else own
    base = _base(context.place.start, values["file"][0]) if "file" in values else None
    if directory := values.pop("project_directory", ""):
        named = _base(context.place.start, directory)
        if base not in (None, named):
            raise WrongUsage(
                "--project-directory must be the directory of the first file; to use a file from elsewhere, "
                "write a compose.yaml there with: include: [{path: FILE, project_directory: .}]"
            )
        base = named
        values.setdefault("file", (directory,))
    name = values.get("project_name", "")
    if (base or name) and (not reads_project or command.needs is Needs.CLUSTER):
        if context.place.selector is not None:
            raise WrongUsage("--cluster and SWARMTUI_CLUSTER cannot be combined with -f, -p or --project-directory")
        context.place = attrs.evolve(context.place, selector=str(_cluster(context, base, name)))
    return Arguments({**arguments.values, **values}) if reads_project or command.name in CHECKS_PROJECT else arguments


def _base(start: Path, name: str) -> Path:
    path = Path(os.path.realpath(start / name))
    if not os.path.exists(path):
        raise CommandFailed(f"no such file or directory: {name}")
    return path if path.is_dir() else path.parent


def _cluster(context: Context, base: Path | None, name: str) -> Path:
    """Of several clusters with this name, the one around the current directory wins."""

    def matches(directory: Path) -> bool:
        if not holds_cluster(directory):
            return False
        manifest = context.machine.manifest(directory)
        return name in ("", manifest.name, manifest.compose_project)

    if base is not None:
        if not matches(base / DIRECTORY_NAME):
            raise NoProjectCluster(f"no cluster {f'named {name} ' if name else ''}in {base}; see: swarmtui ls")
        return base / DIRECTORY_NAME
    try:
        if matches(nearest := context.machine.find(None, context.place.start)):
            return nearest
    except CopiedCluster as copy:
        if matches(copy.directory):
            return copy.directory  # never the original, which has the same name
    except NoCluster:
        pass
    found = [one.directory for one in context.machine.clusters() if matches(one.directory)]
    if not found:
        raise NoProjectCluster(f"no cluster named {name}; see: swarmtui ls")
    if len(found) > 1:
        where = ", ".join(str(directory.parent) for directory in found)
        raise NoCluster(f"{len(found)} clusters are named {name}; select one with --project-directory ({where})")
    return found[0]
