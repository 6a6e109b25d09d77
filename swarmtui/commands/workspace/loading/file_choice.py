"""Records which project files a cluster uses, and refuses a command that would read others than it appears to.

A cluster keeps the files of its first `up`. A command without -f appears to read the default files, so it is refused if
those are others. Naming exactly the default files with -f switches the cluster to them, and so does `up` after `down`.
"""

import os
import shlex
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import attrs
from msgspec.structs import replace

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.place import Place
from swarmtui.commands.framework.typed_command import TypedCommand
from swarmtui.commands.workspace.loading.file_rules import UndoneFiles, files_to_keep, find_undone_files
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject, SelectedFiles
from swarmtui.commands.workspace.loading.project import describe_files, load_project, short_path
from swarmtui.commands.workspace.loading.temporary_rules import refuse_project_files
from swarmtui.commands.workspace.selection.files import PIPED_NAME
from swarmtui.commands.workspace.selection.identity import defaults_are_another_project, stated_name
from swarmtui.commands.workspace.selection.project import Selection, explicit_selector
from swarmtui.commands.workspace.selection.surroundings import Surroundings, outer_dot_envs
from swarmtui.commands.workspace.selection.variables import EnvFiles
from swarmtui.datadir.layout import CLUSTER_FILE_NAME
from swarmtui.datadir.markers.for_run import run_marker
from swarmtui.datadir.markers.given.file import read_given, read_kept_files, set_given
from swarmtui.datadir.markers.given.record import KeptFiles, LatestUp
from swarmtui.datadir.markers.kept_containers import keeps_containers
from swarmtui.project.file_text import is_yaml
lazy from swarmtui.commands.framework.machine_api import Machine

_NO_FILE = Path(os.devnull)


def load_with_chosen_files(place: Place, machine: Machine, options: UpOptions) -> LoadedProject:
    """Like `load_project`, but raise CommandFailed if that would read other files than it appears to."""
    project = load_project(place, machine, options)
    refuse_project_files(project.existing_cluster)
    if project.selection is not None and _returns_to_defaults(place, machine, project, project.selection):
        defaults = project.selection.defaults
        env_files = options.env_file or tuple(map(str, _env_files_to_name(place, machine, defaults[0])))
        project = load_project(
            place, machine, attrs.evolve(options, file=tuple(map(str, defaults)), env_file=env_files)
        )
    _refuse_other_kept_files(place, machine, project, options.typed)
    return project


def _returns_to_defaults(place: Place, machine: Machine, project: LoadedProject, selection: Selection) -> bool:
    """After `down`, an `up` without -f means the default files, as in Compose, unless those are another project's."""
    cluster = project.existing_cluster
    if cluster is None or selection.is_named or not selection.files or not selection.has_other_defaults:
        return False
    if machine.is_running(project.directory) or keeps_containers(project.directory):
        return False
    is_selected_by_name = explicit_selector(place) or (project.identity and project.identity.other_name)
    return not is_selected_by_name and not defaults_are_another_project(place, machine, selection, cluster)


def refuse_other_files_for_run(place: Place, machine: Machine, project: LoadedProject, options: UpOptions) -> None:
    """Also raise CommandFailed if `run` would undo the files or env files that the running cluster's `up` has named."""
    _refuse_other_kept_files(place, machine, project, options.typed)
    source = project.source
    directory = project.directory
    if not isinstance(source, SelectedFiles) or project.existing_cluster is None:
        return
    if not machine.is_running(directory) or run_marker(directory).exists():
        return
    last = read_given(directory).latest_up
    own = _describe_read_files(source, project.base)
    undone = find_undone_files(last, own, project.base, project.env_file, has_f_option=source.selection.is_named)
    if undone.files or undone.env_files:
        raise CommandFailed(_describe_undone_files(place, machine, project, undone, options.typed))


def _describe_undone_files(
    place: Place, machine: Machine, project: LoadedProject, undone: UndoneFiles, typed: TypedCommand
) -> str:
    start = place.working_directory
    last_words = [*option_words("-f", undone.files, start), *option_words("--env-file", undone.env_files, start)]
    own_words = option_words("-f", project.paths, start) if undone.files else []
    if undone.env_files:
        own_words += option_words("--env-file", [project.env_file if project.env_file.exists() else _NO_FILE], start)
    lines = [
        f"the latest up had {shlex.join(last_words)}, and this command would change its services without that",
        f"to use the same files: {typed.with_options(last_words)}",
        f"to use the others: {typed.with_options(own_words)}",
    ]
    if undone.files:
        lines += _compose_file_line(place, machine, undone.files, project.base)
    return "\n".join(lines)


def _refuse_other_kept_files(place: Place, machine: Machine, project: LoadedProject, typed: TypedCommand) -> None:
    names_other_project = project.identity is not None and project.identity.other_name is not None
    if project.selection is None or names_other_project or explicit_selector(place):
        return
    if problem := describe_other_default_files(place, machine, project.selection, typed):
        raise CommandFailed(problem)


