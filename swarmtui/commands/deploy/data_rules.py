"""Records what a project's files say about its data, for the commands and nodes that do not read these files."""

from __future__ import annotations

import re
from contextlib import suppress
from pathlib import Path

from swarmtui.datadir.markers.kept_volumes import keep_volume
from swarmtui.datadir.markers.shared_volumes import SharedVolumes, record_shared_volumes
from swarmtui.objects.stacks import prefix_of
from swarmtui.project.cluster_file import ClusterFile

_VOLUME_NAME = re.compile(r"[\w-][\w.-]{0,180}")  # no volume has another name, and it could not name a file


def shared_volumes_of(file: ClusterFile) -> SharedVolumes:
    return SharedVolumes(file.allow_volumes, file.build_contexts)


def record_data_rules(directory: Path, file: ClusterFile, stack: str = "") -> None:
    """Record which volumes `down --volumes` must never delete, and which may have several writers."""
    with suppress(OSError):  # `up` reports a directory that is not writable
        for name in filter(_VOLUME_NAME.fullmatch, file.protected_volumes):
            keep_volume(directory, name)
            keep_volume(directory, prefix_of(stack) + name)
        record_shared_volumes(directory, shared_volumes_of(file), stack)
