"""Finds the databases that a test's tasks can write to. Whether a task opens them is not known.

Processes can write to the project's directory and their working directories, and containers to their bind mounts.
"""

import os
from collections import deque
from collections.abc import Collection, Iterator
from pathlib import Path

from swarmtui.datadir.layout import DIRECTORY_NAME
from swarmtui.engine.database_signs import is_database_file, marks_database_directory
from swarmtui.objects.states import MountType
from swarmtui.project.cluster_file import ClusterFile

DEPTH_MAX = 4  # the levels of subdirectories that are searched
NAMES_MAX = 200_000  # the most names that are compared below one directory
_SKIPPED_NAMES = frozenset((DIRECTORY_NAME, ".git", "node_modules", "__pycache__"))
_SIGNS_OF_TOOLS = frozenset(("pyvenv.cfg", "CACHEDIR.TAG"))  # of virtual environments and caches


def real_path(base: Path, path: str) -> Path:
    """Resolve a path that a project's file gives relative to `base`."""
    return Path(os.path.realpath(base / os.path.expanduser(path.replace("\0", ""))))


def reachable_databases(file: ClusterFile, project: Path, spared: Collection[Path]) -> list[str]:
    """Return the databases that `allow_volumes` does not cover, by their paths from the project's directory.

    `spared` are the real paths of data that no process will use.
    """
    shared = (path for path in find_writable_databases(file, project, spared) if not is_allowed(path, file, project))
    return sorted(shown_path(path, project) for path in shared)


def find_writable_databases(file: ClusterFile, project: Path, spared: Collection[Path] = ()) -> set[Path]:
    """Return the real paths of the databases, whether or not they are allowed."""
    databases: set[Path] = set()
    for directory in _working_directories(file, project):
        databases.update(path for path in _find_databases(directory) if path not in spared)
    for source in _written_mounts(file, project):
        databases.update(_find_databases(source))
    return databases


def is_allowed(database: Path, file: ClusterFile, project: Path) -> bool:
    return any(database.is_relative_to(real_path(project, path)) for path in file.allow_volumes)


def shown_path(path: Path, project: Path) -> str:
    root = real_path(project, ".")
    return str(path.relative_to(root) if path.is_relative_to(root) else path)


def _working_directories(file: ClusterFile, project: Path) -> set[Path]:
    directories = set()
    for spec in file.services.values():
        if not spec.task_template.is_container:
            directories.add(real_path(project, "."))
            directories.add(real_path(project, spec.task_template.container_spec.dir))
    return directories


def _written_mounts(file: ClusterFile, project: Path) -> set[Path]:
    containers = (spec.task_template for spec in file.services.values() if spec.task_template.is_container)
    mounts = (mount for task in containers for mount in task.container_spec.mounts)
    return {
        real_path(project, mount.source) for mount in mounts if mount.type is MountType.BIND and not mount.read_only
    }


def _find_databases(top: Path) -> Iterator[Path]:
    """Yield the real path of each database's file or directory. The search is breadth-first, because it has a limit."""
    if is_database_file(str(top)) and os.path.isfile(top):
        yield top
    pending = deque([(top, 0)])
    count = 0
    while pending and count < NAMES_MAX:
        directory, depth = pending.popleft()
        files, subdirectories = _list_directory(directory)
        count += len(files) + len(subdirectories)
        if depth and not _SIGNS_OF_TOOLS.isdisjoint(files):
            continue
        if any(map(marks_database_directory, files)):
            yield real_path(directory, ".")
            continue
        paths = (str(directory / name) for name in files)
        yield from (Path(os.path.realpath(path)) for path in paths if is_database_file(path))
        if depth < DEPTH_MAX:
            pending.extend((directory / name, depth + 1) for name in subdirectories if name not in _SKIPPED_NAMES)


def _list_directory(directory: Path) -> tuple[list[str], list[str]]:
    """Return the names of the files and of the subdirectories. There are none if the directory cannot be read."""
    for _, subdirectories, files in os.walk(directory):
        return files, subdirectories
    return [], []
