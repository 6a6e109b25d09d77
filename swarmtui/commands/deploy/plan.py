"""Reads and validates the project that `up` is to start, before anything is created.

`commands.selection` finds the project. Without one, --managers and --workers create a bare cluster in the current
directory, and --restore creates one there with the backup's nodes and settings.
"""

from __future__ import annotations

import os
import re
import shlex
import unicodedata
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import attrs

from swarmtui.client.discovery import DEFAULT_NAME, check_trusted
from swarmtui.commands.deploy.cluster_files import Choice, read_project_files, to_command_error
from swarmtui.commands.framework.command import Context, ProjectOptions
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.machine.machine import CLUSTER_DIRECTORY
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.selection.files import NO_PROJECT, PIPED_NAME, project_file_in
from swarmtui.commands.selection.project import Selection, select
from swarmtui.commands.selection.scopes import Scope
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import NAME_LENGTH_MAX, ServiceSpec
from swarmtui.project.cluster_file import ClusterFile, InvalidClusterFile, nodes_only_file, parse_cluster_file

if TYPE_CHECKING:
    from swarmtui.host.provision.restore import Backup


@attrs.frozen
class UpPlan:
    """The cluster and project that `up` acts on. `file` is None for a cluster that is resumed without one."""

    base: Path  # the directory that holds `.swarmtui/`
    file: ClusterFile | None
    paths: tuple[Path, ...] = ()  # the project's files; empty for the packaged default or a bare cluster
    introduction: str = ""
    backup: Backup | None = None  # the initial state of a new cluster
    copied: ClusterFile | None = None  # the new cluster's settings, if the directory was copied
    is_packaged: bool = False
    selection: Selection | None = None  # how the files were found

    @property
    def first_path(self) -> Path | None:
        return self.paths[0] if self.paths else None

    @property
    def file_to_apply(self) -> ClusterFile | None:
        """The file whose services `up` applies, or None when restoring a backup without a project."""
        return None if self.backup is not None and not self.paths else self.file

    @property
    def services(self) -> Mapping[str, ServiceSpec]:
        return self.file_to_apply.services if self.file_to_apply is not None else {}

    @property
    def is_restore(self) -> bool:
        return self.backup is not None and self.copied is None

    @property
    def directory(self) -> Path:
        return self.base / CLUSTER_DIRECTORY

    @property
    def env_file(self) -> Path:
        """The `.env` file whose variables each task gets when it starts."""
        return (self.first_path.parent if self.first_path is not None else self.base) / ".env"

    @property
    def cluster_exists(self) -> bool:
        return _is_non_empty_directory(self.directory)


def _is_non_empty_directory(directory: Path) -> bool:
    try:
        return any(directory.iterdir())
    except (FileNotFoundError, NotADirectoryError):
        return False
    except OSError:
        return True  # the error is reported when the directory is read


def plan_up(context: Context, options: UpOptions) -> UpPlan:
    """Find, read and validate the project that the options select. Nothing is written."""
    if options.restore is not None:
        return _plan_restore(context, options, options.restore)
    plan = _plan_selected_project(context, options)
    if options.names and not plan.paths:
        raise CommandFailed(f"no such service: {options.names[0]}; {NO_PROJECT}")
    _require_utf8_path(plan.base)
    return _plan_cluster_from_copy(context, plan)


def read_project(context: Context, options: UpOptions) -> tuple[ClusterFile, Path]:
    """Return the selected project and its directory. Raises CommandFailed if there is no project file."""
    plan = plan_up(context, options)
    if plan.file is None or plan.first_path is None:
        raise CommandFailed(f"{NO_PROJECT}; specify one with -f")
    return plan.file, plan.first_path.parent


def project_options(context: Context, options: UpOptions) -> ProjectOptions:
    """Return the project options. Options after the command name override options before it."""
    before = context.place.project
    files, name = options.file or before.files, options.project_name or before.name
    return ProjectOptions(files, name, before.directory, options.env_file or before.env_files)


def _require_utf8_path(base: Path) -> None:
    """Raise CommandFailed if the path is not valid UTF-8, because it appears in files, messages and environments."""
    readable = os.fsencode(base).decode(errors="replace")
    if readable != str(base):
        raise CommandFailed(f"the directory name {readable} is not valid UTF-8; rename it or use another directory")


def _plan_cluster_from_copy(context: Context, plan: UpPlan) -> UpPlan:
    """If the directory is a copy of another cluster's, plan a separate cluster with the copied nodes and state."""
    if not plan.cluster_exists:
        return plan
    original = context.machine.find_copy_source(plan.directory)
    if original is None:
        return plan
    backup = context.machine.read_backup(plan.directory)
    file = context.machine.cluster_file_from_backup(backup)
    name = file.name
    if plan.file is not None:
        name = plan.file.name
        file = attrs.evolve(file, compose_project=plan.file.compose_project)
    elif name == cluster_name_for(original.parent):
        name = cluster_name_for(plan.base)
    introduction = f"{plan.base} holds a copy of the cluster in {original.parent}; it becomes a separate cluster"
    return attrs.evolve(plan, introduction=introduction, backup=backup, copied=attrs.evolve(file, name=name))


