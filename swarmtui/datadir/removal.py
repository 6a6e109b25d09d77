"""Deletes a cluster's `.swarmtui/`, for `down --volumes`.

If some volumes are kept, the directory stays as a *remainder*. It then holds no cluster, only the kept volumes of
processes and a record from which the project's next cluster finds its volumes again (`cluster_records`).
"""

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
    """Delete a `.swarmtui/`, or turn it into a remainder. Raises OSError.

    Without a `record`, the whole directory is deleted. With one, the record is saved in the directory, and `volumes`
    names the subdirectories of `volumes/` to keep. A directory that holds neither a cluster nor a remainder is not
    touched.
    """
    if not (has_manifest(directory) or is_remainder(directory)):
        return
    spared_paths: set[Path] = set()
    if record is not None:
        spared_paths = {directory / REMAINDER_NAME, directory / ".gitignore"}
    if volumes:
        spared_paths |= {directory / VOLUMES_DIRECTORY, directory / kept_volumes.DIRECTORY_NAME}
        for volume in (directory / VOLUMES_DIRECTORY).iterdir():
            if volume.name not in volumes:
                remove_tree(volume)
    # The volumes and the nodes' files may have filled the disk, so delete them before writing the record.
    for path in (directory / VOLUMES_DIRECTORY, Layout(directory).nodes):
        if path not in spared_paths and os.path.lexists(path):
            remove_tree(path)
    if record is not None:
        write_remainder(directory, record)
    # The check at the top recognises the directory by these files. Deleting them last lets the user repeat a command
    # that was interrupted.
    identifying_files = (Layout(directory).manifest, directory / REMAINDER_NAME)
    for path in sorted(set(directory.iterdir()) - spared_paths, key=lambda path: path in identifying_files):
        remove_tree(path)
    if record is None:
        directory.rmdir()


def remove_tree(path: Path) -> None:
    """Delete a file, a symbolic link, or a directory with its contents. Raises OSError."""
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink()
