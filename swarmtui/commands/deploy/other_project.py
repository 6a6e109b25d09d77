"""Protects a directory's cluster from commands that are meant for another project.

In Compose, `-f test.yaml down -v` or `rm` leaves the directory's other services and volumes alone. Here they share one cluster.
"""

from __future__ import annotations

from pathlib import Path

from swarmtui.commands.deploy.cluster_files import Choice, named_files, project_texts
from swarmtui.commands.deploy.compose_files import VARIABLE, compose_files
from swarmtui.commands.deploy.plan import UpPlan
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


def refuse_second_project(context: Context, options: UpOptions, plan: UpPlan) -> None:
    """Another file with its own `name` expects its own volumes, but would get this cluster's."""
    if not plan.paths or not plan.is_there or plan.copied is not None:
        return
    place, manifest = context.place, context.machine.manifest(plan.directory)
    own = plan.base / manifest.cluster_file
    if not manifest.compose_project or not own.is_file() or any(own.samefile(path) for path in plan.paths):
        return
    texts = project_texts(plan.paths, Choice(env_files=options.env_file), place.start, place.environment)
    if name_project(texts.files, texts.surroundings.environment, options.project_name, plan.base.name, manifest).notes:
        raise CommandFailed(
            f"{plan.paths[0].name} has another project name, but this directory's cluster is named {manifest.name}; "
            "a second project needs its own directory"
        )