def _plan_restore(context: Context, options: UpOptions, backup_path: str) -> UpPlan:
    """Plan a new cluster from a backup. Raises CommandFailed if the directory already has a cluster."""
    start = context.place.start
    if context.place.selector is not None:
        raise WrongUsage("--cluster selects an existing cluster and cannot be combined with --restore")
    has_files = bool(select(context, Scope.FILES, project_options(context, options)).files)
    backup = context.machine.read_backup((start / backup_path).expanduser())
    if has_files or _has_node_counts(options):
        plan = _plan_selected_project(context, options)
    else:
        file = context.machine.cluster_file_from_backup(backup)
        plan = UpPlan(start, file, (), f"{NO_PROJECT}: using the backup's nodes and settings")
    if plan.cluster_exists:
        advice = "restore the backup in another directory, or delete this cluster's data with: swarmtui down --volumes"
        raise CommandFailed(f"a cluster already exists in {plan.base}; {advice}")
    return attrs.evolve(plan, backup=backup)


def _has_node_counts(options: UpOptions) -> bool:
    return options.managers is not None or options.workers is not None


def _plan_selected_project(context: Context, options: UpOptions) -> UpPlan:
    wanted = project_options(context, options)
    is_new = _has_node_counts(options) and context.place.selector is None
    selection = select(context, Scope.FILES if is_new else Scope.PROJECT, wanted)
    base = selection.base
    if is_new:
        check_trusted(selection.directory)
    if selection.files:
        return _plan_from_files(context, options, selection)
    if selection.is_packaged:
        return _plan_default_cluster(context, base)
    if is_new:
        try:
            name = wanted.name or _default_name(context, base)
            return UpPlan(base, nodes_only_file(name, options.managers, options.workers))
        except InvalidClusterFile as error:
            raise to_command_error(error, "") from None
    if unused := project_file_in(base):
        named = shlex.quote(os.path.relpath(unused, context.place.start))
        without = f"using the cluster in {base}, which was created without a file"
        return UpPlan(base, None, (), f"{without}; to use {unused}: swarmtui up -f {named}")
    return UpPlan(base, None)


def _plan_from_files(context: Context, options: UpOptions, selection: Selection) -> UpPlan:
    place, base, wanted = context.place, selection.base, project_options(context, options)
    choice = Choice(
        env_files=wanted.env_files,
        profiles=options.profile,
        services=options.names,
        alone=options.no_deps,
        project_name=wanted.name,
        awaited=options.exit_code_from,
        piped=selection.piped,
    )
    name, existing = _default_name(context, base), _existing_manifest(context, base)
    file = read_project_files(
        selection.files, choice, place.start, place.environment, name, options.managers, options.workers, existing
    )
    is_resumed = place.selector is not None and not selection.is_named
    introduction = "" if is_resumed else f"using {describe_files(selection.files, place.start)}"
    return UpPlan(base, file, selection.files, introduction, selection=selection)


def describe_files(paths: Sequence[Path], start: Path) -> str:
    """Describe the files for a message, such as "compose.yaml with compose.override.yaml"."""
    return " with ".join(
        "the file from standard input" if path.name == PIPED_NAME else short_path(path, start) for path in paths
    )


def short_path(path: Path, start: Path) -> str:
    return path.name if path.parent == start.resolve() else str(path)


def _plan_default_cluster(context: Context, base: Path) -> UpPlan:
    try:
        text = context.machine.default_project_text()
        file = parse_cluster_file(text, environment=context.place.environment, name=DEFAULT_NAME)
    except InvalidClusterFile as error:
        raise to_command_error(error, "packaged ") from None
    introduction = f"{NO_PROJECT}: using the built-in default cluster {file.name!r}, with data in {base}"
    return UpPlan(base, file, (), introduction, is_packaged=True)


def _default_name(context: Context, base: Path) -> str:
    existing = _existing_manifest(context, base)
    return existing.name if existing is not None else cluster_name_for(base)


def _existing_manifest(context: Context, base: Path) -> Manifest | None:
    """Return the manifest of the cluster in `base`, or None if there is none or it is a copy of another cluster."""
    directory = base / CLUSTER_DIRECTORY
    if _is_non_empty_directory(directory) and context.machine.find_copy_source(directory) is None:
        return context.machine.manifest(directory)
    return None


def cluster_name_for(base: Path) -> str:
    """Derive a cluster name from the directory name: strip accents and replace non-DNS characters with `-`."""
    letters = "".join(
        one for one in unicodedata.normalize("NFKD", base.resolve().name) if not unicodedata.combining(one)
    )
    return re.sub("[^A-Za-z0-9]+", "-", letters).strip("-")[:NAME_LENGTH_MAX].strip("-") or "swarm"
