"""Records which directory the cluster last started in, so that a copy can be told from the original.

The record has a second hard link in the user's state directory. Its link count shows whether the original still
exists, wherever it has been moved to. There is no second link if the two directories are on different file systems.
"""

import os
from contextlib import suppress
from pathlib import Path

import attrs

from swarmtui.datadir.directory_id import DirectoryId, directory_id
from swarmtui.datadir.files import PRIVATE_DIRECTORY
from swarmtui.datadir.markers.marker import record_marker
from swarmtui.datadir.user_state import state_directory

FILE_NAME = "home.json"
# The user creates one of these files if swarmtui cannot tell whether the directory was moved or copied.
MOVED_NAME = "moved"
COPIED_NAME = "copied"


@attrs.frozen
class Home:
    """The IDs of the directories in which the cluster last started."""

    cluster: DirectoryId | None  # of `.swarmtui/`
    project: DirectoryId | None  # of its parent


def read_home(directory: Path) -> Home | None:
    """Return the record, or None for a cluster that has not started since an earlier release."""
    return record_marker(directory / FILE_NAME, Home).read()


def record_home(directory: Path, cluster_id: str) -> None:
    """Record this `.swarmtui/` as the cluster's own. Raises OSError."""
    home = Home(directory_id(directory), directory_id(directory.parent))
    link = _link_path(cluster_id)
    record_marker(directory / FILE_NAME, Home).write(home)
    (directory / MOVED_NAME).unlink(missing_ok=True)
    with suppress(OSError):
        link.unlink(missing_ok=True)
        for moved in _moved_links(cluster_id):
            if moved.samefile(directory / FILE_NAME):  # This directory was moved away earlier, and is back.
                moved.unlink()
        for parent in (state_directory(), link.parent):
            parent.mkdir(mode=PRIVATE_DIRECTORY, parents=True, exist_ok=True)
        os.link(directory / FILE_NAME, link)


def exists_elsewhere(cluster_id: str, directory: Path | None = None) -> bool | None:
    """Whether the cluster's own `.swarmtui/` still exists and is not `directory`. None if that is unknown."""
    return _is_linked_elsewhere(_link_path(cluster_id), directory)


def track_moved_home(cluster_id: str) -> None:
    """Keep track of a `.swarmtui/` that was moved away, before a new cluster takes over its cluster ID.

    The new cluster will replace the hard link of that ID, so the link is renamed. `has_moved_home` looks for it.
    """
    if exists_elsewhere(cluster_id):
        link = _link_path(cluster_id)
        with suppress(OSError):
            link.rename(f"{link}.{link.stat().st_ino}")


def has_moved_home(cluster_id: str, directory: Path) -> bool:
    """Whether a `.swarmtui/` whose ID was taken over still exists, and has not returned as `directory`."""
    return any(_is_linked_elsewhere(link, directory) for link in _moved_links(cluster_id))


def deleted_at(cluster_id: str) -> float:
    """Return when the cluster's own `.swarmtui/` was deleted, if it was, or 0 if that is unknown."""
    try:
        return _link_path(cluster_id).stat().st_ctime  # removing the other link changed it
    except OSError:
        return 0.0


def forget_home(cluster_id: str) -> None:
    with suppress(OSError):
        for link in _moved_links(cluster_id):
            if not _is_linked_elsewhere(link, None):
                link.unlink()
        _link_path(cluster_id).unlink()


def _is_linked_elsewhere(path: Path, directory: Path | None) -> bool | None:
    """Whether the file has a hard link besides `path` and the one in `directory`. None if it is missing."""
    try:
        link = path.stat()
    except OSError:
        return None
    with suppress(OSError):
        if directory is not None and os.path.samestat(link, (directory / FILE_NAME).stat()):
            return link.st_nlink > 2
    return link.st_nlink > 1


def _moved_links(cluster_id: str) -> list[Path]:
    try:
        return list(_link_path(cluster_id).parent.glob(f"{cluster_id}.*"))
    except OSError:
        return []


def _link_path(cluster_id: str) -> Path:
    return state_directory() / "homes" / cluster_id
