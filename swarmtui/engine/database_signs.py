"""The evidence that a volume or directory holds a database. Without it, a second writer gets only a warning.

The name of a volume or directory proves nothing: a volume called `cache` at `/data` may belong to Redis.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from fnmatch import fnmatchcase
from itertools import islice
from pathlib import Path

from msgspec import Struct

from swarmtui.engine.labels import normalize_target

MOUNT_TARGET_PATTERNS = (
    "/data",
    "/data/db",  # MongoDB
    "/var/lib/*",
    "/var/opt/*",  # SQL Server
    "/bitnami*",
    "/usr/share/*/data",  # Elasticsearch and OpenSearch
)
DIRECTORY_MARKER_PATTERNS = (  # files whose whole directory is one database
    "PG_VERSION",
    "ibdata1",  # MySQL and MariaDB
    "WiredTiger",  # MongoDB
    "MANIFEST-[0-9]*",  # LevelDB, RocksDB and Pebble
    "*.aof.manifest",  # Redis 7
)
DATABASE_FILE_PATTERNS = (
    "*.rdb",  # Redis
    "*.aof",
    "*.mdb",  # LMDB
    "*.sqlite",
    "*.sqlite3",
    "*.db",
)
NAMES_MAX = 10_000  # the most names that are compared in one volume or directory


class MountPoint(Struct, frozen=True):
    """Where a container mounts the data, and the paths that its image declares with `VOLUME`."""

    target: str
    image_volumes: Collection[str] = ()


def find_database_sign(mount_points: Iterable[MountPoint], directory: Path | None) -> str:
    """Describe the first evidence, or return "". `directory` has the data's files, if this machine has them."""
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


def is_database_file(name: str) -> bool:
    return _matches(name, DATABASE_FILE_PATTERNS)


def marks_database_directory(name: str) -> bool:
    return _matches(name, DIRECTORY_MARKER_PATTERNS)


def _database_files(directory: Path) -> Iterator[str]:
    """Yield the names of databases' files in the directory or directly below it."""
    names = islice(_list_names(directory), NAMES_MAX)
    return (name for name in names if is_database_file(name) or marks_database_directory(name))


def _list_names(directory: Path) -> Iterator[str]:
    with suppress(OSError):
        names = os.listdir(directory)
        yield from names
        for name in names:
            with suppress(OSError):  # it is a file, or another user's
                yield from os.listdir(directory / name)


def _matches(text: str, patterns: Iterable[str]) -> bool:
    return any(fnmatchcase(text, pattern) for pattern in patterns)
