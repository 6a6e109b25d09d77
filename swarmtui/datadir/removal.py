"""Deletes a `.swarmtui/`, or all of it but a remainder (`cluster_records`)."""

from __future__ import annotations

import os
import shutil
from collections.abc import Collection
from pathlib import Path

from swarmtui.datadir.cluster_records import REMAINDER_NAME, ClusterRecord, is_remainder, write_remainder
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.manifest_file import has_manifest
from swarmtui.datadir.markers import kept_volumes
from swarmtui.objects.templates import VOLUMES_DIRECTORY


def remove_cluster_directory(directory: Path, record: ClusterRecord | None, volumes: Collection[str]) -> None:
    """Delete the directory. With a `record` of kept volumes, leave that and the named `volumes`. Raises OSError."""
    if not (has_manifest(directory) or is_remainder(directory)):
        return
    spared = {directory / name for name in (REMAINDER_NAME, ".gitignore")} if record is not None else set()
    if volumes:
        spared |= {directory / VOLUMES_DIRECTORY, directory / kept_volumes.DIRECTORY_NAME}
        for volume in (directory / VOLUMES_DIRECTORY).iterdir():
            if volume.name not in volumes:
                remove_tree(volume)
    # The data goes before the record is written, because it may have filled the disk.
    for path in (directory / VOLUMES_DIRECTORY, Layout(directory).nodes):
        if path not in spared and os.path.lexists(path):
            remove_tree(path)
    if record is not None:
        write_remainder(directory, record)
    # The files that identify the cluster go last, so that an interrupted command can be repeated.
    identifying_files = (Layout(directory).manifest, directory / REMAINDER_NAME)
    for path in sorted(set(directory.iterdir()) - spared, key=lambda path: path in identifying_files):
        remove_tree(path)
    if record is None:
        directory.rmdir()


def remove_tree(path: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink()
