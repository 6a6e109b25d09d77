"""Ensures that a command changes only the cluster of the project that it names.

In Compose, another name or file in the same directory is another project, with volumes of its own. Here a directory
holds one cluster, so such a command would reach this cluster's data. It is refused instead.

A command "states" a name with -p, COMPOSE_PROJECT_NAME or a file's `name`. There are three special cases:

- A command that states no name means the directory's cluster. But if `run` created that cluster under a stated name and
  no `up` has followed, the command means a project that is named after the directory, and is refused.
- If the user has changed a literal `name` in the cluster's own files, only a command that deletes data is refused.
- --cluster selects a cluster whatever the files and variables say.
"""

import enum
import os
import shlex
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import attrs
from msgspec.structs import replace

from swarmtui.client.discovery import cluster_option
from swarmtui.commands.framework.command import Arguments, Command
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.place import Place
from swarmtui.commands.framework.refusal import CommandRefusal, RefusalReason
from swarmtui.commands.workspace.selection.files import COMPOSE_FILE
from swarmtui.commands.workspace.selection.links import entered_project
from swarmtui.commands.workspace.selection.project import (
    FileOrigin,
    Selection,
    explicit_selector,
    select,
    select_files_of,
)
from swarmtui.commands.workspace.selection.resolved import resolve_project
from swarmtui.commands.workspace.selection.scopes import Scope, command_scope
from swarmtui.commands.workspace.selection.surroundings import Surroundings
from swarmtui.datadir.cluster_records import read_remainder
from swarmtui.datadir.layout import DIRECTORY_NAME
from swarmtui.datadir.markers.given.file import read_kept_files
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.templates import VOLUMES_DIRECTORY
from swarmtui.parsing.text_files import decode_text
from swarmtui.parsing.user_files import read_user_file
from swarmtui.project.file_text import FileText, is_yaml
from swarmtui.project.stated_name import NAME_VARIABLE, NameInFile, NameSource, StatedName, read_stated_name
lazy from swarmtui.commands.framework.machine_api import Machine

OTHER_FILES = "was created with another file"
_POWER_COMMANDS = ("stop", "kill", "pause")
_STOPPING = (
    *_POWER_COMMANDS,
    *("service rm", "stack rm", "secret rm", "config rm", "node rm", "swarm leave"),
    *("docker", "stack deploy"),  # with the arguments that give them the scope OWN_CLUSTER
)


class Intent(enum.IntEnum):
    """What a command does to a cluster. Whatever refuses one of these also refuses the later ones."""

    CHANGE = enum.auto()  # starts, runs or changes something, or stops what it names
    STOP = enum.auto()  # stops everything, or removes what it names
    DELETE = enum.auto()  # deletes what belongs to the project


@attrs.frozen(kw_only=True)
class ProjectIdentity:
    """How the project that a command names differs from the cluster that it reaches."""

    cluster: str  # the cluster's name
    base: Path  # the cluster's project directory
    other_name: StatedName | None = None  # the command states this name, which is not the cluster's
    new_name: StatedName | None = None  # the cluster's own files now have this literal name
    included_file: Path | None = None  # the working directory has this file, which the cluster's project includes
    has_other_files: bool = False  # the command means other files than those that the cluster keeps
    names_second_file: bool = False  # those other files are named, and share the cluster's directory
    is_left_by_run: bool = False  # a `run` named the cluster, and `down --volumes` has left only the kept volumes

    @property
    def notes(self) -> tuple[str, ...]:
        if self.new_name is None:
            return ()
        return (f"{self.new_name.source} is {self.new_name.name}, but the cluster keeps its name, {self.cluster}",)


def identity_refusal(identity: ProjectIdentity, intent: Intent) -> CommandRefusal | None:
    if identity.other_name:
        return _name_refusal(identity, identity.other_name, intent)
    if intent >= Intent.STOP and identity.included_file:
        problem = f"{identity.included_file} is only a part of the project in {identity.base}"
        return CommandRefusal(
            RefusalReason.INCLUDED, f"{problem}; to act on that whole project, add {cluster_option(identity.base)}"
        )
    if intent >= Intent.DELETE and identity.new_name:
        return _name_refusal(identity, identity.new_name, intent)
    if intent >= Intent.DELETE and identity.has_other_files and not identity.names_second_file:
        return CommandRefusal(
            RefusalReason.OTHER_FILES, f"the cluster {identity.cluster} {OTHER_FILES}; {_not_deleted(identity)}"
        )
    return None


