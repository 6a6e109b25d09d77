"""Finds the projects in the current directory and its parents, and the project files of a cluster."""

import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from swarmtui.client import discovery
from swarmtui.commands.framework.errors import CommandFailed, TryLater
from swarmtui.commands.framework.place import DELETED_DIRECTORY, Place
from swarmtui.commands.workspace.selection import files
from swarmtui.commands.workspace.selection.files import PIPED_NAME, FoundFiles, walk_upward
from swarmtui.commands.workspace.selection.links import entered_directory
from swarmtui.commands.workspace.selection.variables import EnvFiles
from swarmtui.datadir.layout import CLUSTER_FILE_NAME, DIRECTORY_NAME
from swarmtui.datadir.markers.given.file import read_kept_files
from swarmtui.objects.manifest import Manifest
from swarmtui.project.file_text import is_yaml
from swarmtui.util import file_status
lazy from swarmtui.commands.framework.machine_api import Machine
lazy from swarmtui.commands.workspace.selection.includes import is_included


class Surroundings:
    """The current directory and its parents. `env_files` come from --env-file and may set COMPOSE_FILE."""

    def __init__(self, place: Place, machine: Machine, env_files: Sequence[str]) -> None:
        self._place = place
        self._machine = machine
        self.start = place.working_directory.resolve()  # the working directory, with its links resolved
        self.entered = entered_directory(place)  # the same directory, as the shell shows it
        self._env_files = EnvFiles(env_files, self.entered, place.environment)

    def nearest_project(self) -> FoundFiles | None:
        return files.find_project_files(self.upward_directories(), self._env_files)

    def cluster_files(
        self, directory: Path, cluster: Manifest | None = None
    ) -> tuple[FoundFiles | None, Mapping[Path, str]]:
        """Return a cluster's project files, and the text of any that came from a pipe.

        If the recorded files no longer exist or were used only by `run`, return the directory's default files. For a
        cluster created without a file, only a cluster.toml counts, because other files may be meant for other tools.
        """
        base = directory.parent
        kept_files = read_kept_files(directory, cluster or self._machine.manifest(directory))
        paths = tuple(base / name for name in kept_files.names)
        piped = {base / PIPED_NAME: kept_files.piped_text} if kept_files.piped_text else {}
        piped |= {base / name: text for name, text in kept_files.pipe_texts.items()}
        all_exist = bool(paths) and all(path in piped or file_status.is_file(path) for path in paths)
        if all_exist and not kept_files.is_from_run:
            return FoundFiles(paths), piped
        default = self._default_files(base)
        if default and (paths or default.paths[0].name == CLUSTER_FILE_NAME):
            return default, {}
        return (FoundFiles(paths), piped) if all_exist else (None, {})

    def _default_files(self, base: Path) -> FoundFiles | None:
        """Return the files that a command without -f would read for a new cluster in `base`, if there are any."""
        project = self._listed_from_here(base) or self.try_find_files([base])
        return project if project and project.base == base else None

    def _listed_from_here(self, base: Path) -> FoundFiles | None:
        """Return the files in `base` that a `.env` in or above the working directory names."""
        project = self._project_from_here(base)
        return project if project and project.listed_in else None

    def _project_from_here(self, base: Path) -> FoundFiles | None:
        """Return the files that a search from the working directory finds, if they are in `base`."""
        if self._place.working_directory == DELETED_DIRECTORY:
            return None
        project = self.try_find_files(self.upward_directories())
        return project if project and project.base == base else None

    def outer_dot_envs(self, first_file: Path) -> tuple[Path, ...]:
        """Return the directories other than the project's whose `.env` applies to it.

        These are the working directory, and the directory whose `.env` names the project's files in COMPOSE_FILE.

        As in Compose, there are none with -f or --project-directory.
        """
        place = self._place
        base = first_file.parent
        if place.project.paths or not is_yaml(first_file.name):
            return ()
        project = self._project_from_here(base)
        if not project:
            return ()
        candidates = (self.start, project.listed_in)
        directories = dict.fromkeys(directory for directory in candidates if directory and directory != base)
        return tuple(directory for directory in directories if files.trusted_dot_env(directory, place.environment))

    def listed_files(self, base: Path) -> FoundFiles | None:
        """Return the files that COMPOSE_FILE names for the project in `base`. Raises CommandFailed if one is missing.

        From outside the project, the variable may be meant for another one, so a missing file is ignored.
        """
        if listed := self._listed_from_here(base):
            return listed
        is_inside = self.start.is_relative_to(base)
        project = files.find_project_files([base], self._env_files) if is_inside else self.try_find_files([base])
        return project if project and project.is_listed and project.base == base else None

    def default_paths(self, base: Path) -> tuple[Path, ...]:
        """Return the default project files of the directory `base`, or () if it has none that can be trusted."""
        project = self._default_files(base)
        with suppress(CommandFailed):
            return project.trusted_paths(self.start) if project else ()
        return ()

    def nested_project(self, cluster: Path) -> FoundFiles | None:
        """Return a separate project between the working directory and this cluster, if there is one."""
        project = self.try_find_files(self.upward_directories(cluster))
        # Without a project file on the way up, only a nested Git checkout can be a separate project.
        if project is None and not any(os.path.exists(base / ".git") for base in self.upward_directories(cluster)):
            return None
        try:
            cluster_project, piped = self.cluster_files(cluster)
        except CommandFailed:  # the cluster's directory cannot be read
            cluster_project = self._default_files(cluster.parent)
            piped = {}
        if project is None and cluster_project is not None:
            project = self._find_files_in_nested_checkout(cluster, cluster_project)
        if project is None or project.base == cluster.parent:
            return None
        if cluster_project is None or project.paths[0].name == CLUSTER_FILE_NAME:
            return project
        is_cluster_toml = cluster_project.paths[0].name == CLUSTER_FILE_NAME
        if is_cluster_toml and not any(map(files.project_file_in, self.upward_directories(cluster))):
            return None  # COMPOSE_FILE does not apply to a cluster.toml
        cluster_paths = cluster_project.trusted_paths(cluster.parent)
        return None if is_included(project.paths[0], cluster_paths, piped, self._env_files) else project

    def is_in_project_of(self, cluster: Path) -> bool:
        """Whether the working directory belongs to this cluster's project, and not to a nested or another one."""
        if self.working_directory().is_relative_to(cluster.parent):
            return self.nested_project(cluster) is None
        return self._project_from_here(cluster.parent) is not None

    def file_below(self, cluster: Path) -> Path | None:
        """Return the nearest project file between the working directory and this cluster, if there is one."""
        if self._place.working_directory == DELETED_DIRECTORY or cluster.parent not in self.working_directory().parents:
            return None
        project = self.try_find_files(self.upward_directories(cluster))
        return project.paths[0] if project is not None and project.base != cluster.parent else None

    def _find_files_in_nested_checkout(self, cluster: Path, cluster_files: FoundFiles) -> FoundFiles | None:
        """Find the cluster's project files under the same relative paths in a nested Git worktree or clone."""
        for base in self.upward_directories(cluster):
            paths = [base / os.path.relpath(path, cluster.parent) for path in cluster_files.paths]
            if os.path.exists(base / ".git") and os.path.isfile(paths[0]):
                return FoundFiles(tuple(filter(os.path.isfile, paths)))
        return None

    def try_find_files(self, directories: Sequence[Path]) -> FoundFiles | None:
        """Search for project files. A stale COMPOSE_FILE or missing env file is ignored to keep the cluster usable."""
        try:
            return files.find_project_files(directories, self._env_files)
        except CommandFailed:
            project_file = next(filter(None, map(files.project_file_in, directories)), None)
            return FoundFiles((project_file,)) if project_file else None

    def upward_directories(self, cluster: Path | None = None) -> list[Path]:
        """Return the current directory and its parents, up to but excluding the directory that holds `cluster`."""
        return list(walk_upward(self.working_directory(), cluster.parent if cluster else None))

    def working_directory(self) -> Path:
        """Like `search_start`, but raises TryLater if the working directory was deleted."""
        if self._place.working_directory == DELETED_DIRECTORY:
            raise TryLater(discovery.DIRECTORY_DELETED)
        return self.search_start()

    def search_start(self) -> Path:
        """Return where the search upward starts. Below a link, that is the project that Compose would find."""
        if self.entered == self.start:
            return self.start
        for base in walk_upward(self.entered):
            if files.project_file_in(base) or os.path.isdir(base / DIRECTORY_NAME):
                return self.start if base.resolve() in self.start.parents else base.resolve()
        return self.start


def outer_dot_envs(place: Place, machine: Machine, first_file: Path) -> tuple[Path, ...]:
    """Return the directories whose `.env` the command reads before the one beside the project's first file."""
    return Surroundings(place, machine, place.project.env_files).outer_dot_envs(first_file)
