"""Decides which cluster and files `up` uses, and validates them before anything is created.

--cluster NAME|DIR     one that exists
-f FILE                the cluster of this file; of several, which are laid over one another, of the first
--managers, --workers  the nearest project with other counts, else a bare cluster in this directory
nothing                the nearest cluster upward with the files it was made from, or the nearest project; else the packaged default
--restore FILE         a new cluster with the state of a backup; without a cluster file, in this directory, as it was
"""

from __future__ import annotations

import os
import re
import shlex
import unicodedata
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

import attrs

from swarmtui.client.discovery import DEFAULT_NAME, CopiedCluster, is_own_cluster
from swarmtui.commands.deploy.cluster_files import (
    Choice,
    file_in,
    named_files,
    nearest_file,
    read_project_files,
    refusal,
    trusted_file,
    with_override,
)
from swarmtui.commands.deploy.compose_files import compose_files
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.machine.machine import CLUSTER_DIRECTORY, CLUSTER_FILE
from swarmtui.commands.options.up import UpOptions
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import NAME_LENGTH_MAX, ServiceSpec
from swarmtui.project.cluster_file import ClusterFile, InvalidClusterFile, bare_cluster_file, parse_cluster_file

if TYPE_CHECKING:
    from swarmtui.host.provision.restore import Backup


NO_PROJECT = f"no {CLUSTER_FILE}, Compose file or Procfile in this directory or its parents"


@attrs.frozen
class UpPlan:
    """Which cluster is meant. `file` is None for a cluster that is resumed without one."""

    base: Path  # the directory that holds `.swarmtui/`
    file: ClusterFile | None
    paths: tuple[Path, ...] = ()  # where it was read from; none: the packaged default, a bare cluster, or no file
    introduction: str = ""
    backup: Backup | None = None  # what a new cluster begins with
    copied: ClusterFile | None = None  # the directory is a copy of another cluster's: what is made of it
    is_packaged: bool = False

    @property
    def path(self) -> Path | None:
        return self.paths[0] if self.paths else None

    @property
    def file_to_apply(self) -> ClusterFile | None:
        """Whose services the running cluster is to have; those of a backup are in its state."""
        return None if self.backup is not None and not self.paths else self.file

    @property
    def services(self) -> Mapping[str, ServiceSpec]:
        """The services to apply."""
        return self.file_to_apply.services if self.file_to_apply is not None else {}

    @property
    def is_restore(self) -> bool:
        return self.backup is not None and self.copied is None

    @property
    def directory(self) -> Path:
        return self.base / CLUSTER_DIRECTORY

    @property
    def env_file(self) -> Path:
        """What tasks are given besides the shell's variables, each time that one is started."""
        return (self.path.parent if self.path is not None else self.base) / ".env"

    @property
    def is_there(self) -> bool:
        return _is_there(self.directory)


def _is_there(directory: Path) -> bool:
    """There is a `.swarmtui/` that nothing may be created over; an empty one is nobody's."""
    try:
        return any(directory.iterdir())
    except (FileNotFoundError, NotADirectoryError):
        return False
    except OSError:
        return True  # who reads it will say what is wrong


def plan_up(context: Context, options: UpOptions) -> UpPlan:
    """Find, read and validate the project that the options select. Nothing is written."""
    if options.restore is not None:
        return _restored(context, options, options.restore)
    plan = _plan(context, options)
    if options.names and not plan.paths:
        raise CommandFailed(f"no such service: {options.names[0]}; {NO_PROJECT}")
    _refuse_foreign_name(plan.base)
    return _apart_from_original(context, plan)


def read_project(context: Context, options: UpOptions) -> tuple[ClusterFile, Path]:
    """The selected project and its directory, for the commands that cannot do without a file."""
    plan = plan_up(context, options)
    if plan.file is None or plan.path is None:
        raise CommandFailed(f"{NO_PROJECT}; specify one with -f")
    return plan.file, plan.path.parent