def _name_refusal(identity: ProjectIdentity, stated: StatedName, intent: Intent) -> CommandRefusal:
    name = identity.cluster
    problem = f"{stated.source} is {stated.name}, but this directory's cluster is named {name}"
    advice = f"to use that cluster and its data: swarmtui -p {shlex.quote(name)} COMMAND"
    if stated.source is NameSource.DIRECTORY:
        problem += " after the `run` that created it"
        delete = ["swarmtui", "-p", name, "down", "--volumes"]
        if identity.is_left_by_run:
            delete = ["rm", "-r", str(identity.base / DIRECTORY_NAME / VOLUMES_DIRECTORY)]
        advice += f"; to delete them: {shlex.join(delete)}"
    elif intent is Intent.DELETE:
        advice = _not_deleted(identity)
    return CommandRefusal(RefusalReason.OTHER_NAME, f"{problem}; {advice}; a second project needs its own directory")


def _not_deleted(identity: ProjectIdentity) -> str:
    """Say that nothing was deleted, and what -p would delete.

    This does not recommend -p, because the user may have meant to delete only the data of a test.
    """
    return f"nothing was deleted; with -p {identity.cluster}, this would delete the data of {identity.cluster} itself"


def command_intent(command: Command, arguments: Arguments) -> Intent:
    """Return the intent of a command that does more than read. `up`, `run` and `down` have theirs in their plans."""
    if command.words == "rm":
        return Intent.DELETE
    if command.words in _POWER_COMMANDS and arguments.get_texts("targets"):
        return Intent.CHANGE
    may_stop = command.words in _STOPPING and command_scope(command, arguments) is Scope.OWN_CLUSTER
    return Intent.STOP if may_stop else Intent.CHANGE


def refuse_other_project(place: Place, machine: Machine, directory: Path, intent: Intent) -> Sequence[str]:
    """Raise CommandFailed if the command names another project than the one of this `.swarmtui/`, or return notes."""
    identity = read_identity(place, machine, directory, machine.manifest(directory))
    if refusal := identity_refusal(identity, intent):
        raise refusal.error
    return identity.notes


def read_identity(
    place: Place, machine: Machine, directory: Path, cluster: Manifest, selection: Selection | None = None
) -> ProjectIdentity:
    """Compare the command with the cluster that it selected. `selection` has its files, if they were selected too."""
    base = directory.parent
    if _names_only_the_cluster(place, machine, directory, cluster, selection):
        return ProjectIdentity(cluster=cluster.name, base=base)
    selection = files_in_compose(place, machine, selection or select_files_of(place, machine, directory), cluster)
    kept_files = read_kept_files(directory, cluster)
    is_left_by_run = _is_left_by_run(directory, cluster)
    is_named_by_run = kept_files.is_named_by_run or is_left_by_run

    name = _differing_name(place, machine, selection, cluster, base, is_named_by_run=is_named_by_run)
    is_renamed = name is not None and not is_named_by_run and _is_in_own_file(name, selection, base, kept_files.names)
    has_own_file = _has_own_file(selection, base, kept_files.names)
    return ProjectIdentity(
        cluster=cluster.name,
        base=base,
        other_name=None if is_renamed else name,
        new_name=name if is_renamed else None,
        included_file=_included_file(place, machine, directory),
        has_other_files=_means_other_files(place, machine, selection, cluster, has_own_file=has_own_file),
        names_second_file=selection.origin is FileOrigin.NAMED and selection.base == base and not has_own_file,
        is_left_by_run=is_left_by_run,
    )


def _names_only_the_cluster(
    place: Place, machine: Machine, directory: Path, cluster: Manifest, selection: Selection | None
) -> bool:
    """Whether the command names this cluster and no files, so that there is nothing to compare."""
    options = place.project
    if place.selector and directory.name != DIRECTORY_NAME:
        return True  # a task's credentials, which have no project
    if options.paths or (selection is not None and selection.is_named):
        return False
    is_named_with_p = bool(options.name) and options.name in (cluster.name, cluster.compose_project)
    return is_named_with_p or _is_selected_directly(place, machine, directory.parent)


def _is_selected_directly(place: Place, machine: Machine, base: Path) -> bool:
    """Whether this is the cluster of --cluster, or the built-in default. Files and variables cannot contradict that."""
    return bool(explicit_selector(place)) or base == machine.default_base()


