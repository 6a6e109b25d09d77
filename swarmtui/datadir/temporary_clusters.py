"""Finds the clusters that `swarmtui.start` is running for a project."""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path

from msgspec import Struct

from swarmtui.datadir.host_info import is_same_directory, running_host
from swarmtui.datadir.layout import DIRECTORY_NAME
from swarmtui.datadir.manifest_file import UnreadableCluster, read_manifest
from swarmtui.datadir.user_state import state_directory
from swarmtui.objects.manifest import Manifest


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


def running_temporary_clusters(root: Path, project: Path) -> list[TemporaryCluster]:
    """Return the project's running clusters below `root`. This is cheap if there are none."""
    try:
        bases = [entry.path for entry in os.scandir(root) if entry.is_dir()]
    except OSError:
        return []
    found = []
    for directory in (Path(base, DIRECTORY_NAME) for base in bases):
        with suppress(UnreadableCluster, OSError):  # It is being deleted.
            manifest = read_manifest(directory) if running_host(directory) else None
            if manifest is not None and is_same_directory(project_directory(directory, manifest), project):
                found.append(TemporaryCluster(manifest.id, manifest.name, directory))
    return found
