"""Protects a directory's cluster from commands that are meant for another project.

In Compose, `-f test.yaml down -v` or `rm` leaves the directory's other services and volumes alone. Here they share one cluster.
"""

from __future__ import annotations

from pathlib import Path

from swarmtui.commands.deploy.cluster_files import Choice, named_files, project_texts
from swarmtui.commands.deploy.compose_files import VARIABLE, compose_files
from swarmtui.commands.framework.command import Arguments, Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.options.up import UpOptions
from swarmtui.project.naming import name_project

OTHER_PROJECT = "was created with another file or project name"


def is_other_project(context: Context, options: UpOptions, directory: Path) -> bool:
    place, base, manifest = context.place, directory.parent, context.machine.manifest(directory)
    if not options.file and (place.selector or not manifest.compose_project):
        return False
    own = base / manifest.cluster_file
    named = named_files(options.file, place.start)
    if not named and place.environment.get(VARIABLE):
        named = compose_files(None, place.start, place.environment)
    try:
        texts = project_texts(named or (own,), Choice(env_files=options.env_file), place.start, place.environment)
        naming = name_project(texts.files, texts.surroundings.environment, options.project_name, base.name, manifest)
    except ValueError:
        return True
    except CommandFailed:  # a cluster can be deleted after its file
        return bool(named or options.env_file)
    return bool(named) and (own not in named or bool(naming.notes))


def refuse_other_project(context: Context, arguments: Arguments, directory: Path, advice: str) -> None:
    if is_other_project(context, UpOptions.from_arguments(arguments), directory):
        name = context.machine.manifest(directory).name
        raise CommandFailed(f"the cluster {name} {OTHER_PROJECT}, so nothing was deleted; {advice}")