def _is_left_by_run(directory: Path, cluster: Manifest) -> bool:
    remainder = read_remainder(directory)
    return remainder is not None and remainder.manifest.id == cluster.id and remainder.is_named_by_run


def _differing_name(
    place: Place, machine: Machine, selection: Selection, cluster: Manifest, base: Path, *, is_named_by_run: bool
) -> StatedName | None:
    """Return the name of the project that the command means, unless that is the cluster's."""
    if _is_selected_directly(place, machine, base):
        return None
    name = stated_name(place, machine, selection, cluster)
    if name is None and is_named_by_run:
        name = StatedName(entered_project(place, base).name, NameSource.DIRECTORY)
    if name is None or name.is_name_of(cluster, base.name):
        return None
    return name


def _is_in_own_file(stated: StatedName, selection: Selection, base: Path, kept_names: Sequence[str]) -> bool:
    """Whether the command reads all the files that the cluster keeps, and one of these states the name literally."""
    source = stated.source
    if not isinstance(source, NameInFile) or not source.is_literal:
        return False
    kept_paths = tuple(Path(os.path.normpath(base / name)) for name in kept_names)
    is_kept = source.file in kept_names and base / source.file not in selection.piped
    return is_kept and selection.files[: len(kept_paths)] == kept_paths


def _has_own_file(selection: Selection, base: Path, kept_names: Sequence[str]) -> bool:
    """Whether the command reads the cluster's own file, which is the first of those that it keeps."""
    if not kept_names or selection.base != base:
        return False
    own_path = os.path.realpath(base / kept_names[0])
    return any(os.path.realpath(path) == own_path for path in selection.files)


def _included_file(place: Place, machine: Machine, directory: Path) -> Path | None:
    """Return the project file between the working directory and the cluster, unless the command names its files."""
    options = place.project
    if options.paths:
        return None
    return Surroundings(place, machine, options.env_files).file_below(directory)


def _means_other_files(
    place: Place, machine: Machine, selection: Selection, cluster: Manifest, *, has_own_file: bool
) -> bool:
    match selection.origin:
        case FileOrigin.NAMED_LINK:
            return True
        case FileOrigin.NAMED:
            return not has_own_file
        case _:
            return defaults_are_another_project(place, machine, selection, cluster)


def defaults_are_another_project(place: Place, machine: Machine, selection: Selection, cluster: Manifest) -> bool:
    """Whether the cluster keeps other files than the default ones, which Compose would read under another name."""
    if not selection.has_other_defaults:
        return False
    stated = stated_name(place, machine, replace(selection, files=selection.defaults), cluster)
    if stated is None and stated_name(place, machine, selection, cluster) is not None:
        stated = StatedName(selection.base.name, NameSource.DIRECTORY)
    return stated is not None and not stated.is_name_of(cluster, selection.base.name)


def files_in_compose(place: Place, machine: Machine, selection: Selection, cluster: Manifest) -> Selection:
    """Return the selection with the files that Compose would read in place of those that the cluster keeps.

    These are the files that COMPOSE_FILE names, or the kept files with an override file that was added since.
    """
    if selection.is_named:
        return selection
    if is_yaml(cluster.cluster_file) and place.environment.get(COMPOSE_FILE):
        with suppress(CommandFailed):  # a stale variable must not make the cluster unusable
            return replace(select(place, machine, Scope.FILES), origin=FileOrigin.NAMED)
    has_new_override = selection.files and selection.defaults[: len(selection.files)] == selection.files
    return replace(selection, files=selection.defaults) if has_new_override else selection


def stated_name(
    place: Place, machine: Machine, selection: Selection, cluster: Manifest | None = None
) -> StatedName | None:
    """Return the name that the command states. A file that cannot be read states none."""
    options = place.project
    shell = place.environment
    files = []
    for path in selection.files:
        with suppress(OSError):
            text = selection.piped.get(path) or decode_text(read_user_file(path))
            files.append(FileText(os.path.relpath(path, selection.base), text))
    variables = {}
    if selection.files:
        with suppress(CommandFailed):  # a missing env file must not keep the cluster from stopping
            variables = resolve_project(place, machine, selection).variables.project_variables(selection.files[0])
    if cluster is not None and is_yaml(cluster.cluster_file) and not cluster.compose_project:
        variables.pop(NAME_VARIABLE, None)  # swarmtui 0.5.0 created the cluster, and ignored this line of `.env`
    stated = read_stated_name(files, {**variables, **shell}, options.name)
    return stated if stated is not None and stated.name else None
