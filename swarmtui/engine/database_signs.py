"""Looks for signs that a volume or directory holds a database.

Two databases that write to the same files corrupt them. So if another run of the project already writes to the data,
and there is such a sign, `one_writer` refuses to start a second container on it. If there is no sign, the container
starts and the user gets a warning.

A sign is the path at which the data is mounted, or the name of a file in it. The name of the volume or directory itself
is ignored, because it proves nothing: a volume called `cache` at `/data` may belong to Redis.
"""

import os
import re
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from fnmatch import translate
from functools import cache
from itertools import islice, repeat
from pathlib import Path

from msgspec import Struct

from swarmtui.engine.labels import normalize_target
from swarmtui.util import file_status

# The paths in a container at which databases usually keep their data
MOUNT_TARGET_PATTERNS = (
    "/data",
    "/data/db",  # MongoDB
    "/var/lib/*",
    "/var/opt/*",  # SQL Server
    "/bitnami*",
    "/usr/share/*/data",  # Elasticsearch and OpenSearch
)
# The names of files which show that their whole directory is one database
DIRECTORY_MARKER_PATTERNS = (
    "PG_VERSION",
    "ibdata1",  # MySQL and MariaDB
    "WiredTiger",  # MongoDB
    "MANIFEST-[0-9]*",  # LevelDB, RocksDB and Pebble
    "*.aof.manifest",  # Redis 7
)
# The names of files that are a database by themselves
DATABASE_FILE_PATTERNS = (
    "*.rdb",  # Redis
    "*.aof",
    "*.mdb",  # LMDB
    "*.sqlite",
    "*.sqlite3",
)
SQLITE_SUFFIX = ".db"  # Other files have it too, such as the Thumbs.db of Windows.
SQLITE_JOURNAL_SUFFIXES = ("-wal", "-shm", "-journal")
SQLITE_HEADER = b"SQLite format 3\0"
NAMES_MAX = 10_000  # the most names that are compared in one volume or directory


class MountPoint(Struct, frozen=True):
    """Where a container mounts the data, and the paths that its image declares with `VOLUME`."""

    target: str
    image_volumes: Collection[str] = ()


def find_database_sign(mount_points: Iterable[MountPoint], directory: Path | None) -> str:
    """Return the first sign of a database as a phrase for a message, or "" if there is none.

    `mount_points` say where each container mounts the data. `directory` is where its files are on this machine, or None
    if that is not known.
    """
    for mount_point in mount_points:
        target = normalize_target(mount_point.target)
        if target in mount_point.image_volumes:
            return f"the image declares {target} as a VOLUME"
        if _matches(target, MOUNT_TARGET_PATTERNS):
            return f"it is mounted at {target}"
    if directory is None:
        return ""
    file_name = next(_database_files(directory), "")
    return f"it has the file {file_name}" if file_name else ""


def is_database_file(path: str) -> bool:
    """Whether the file is a database, or a journal that SQLite keeps beside one."""
    if path.endswith(SQLITE_JOURNAL_SUFFIXES):
        path = path.rpartition("-")[0]
    if path.endswith(SQLITE_SUFFIX):
        return _may_be_sqlite(Path(path))
    return _matches(path, DATABASE_FILE_PATTERNS)


def _may_be_sqlite(path: Path) -> bool:
    try:
        if not file_status.is_file(path):
            return False
        with path.open("rb") as file:
            return SQLITE_HEADER.startswith(file.read(len(SQLITE_HEADER)))  # A new database is empty.
    except OSError:
        return True


def marks_database_directory(name: str) -> bool:
    """Whether a file of this name shows that the whole directory around it is one database."""
    return _matches(name, DIRECTORY_MARKER_PATTERNS)


def is_database_directory(directory: str | Path) -> bool:
    with suppress(OSError):
        return any(map(marks_database_directory, os.listdir(directory)))
    return False


def _database_files(directory: Path) -> Iterator[str]:
    """Yield the names of the files that suggest a database, in the directory and its immediate subdirectories."""
    for parent, name in islice(_list_names(directory), NAMES_MAX):
        if is_database_file(str(parent / name)) or marks_database_directory(name):
            yield name


def _list_names(directory: Path) -> Iterator[tuple[Path, str]]:
    """Yield each name with its parent: in the directory, and then in its subdirectories. Skip what cannot be read."""
    with suppress(OSError):
        names = os.listdir(directory)
        yield from zip(repeat(directory), names, strict=False)
        for name in names:
            with suppress(OSError):  # it is a file, or another user's
                yield from zip(repeat(directory / name), os.listdir(directory / name), strict=False)


def _matches(text: str, patterns: tuple[str, ...]) -> bool:
    return _compile(patterns).match(text) is not None


@cache
def _compile(patterns: tuple[str, ...]) -> re.Pattern[str]:
    """Join the patterns, because a scan matches every file of a project."""
    return re.compile("|".join(map(translate, patterns)))