def _selects_own_cluster(context: Context, options: UpOptions) -> bool:
    """Whether the selected cluster is the one beside the first file of -f."""
    paths = named_files(options.file, context.place.start)
    return bool(paths) and context.place.selector == str(paths[0].parent / CLUSTER_DIRECTORY)


def _refuse_foreign_name(base: Path) -> None:
    """Files, messages and environments name the directory, and all of them are UTF-8."""
    readable = os.fsencode(base).decode(errors="replace")
    if readable != str(base):
        raise CommandFailed(f"the directory name {readable} is not valid UTF-8; rename it or use another directory")


def _apart_from_original(context: Context, plan: UpPlan) -> UpPlan:
    """A copy of another cluster's directory becomes a cluster of its own, with the nodes and the state that were copied."""
    if not plan.is_there:
        return plan
    original = context.machine.original_of(plan.directory)
    if original is None:
        return plan
    backup = context.machine.read_backup(plan.directory)
    file = context.machine.file_of_backup(backup)
    name = file.name
    if plan.file is not None:
        name = plan.file.name
        file = attrs.evolve(file, compose_project=plan.file.compose_project)
    elif name == name_of(original.parent):
        name = name_of(plan.base)
    introduction = f"{plan.base} holds a copy of the cluster in {original.parent}; it becomes a separate cluster"
    return attrs.evolve(plan, introduction=introduction, backup=backup, copied=attrs.evolve(file, name=name))


def _restored(context: Context, options: UpOptions, backup_path: str) -> UpPlan:
    """A new cluster in a directory that has none."""
    start = context.place.start
    if context.place.selector is not None:
        raise WrongUsage("--cluster selects an existing cluster and cannot be combined with --restore")
    names_nodes = bool(options.file) or options.managers is not None or options.workers is not None
    path = None if names_nodes else nearest_file(start)
    backup = context.machine.read_backup((start / backup_path).expanduser())
    if names_nodes or path is not None:
        plan = _plan(context, options)
    else:
        file = context.machine.file_of_backup(backup)
        plan = UpPlan(start, file, (), f"{NO_PROJECT}: using the backup's nodes and settings")
    if plan.is_there:
        raise CommandFailed(
            f"a cluster already exists in {plan.base}; restore the backup in another directory, or delete "
            "this cluster's data with: swarmtui down --volumes"
        )
    return attrs.evolve(plan, backup=backup)


def _plan(context: Context, options: UpOptions) -> UpPlan:
    managers, workers = options.managers, options.workers
    choice = Choice(
        options.file,
        options.env_file,
        options.profile,
        options.names,
        options.no_deps,
        project_name=options.project_name,
        awaited=options.exit_code_from,
    )
    if context.place.selector is not None and not _selects_own_cluster(context, options):
        if options.file:
            raise WrongUsage("--cluster selects an existing cluster and cannot be combined with -f")
        try:
            directory = context.machine.find(context.place.selector, context.place.start)
        except CopiedCluster as copy:
            directory = copy.directory
        return _resumed(context, directory.parent, choice, managers, workers)
    paths = named_files(choice.files, context.place.start)
    if not paths and managers is None and workers is None:
        return _nearest(context, choice)
    if not paths and (path := nearest_file(context.place.start)) is not None:
        paths = compose_files(path, context.place.start, context.place.environment) or with_override(path)
    if paths:
        return _found(context, paths, choice, managers, workers)
    base = context.place.start
    try:
        return UpPlan(base, bare_cluster_file(options.project_name or _name_here(context, base), managers, workers))
    except InvalidClusterFile as error:
        raise refusal(error, "") from None


