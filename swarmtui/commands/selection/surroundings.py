"""Looks at the directories around a command: which projects are there, and which of them belongs to a cluster."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from swarmtui.client import discovery
from swarmtui.commands.framework.command import DELETED_DIRECTORY, Context
from swarmtui.commands.framework.errors import CommandFailed, TryLater
from swarmtui.commands.selection import files
from swarmtui.commands.selection.files import PIPED_NAME, FoundFiles, upward
from swarmtui.commands.selection.variables import EnvFiles
from swarmtui.datadir.kept_files import read_kept_files
from swarmtui.datadir.layout import CLUSTER_FILE_NAME


class Surroundings:
    """The current directory and its parents. `env_files` are those of --env-file, which may set COMPOSE_FILE."""

    def __init__(self, context: Context, env_files: Sequence[str]) -> None:
        self._context = context
        self.start = context.place.start.resolve()
        self._env_files = EnvFiles(env_files, self.start, context.place.environment)

    def nearest_project(self) -> FoundFiles | None:
        return files.search(self.upward(), self._env_files)

    def files_of(self, directory: Path) -> tuple[FoundFiles | None, Mapping[Path, str]]:
        """A cluster's files, and the text of one that came from standard input.

        The directory's defaults replace files that are gone or were only those of a `run`. A cluster that was created
        without a file takes only a cluster.toml: any other file may be there for another tool."""
        base, kept = directory.parent, read_kept_files(directory, self._context.machine.manifest(directory))
        paths = tuple(base / name for name in kept.names)
        piped = {base / PIPED_NAME: kept.piped_text} if kept.piped_text else {}
        exist = bool(paths) and all(path in piped or path.is_file() for path in paths)
        if exist and not kept.is_from_run:
            return FoundFiles(paths), piped
        default = self._default_files(base)
        if default and (paths or default.paths[0].name == CLUSTER_FILE_NAME):
            return default, {}
        return (FoundFiles(paths), piped) if exist else (None, {})

    def _default_files(self, base: Path) -> FoundFiles | None:
        found = self.found_in([base])
        return found if found and found.base == base else None

    def defaults(self, base: Path) -> tuple[Path, ...]:
        found = self._default_files(base)
        with suppress(CommandFailed):
            return found.trusted(self.start) if found else ()
        return ()

    def nested_project(self, cluster: Path) -> FoundFiles | None:
        """A project that is nearer than this cluster, and is not a part of the cluster's own."""
        found = self.found_in(self.upward(cluster))
        if found is None and not any(os.path.exists(base / ".git") for base in self.upward(cluster)):
            return None
        try:
            own, piped = self.files_of(cluster)
        except CommandFailed:  # the cluster's directory cannot be read
            own, piped = self._default_files(cluster.parent), {}
        if found is None and own is not None:
            found = self._other_checkout(cluster, own)
        if found is None or found.base == cluster.parent:
            return None
        if own is None or found.paths[0].name == CLUSTER_FILE_NAME:
            return found
        if own.paths[0].name == CLUSTER_FILE_NAME and not any(map(files.file_in, self.upward(cluster))):
            return None  # COMPOSE_FILE does not apply to a cluster.toml
        from swarmtui.commands.selection.includes import is_part_of  # loads the parsers, which most commands never need

        return None if is_part_of(found.paths[0], own.trusted(cluster.parent), piped, self._env_files) else found

    def _other_checkout(self, cluster: Path, own: FoundFiles) -> FoundFiles | None:
        """A Git worktree or clone has the cluster's files under the same names, which need not be default names."""
        for base in self.upward(cluster):
            paths = [base / os.path.relpath(path, cluster.parent) for path in own.paths]
            if os.path.exists(base / ".git") and os.path.isfile(paths[0]):
                return FoundFiles(tuple(filter(os.path.isfile, paths)))
        return None

    def found_in(self, directories: Sequence[Path]) -> FoundFiles | None:
        """A stale COMPOSE_FILE or a missing env file must not keep a command from an existing cluster."""
        try:
            return files.search(directories, self._env_files)
        except CommandFailed:
            found = next(filter(None, map(files.file_in, directories)), None)
            return FoundFiles((found,)) if found else None

    def upward(self, cluster: Path | None = None) -> list[Path]:
        """The current directory and its parents, ending below the one that holds this cluster."""
        return list(upward(self.here(), cluster.parent if cluster else None))

    def here(self) -> Path:
        if self._context.place.start == DELETED_DIRECTORY:
            raise TryLater(discovery.DIRECTORY_DELETED)
        return self.start
