"""Records which project files a cluster uses, and offers to switch back to the directory's default files.

A cluster keeps the files of its first `up`. These may differ from the default files, in which case an `up` without -f
warns, or asks if it starts the cluster. Naming exactly the default files with -f switches the cluster to them.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import attrs
from msgspec.structs import replace

from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.commands.loading.loaded_project import LoadedProject, SelectedFiles
from swarmtui.commands.loading.project import describe_files, load_project, short_path
from swarmtui.commands.loading.temporary_rules import refuse_project_files
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.selection.files import PIPED_NAME
from swarmtui.commands.selection.identity import defaults_are_another_project, stated_name
from swarmtui.commands.selection.surroundings import outer_dot_envs
from swarmtui.datadir.markers.kept_files import KeptFiles, read_kept_files, write_kept_files
from swarmtui.datadir.markers.last_files import read_last_files, write_last_files


def load_with_chosen_files(context: Context, options: UpOptions) -> LoadedProject:
    """Like `load_project`, but offer to switch to the directory's default files if the cluster uses different ones."""
    project = load_project(context, options)
    refuse_project_files(project.existing_cluster)
    selection = project.selection
    start = context.place.working_directory
    if selection is None or selection.is_named or not selection.has_other_defaults:
        return project
    names_other_project = project.identity is not None and project.identity.other_name is not None
    if options.for_run or project.is_copy or names_other_project:
        return project
    kept_files = describe_files(selection.files, start)
    default_files = describe_files(selection.defaults, start)
    difference = f"this cluster keeps the files of an earlier up, {kept_files}, instead of the default, {default_files}"
    cluster = context.machine.manifest(project.directory)
    default_selection = replace(selection, files=selection.defaults)
    if defaults_are_another_project(context, selection, cluster) and stated_name(context, default_selection):
        delete = f"swarmtui -p {cluster.name} down --volumes"
        advice = f"that has another project name; to switch, first delete this cluster's data: {delete}"
        context.out.show(Note(f"{difference}; {advice}"))
    elif context.confirm is None or context.machine.is_running(project.directory):
        flags = _switch_flags(context, selection.defaults)
        context.out.show(Note(f"{difference}; to return to the default: swarmtui up {flags}"))
    elif context.confirm(f"T{difference[1:]}.\nUse the default from now on?"):  # the same sentence, capitalized
        env_files = options.env_file or tuple(map(str, _env_files_to_name(context, selection.defaults[0])))
        default_options = attrs.evolve(options, file=tuple(map(str, selection.defaults)), env_file=env_files)
        return load_project(attrs.evolve(context, place=attrs.evolve(context.place, selector=None)), default_options)
    return project


def refuse_unused_compose_file(context: Context, project: LoadedProject) -> None:
    """Raise CommandFailed if `.env` names other files than the cluster keeps, which may mount other volumes."""
    selection = project.selection
    start = context.place.working_directory
    if selection is not None and selection.are_defaults_listed and selection.has_other_defaults:
        kept_files = describe_files(selection.files, start)
        listed_files = describe_files(selection.defaults, start)
        flags = _switch_flags(context, selection.defaults)
        raise CommandFailed(
            f"COMPOSE_FILE in .env names {listed_files}, "
            f"but this cluster keeps the files of an earlier up, {kept_files}; "
            f"name the files with -f, or switch with: swarmtui up {flags}"
        )


def _switch_flags(context: Context, paths: Sequence[Path]) -> str:
    """Return the options of the `up` that switches the cluster to these files."""
    start = context.place.working_directory
    words = []
    for path in paths:
        words += ["-f", short_path(path, start)]
    for path in _env_files_to_name(context, paths[0]):
        words += ["--env-file", short_path(path, start)]
    return shlex.join(words)


def _env_files_to_name(context: Context, first_file: Path) -> list[Path]:
    """Return the env files that a command with -f must name to get the same variables as this command.

    With -f, only the `.env` beside the first file is read. The list is empty if this command reads no other either.
    """
    outer = () if context.place.project.env_files else outer_dot_envs(context, first_file)
    paths = [directory / ".env" for directory in (first_file.parent, *reversed(outer))]
    return list(filter(os.path.isfile, paths)) if outer else []


def remember_project_files(context: Context, options: UpOptions, project: LoadedProject, *, is_new: bool) -> None:
    """Save the project's file list for later commands, unless the old list still applies. The cluster must exist."""
    if not isinstance(project.source, SelectedFiles):
        return
    selection = project.source.selection
    kept_files = read_kept_files(project.directory, context.machine.manifest(project.directory))
    names = tuple(os.path.relpath(path, project.base) for path in selection.files)
    if not options.for_run:
        _note_dropped_files(context, project, names, kept_files)
    is_from_run = is_new and options.for_run
    # If `run` creates the cluster under a stated name, later commands must state that name too (see `identity`).
    is_named_by_run = (
        is_from_run
        and project.source.states_name
        and (project.former_cluster is None or project.former_cluster.is_named_by_run)
    )
    texts = {path.name: text for path, text in selection.piped.items()}
    standard_input = texts.pop(PIPED_NAME, "")
    files = KeptFiles(names, standard_input, is_from_run, is_named_by_run, texts)
    are_defaults = selection.is_named and selection.files == selection.defaults
    # Only `up` replaces an existing list: if `run` wrote it, if -f names the default files, or if the names are the
    # same, in which case the text of a piped file may be new.
    replaces_kept_files = not options.for_run and (kept_files.is_from_run or are_defaults or names == kept_files.names)
    if files != kept_files and (is_new or replaces_kept_files):
        with suppress(OSError):  # `up` reports a directory that is not writable
            write_kept_files(project.directory, files)


def _note_dropped_files(
    context: Context, project: LoadedProject, names: tuple[str, ...], kept_files: KeptFiles
) -> None:
    """Name the files of the last `up` that this one does not read, and record `names` for the next."""
    last_names = read_last_files(project.directory) or kept_files.names
    if names == last_names:
        return
    dropped_paths = [project.base / name for name in last_names if name not in names]
    if dropped_paths and not kept_files.is_from_run:
        dropped = describe_files(dropped_paths, context.place.working_directory)
        context.out.show(Note(f"not reading {dropped}, which the last up read; to keep a file, name it with -f"))
    with suppress(OSError):  # `up` reports a directory that is not writable
        write_last_files(project.directory, names)
