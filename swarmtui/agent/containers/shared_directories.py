"""Tells which bind mounts may have several writers without a warning.

Source code, system directories and sockets are shared on purpose. That holds even if they are mounted at a path such as
`/data`, which otherwise suggests a database (`engine.database_signs`).
"""

import os
import re
import stat
from itertools import islice
from pathlib import Path

from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.agent.task.stored_paths import resolve_path
from swarmtui.datadir.markers.shared_volumes import SharedVolumes
from swarmtui.util.git import tracked_files

SOCKETS_MAX = 100  # the most entries of a directory of sockets
_SYSTEM_DIRECTORIES = re.compile(
    r"(?!/run/media/|/dev/shm/)/(dev|proc|sys|run)(/.*)?|(/private)?/(tmp|var/tmp|var/run)"
)
_SETTINGS_SUFFIXES = (".conf", ".cnf", ".cfg", ".ini")
_PLACEHOLDER = re.compile(r"\..*|(readme|keep|placeholder|empty)(\..*)?", re.IGNORECASE)


def is_shared_directory(env: TaskEnvironment, shared: SharedVolumes, path: Path, other_project: str = "") -> bool:
    """Whether the path is in `allow_volumes`, is source code, or holds no data. This blocks.

    `other_project` is the project directory of the other writer, if known. A build context counts as source code, and
    so does a path that contains either project.
    """
    project = real_path(".", env)
    if any(path.is_relative_to(real_path(allowed, env)) for allowed in shared.allowed):
        return True
    if _SYSTEM_DIRECTORIES.fullmatch(str(path)) and not path.is_relative_to(project):
        return True
    if project.is_relative_to(path) or Path(other_project).is_relative_to(path):
        return True
    if any(path == real_path(context, env) for context in shared.build_contexts):
        return True
    return _holds_no_data(path) or _holds_source(path)


def real_path(stored: str, env: TaskEnvironment) -> Path:
    """Return a path from a task's spec as an absolute path without symbolic links."""
    return Path(os.path.realpath(os.path.normpath(resolve_path(stored, env.state_directory, env.manifest))))


def _holds_source(directory: Path) -> bool:
    """Whether the directory holds source code, judging by the files that Git tracks in it.

    Placeholders such as `.gitkeep` do not count. Configuration files count only if the directory has nothing untracked
    beside them, because a database may keep its tracked settings next to its untracked data.
    """
    tracked = tracked_files(directory)
    files = [file for file in tracked if not _is_placeholder(file)]
    if any(file.suffix not in _SETTINGS_SUFFIXES for file in files):
        return True
    tracked_names = {file.relative_to(directory).parts[0] for file in tracked}
    return bool(files) and all(entry.name in tracked_names or _is_placeholder(entry) for entry in directory.glob("*"))


def _holds_no_data(path: Path) -> bool:
    """Whether the path is not a directory, or holds only sockets and their lock and PID files.

    A missing path may come to hold data, because a directory is created there when it is mounted.
    """
    try:
        if not stat.S_ISDIR(path.stat().st_mode):
            return True
        entries = [entry for entry in islice(path.iterdir(), SOCKETS_MAX) if entry.suffix not in (".lock", ".pid")]
        return bool(entries) and all(entry.is_socket() for entry in entries)
    except OSError:
        return False


def _is_placeholder(path: Path) -> bool:
    """Whether a file may be there only to keep an empty directory in Git."""
    return bool(_PLACEHOLDER.fullmatch(path.name)) or (os.path.isfile(path) and os.path.getsize(path) == 0)
