"""Identifies a directory, whatever its path is."""

from pathlib import Path

import attrs

from swarmtui.platforms.birth_time import birth_time_ns


@attrs.frozen
class DirectoryId:
    """A directory's identity, which a rename keeps and a copy changes.

    The device is left out, because its number can change at a restart.
    """

    inode: int
    born_ns: int  # 0 if the file system does not record it

    @property
    def is_unique(self) -> bool:
        """Whether no other directory can have this ID.

        A new directory often gets the inode of a deleted one, so only the time of creation tells them apart.
        """
        return bool(self.born_ns)


def directory_id(path: Path) -> DirectoryId | None:
    """Return the directory's ID, or None if it is missing or unreadable."""
    try:
        return DirectoryId(path.stat().st_ino, birth_time_ns(path))
    except OSError:
        return None