def describe_other_default_files(place: Place, machine: Machine, selection: Selection, typed: TypedCommand) -> str:
    """Return the refusal if the selection has a cluster's own files and the default files are others, or else ""."""
    if selection.is_named or not selection.files or not selection.has_other_defaults:
        return ""
    start = place.working_directory
    own_words = option_words("-f", selection.files, start)
    if selection.piped:  # only the cluster has their text
        own_words = ["--cluster", os.path.relpath(selection.base, start)]
    default_words = option_words("-f", selection.defaults, start)
    default_words += option_words("--env-file", _env_files_to_name(place, machine, selection.defaults[0]), start)
    use_default = f"to use the default: {typed.with_options(default_words)}"
    cluster = machine.manifest(selection.directory)
    default_selection = replace(selection, files=selection.defaults)
    if defaults_are_another_project(place, machine, selection, cluster) and stated_name(
        place, machine, default_selection
    ):
        delete = f"swarmtui -p {cluster.name} down --volumes"
        use_default = f"the default has another project name, so to use it, first delete this cluster's data: {delete}"
    own_files = describe_files(selection.files, start)
    lines = [
        f"this cluster was started with {own_files}, but the default is {describe_files(selection.defaults, start)}",
        f"to use the cluster's: {typed.with_options(own_words)}",
        use_default,
    ]
    if not selection.piped and selection.defaults[0].name != CLUSTER_FILE_NAME:
        lines += _compose_file_line(place, machine, selection.files, selection.base)
    return "\n".join(lines)


def _compose_file_line(place: Place, machine: Machine, paths: Sequence[Path], base: Path) -> list[str]:
    if not all(is_yaml(path.name) for path in paths):
        return []
    start = place.working_directory
    named_env_files = EnvFiles(place.project.env_files, start, place.environment).paths(is_compose=True)
    if named_env_files:  # they replace `.env`, and their COMPOSE_FILE starts at the working directory
        directory = start
        env_file = named_env_files[-1]
        if not env_file.is_file():
            return []
    else:
        listed = Surroundings(place, machine, ()).listed_files(base)
        directory = listed.listed_in if listed is not None and listed.listed_in else base
        env_file = directory / ".env"
    names = shlex.quote(os.pathsep.join(os.path.relpath(path, directory) for path in paths))
    return [f"to make the cluster's the default, put this into {short_path(env_file, start)}: COMPOSE_FILE={names}"]


def option_words(flag: str, paths: Sequence[Path], start: Path) -> list[str]:
    return [word for path in paths for word in (flag, short_path(path, start))]


def _describe_read_files(source: SelectedFiles, base: Path) -> LatestUp:
    env_files = source.resolved.variables.paths(is_compose=is_yaml(source.paths[0].name))
    names = tuple(os.path.relpath(path, base) for path in source.paths)
    are_defaults = source.selection.files == source.selection.defaults
    env_file_names = tuple(os.path.relpath(path, base) for path in env_files)
    return LatestUp(names, env_file_names, are_defaults, selected_services=tuple(source.file.services))


def _env_files_to_name(place: Place, machine: Machine, first_file: Path) -> list[Path]:
    """Return the env files that a command with -f must name to get the same variables as this command.

    With -f, only the `.env` beside the first file is read. The list is empty if this command reads no other either.
    """
    outer = () if place.project.env_files else outer_dot_envs(place, machine, first_file)
    paths = [directory / ".env" for directory in (first_file.parent, *reversed(outer))]
    return list(filter(os.path.isfile, paths)) if outer else []


def remember_project_files(machine: Machine, options: UpOptions, project: LoadedProject, *, is_new: bool) -> None:
    """Save the project's file list for later commands, unless the old list still applies. The cluster must exist."""
    if not isinstance(project.source, SelectedFiles):
        if not options.for_run:
            with suppress(OSError):  # the files of an earlier `up` are gone, so its selection no longer counts
                set_given(project.directory, latest_up=LatestUp())
        return
    selection = project.source.selection
    kept_files = read_kept_files(project.directory, machine.manifest(project.directory))
    read_files = _describe_read_files(project.source, project.base)
    names = read_files.names
    if not options.for_run:
        with suppress(OSError):  # `up` reports a directory that is not writable
            set_given(project.directory, latest_up=read_files)
    is_from_run = is_new and options.for_run
    # If `run` creates the cluster under a stated name, later commands must state that name too (see `identity`).
    is_named_by_run = (
        is_from_run
        and project.source.states_name
        and (project.former_cluster is None or project.former_cluster.is_named_by_run)
    )
    texts = {path.name: text for path, text in selection.piped.items()}
    standard_input = texts.pop(PIPED_NAME, "")
    read = KeptFiles(
        names, piped_text=standard_input, is_from_run=is_from_run, is_named_by_run=is_named_by_run, pipe_texts=texts
    )
    names_defaults = selection.is_named and selection.files == selection.defaults
    to_keep = files_to_keep(kept_files, read, is_new=is_new, for_run=options.for_run, names_defaults=names_defaults)
    if to_keep != kept_files:
        with suppress(OSError):  # `up` reports a directory that is not writable
            set_given(project.directory, kept_files=to_keep)


def describe_dropped_files(place: Place, machine: Machine, project: LoadedProject) -> str:
    """Name the files of the last `up` that this one does not read, or return "". Call it before they are replaced."""
    if not isinstance(project.source, SelectedFiles):
        return ""
    names = _describe_read_files(project.source, project.base).names
    kept_files = read_kept_files(project.directory, machine.manifest(project.directory))
    last_names = read_given(project.directory).latest_up.names or kept_files.names
    dropped_paths = [project.base / name for name in last_names if name not in names]
    if dropped_paths and not kept_files.is_from_run:
        dropped = describe_files(dropped_paths, place.working_directory)
        return f"not reading {dropped}, which the last up read; to keep a file, name it with -f"
    return ""
