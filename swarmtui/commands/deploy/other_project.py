"""Protects a directory's cluster from commands that are meant for another project.

In Compose, `-f test.yaml down -v` leaves the directory's other services and volumes alone. In swarmtui a directory has
only one cluster, so the same command would delete them.
"""

from __future__ import annotations

from pathlib import Path

from swarmtui.commands.deploy.cluster_files import Choice, read_project_texts
from swarmtui.commands.deploy.plan import UpPlan, project_options
from swarmtui.commands.framework.command import Arguments, Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.selection.files import COMPOSE_FILE
from swarmtui.commands.selection.project import Selection, select
from swarmtui.commands.selection.scopes import Scope
from swarmtui.datadir.markers.kept_files import read_kept_files
from swarmtui.objects.manifest import Manifest
from swarmtui.project.naming import choose_project_name

OTHER_PROJECT = "was created with another file or project name"


def selects_other_project(context: Context, options: UpOptions, directory: Path) -> bool:
    """Whether the options or Compose's variables select a project other than this cluster's."""
    place, manifest, wanted = context.place, context.machine.manifest(directory), project_options(context, options)
    if not wanted.paths and (place.selector or wanted.name or not manifest.compose_project):
        return False
    own = _cluster_project_file(directory, manifest)
    is_named = bool(wanted.paths or place.environment.get(COMPOSE_FILE))
    named = select(context, Scope.FILES, wanted) if is_named else Selection(directory, (own,))
    try:
        has_other_name = bool(named.files) and _has_other_project_name(context, options, named, manifest)
    except ValueError:
        return True
    except CommandFailed:  # the file may be gone, and the cluster must still be deletable
        return is_named or bool(wanted.env_files)
    return is_named and (own not in named.files or has_other_name)


def refuse_other_project(context: Context, arguments: Arguments, directory: Path, advice: str) -> None:
    if selects_other_project(context, UpOptions.from_arguments(arguments), directory):
        name = context.machine.manifest(directory).name
        raise CommandFailed(f"the cluster {name} {OTHER_PROJECT}, so nothing was deleted; {advice}")


def refuse_other_project_files(context: Context, options: UpOptions, plan: UpPlan) -> None:
    if plan.selection is None or not plan.cluster_exists or plan.copied is not None:
        return
    if has_other_project_files(context, options, plan.selection):
        name = context.machine.manifest(plan.directory).name
        problem = f"{plan.paths[0].name} has another project name, but this directory's cluster is named {name}"
        raise CommandFailed(f"{problem}; a second project needs its own directory")


def has_other_project_files(context: Context, options: UpOptions, selection: Selection) -> bool:
    """Whether the selected files belong to another project. Such a project must not use this cluster's volumes."""
    manifest = context.machine.manifest(selection.directory)
    if not manifest.compose_project or read_kept_files(selection.directory, manifest).is_from_run:
        return False
    own = _cluster_project_file(selection.directory, manifest)
    if not own.is_file() or own.resolve() in map(Path.resolve, selection.files):
        return False
    return _has_other_project_name(context, options, selection, manifest)


def _cluster_project_file(directory: Path, manifest: Manifest) -> Path:
    return directory.parent / next(iter(read_kept_files(directory, manifest).names), "")


def _has_other_project_name(context: Context, options: UpOptions, selection: Selection, manifest: Manifest) -> bool:
    """Whether the files' project name differs from the cluster's.

    Raises ValueError if -p or COMPOSE_PROJECT_NAME sets the other name, and CommandFailed if a file cannot be read.
    """
    place, wanted = context.place, project_options(context, options)
    choice = Choice(env_files=wanted.env_files, piped=selection.piped)
    texts = read_project_texts(selection.files, choice, place.start, place.environment)
    variables = texts.surroundings.environment
    return bool(choose_project_name(texts.files, variables, wanted.name, selection.base.name, manifest).notes)
