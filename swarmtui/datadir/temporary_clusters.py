"""Finds the clusters that `swarmtui.start` is running for a project."""

import os
from contextlib import suppress
from pathlib import Path

from msgspec import Struct

from swarmtui.datadir.host_info import is_same_directory, running_host
from swarmtui.datadir.layout import DIRECTORY_NAME
from swarmtui.datadir.manifest_file import UnreadableCluster, read_manifest
from swarmtui.datadir.user_state import state_directory
from swarmtui.objects.manifest import Manifest

ORIGIN_NAME = "started-in"  # next to a temporary cluster's `.swarmtui/`; has the directory of `swarmtui.start`


class TemporaryCluster(Struct, frozen=True):
    id: str
    name: str
    directory: Path  # its `.swarmtui/`


def temporary_root() -> Path:
    """Return the directory that holds one directory per temporary cluster."""
    return state_directory() / "temporary"


def project_directory(directory: Path, manifest: Manifest) -> Path:
    """Return the directory of the project that the cluster in this `.swarmtui/` runs."""
    return Path(os.path.normpath(directory / manifest.base_directory))


def record_origin(base: Path, origin: Path) -> None:
    (base / ORIGIN_NAME).write_bytes(os.fsencode(origin))


def is_test_of(project: Path, *directories: Path) -> bool:
    """Whether a test belongs to the project. `directories` are where the test has its files and where it was started.

    It does if one of them contains the project's directory or lies inside it, because the files for tests or for
    development are often in a subdirectory.
    """
    return any(_contains(project, directory) or _contains(directory, project) for directory in directories)


def _contains(outer: Path, inner: Path) -> bool:
    real = Path(os.path.realpath(inner))
    return any(is_same_directory(outer, path) for path in (real, *real.parents))


def running_temporary_clusters(root: Path, project: Path) -> list[TemporaryCluster]:
    """Return the project's running clusters below `root`. This is cheap if there are none."""
    try:
        bases = [entry.path for entry in os.scandir(root) if entry.is_dir()]
    except OSError:
        return []
    clusters = []
    for base in bases:
        directory = Path(base, DIRECTORY_NAME)
        with suppress(UnreadableCluster, OSError):  # It is being deleted.
            if not running_host(directory):
                continue
            manifest = read_manifest(directory)
            if is_test_of(project, project_directory(directory, manifest), _origin(directory)):
                clusters.append(TemporaryCluster(manifest.id, manifest.name, directory))
    return clusters


def _origin(directory: Path) -> Path:
    """Return the directory in which `swarmtui.start` was called. Raises OSError."""
    return Path(os.fsdecode((directory.parent / ORIGIN_NAME).read_bytes()))