def _nearest(context: Context, choice: Choice) -> UpPlan:
    """The nearest cluster upward with the files it was made from; the nearest project, if there is no cluster, or a cluster.toml
    is as near, or the cluster was made from no file and lies above; with neither, the packaged default."""
    start = context.place.start.resolve()
    project: Path | None = None
    for base in (start, *start.parents):
        is_cluster = is_own_cluster(base / CLUSTER_DIRECTORY)
        if is_cluster and (paths := _made_from(context, base)) and all(trusted_file(path, start) for path in paths):
            return _beside(_found(context, paths, choice), project, start)
        project = project or file_in(base, start)
        if project is not None and (project.name == CLUSTER_FILE or (is_cluster and project.parent != base)):
            break
        if is_cluster:
            without = f"using the cluster in {base}, which was created without a file" if project is not None else ""
            return _beside(UpPlan(base, None, (), without), project, start)
    shell = context.place.environment
    paths = compose_files(project, start, shell) or (with_override(project) if project is not None else ())
    if paths:
        return _found(context, paths, choice)
    base, text = context.machine.default_base(), context.machine.default_text()
    try:
        file = parse_cluster_file(text, environment=shell, name=DEFAULT_NAME)
    except InvalidClusterFile as error:
        raise refusal(error, "packaged ") from None
    introduction = f"{NO_PROJECT}: using the built-in default cluster {file.name!r}, with data in {base}"
    return UpPlan(base, file, (), introduction, is_packaged=True)


def _beside(plan: UpPlan, nearer: Path | None, start: Path) -> UpPlan:
    """A Compose file or a Procfile beside a cluster that was not made from it may be another tool's; whoever means it is told how."""
    if nearer is None:
        return plan
    named = shlex.quote(os.path.relpath(nearer, start))
    return attrs.evolve(plan, introduction=f"{plan.introduction}; to use {nearer}: swarmtui up -f {named}")


def _found(
    context: Context, paths: tuple[Path, ...], choice: Choice, managers: int | None = None, workers: int | None = None
) -> UpPlan:
    """The cluster of these files, which are named."""
    base, start = paths[0].parent, context.place.start.resolve()
    file = _read(context, paths, choice, managers, workers)
    names = [os.path.relpath(path, start) if path.parent == start else str(path) for path in paths]
    return UpPlan(base, file, paths, f"using {' with '.join(names)}")


def _read(
    context: Context, paths: tuple[Path, ...], choice: Choice, managers: int | None, workers: int | None
) -> ClusterFile:
    name, existing = _name_here(context, paths[0].parent), _cluster_in(context, paths[0].parent)
    place = context.place
    return read_project_files(paths, choice, place.start, place.environment, name, managers, workers, existing)


def _resumed(
    context: Context, base: Path, choice: Choice, managers: int | None = None, workers: int | None = None
) -> UpPlan:
    """A cluster that exists: with the files it was made from, if they still lie there."""
    paths = _made_from(context, base)
    if paths:
        return UpPlan(base, _read(context, paths, choice, managers, workers), paths)
    return UpPlan(base, None)


def _made_from(context: Context, base: Path) -> tuple[Path, ...]:
    """The files of a cluster that exists; none if they are there no more, or never were."""
    manifest = context.machine.manifest(base / CLUSTER_DIRECTORY)
    names = (manifest.cluster_file, *manifest.later_files) if manifest.cluster_file else ()
    paths = tuple(base / name for name in names)
    if not all(path.is_file() for path in paths):
        return ()
    return with_override(paths[0]) if len(paths) == 1 else paths


def _name_here(context: Context, base: Path) -> str:
    """The name of a cluster whose file gives none: the one that it has, or the directory's, which may be renamed later."""
    existing = _cluster_in(context, base)
    return existing.name if existing is not None else name_of(base)


def _cluster_in(context: Context, base: Path) -> Manifest | None:
    """A copy of another cluster does not count."""
    directory = base / CLUSTER_DIRECTORY
    if _is_there(directory) and context.machine.original_of(directory) is None:
        return context.machine.manifest(directory)
    return None


def name_of(base: Path) -> str:
    """A directory's name as a cluster's: without accents, and what DNS does not allow becomes -."""
    letters = "".join(
        one for one in unicodedata.normalize("NFKD", base.resolve().name) if not unicodedata.combining(one)
    )
    return re.sub("[^A-Za-z0-9]+", "-", letters).strip("-")[:NAME_LENGTH_MAX].strip("-") or "swarm"
