"""Detects a renamed or deleted cluster directory, and restores the files that commands use to find the host."""

import fcntl
import os
from collections.abc import Callable
from pathlib import Path

import attrs

from swarmtui.datadir.files import PRIVATE_FILE
from swarmtui.datadir.host_info import HostInfo, lock_inode, read_info, write_info
from swarmtui.datadir.host_lock import LOCK_NAME
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.process_identity import ProcessName
from swarmtui.host.provision.node_directories import write_manifest
from swarmtui.objects.manifest import Manifest
from swarmtui.platforms.files import descriptor_path


class ServedDirectory:
    """Keeps the cluster directory open, in order to tell a rename from a deletion.

    A rename invalidates the paths that nodes and tasks were started with. Another cluster may even take the old path.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        self._stat = os.fstat(self._descriptor)

    def close(self) -> None:
        os.close(self._descriptor)

    def is_in_place(self) -> bool:
        """Whether the directory is still at its original path, neither renamed nor deleted."""
        try:
            return self._is_at(self._path)
        except OSError:
            return True  # an I/O error does not mean that the directory is gone

    def renamed_to(self) -> Path | None:
        """Return the directory's new path, or None if it was not renamed or the system cannot report the path."""
        try:
            path = Path(descriptor_path(self._descriptor))
            return path if path != self._path and self._is_at(path) else None
        except OSError:
            return None

    def _is_at(self, path: Path) -> bool:
        """Whether `path` leads to the directory that this object holds open."""
        try:
            return os.path.samestat(os.stat(path), self._stat)
        except FileNotFoundError, NotADirectoryError:
            return False


class PresenceFiles:
    """Restores the files by which commands find the host, if they are lost.

    These are `host.lock`, `host.json` and `cluster.json`. Create this object while holding the lock. `report` is called
    with a message for each restored JSON file.

    A file also goes missing when the user deletes the whole directory. Restoring it then would make `rm -r` fail on a
    directory that is not empty. So files are restored only once the number of files has stopped falling.
    """

    def __init__(self, layout: Layout, report: Callable[[str], None]) -> None:
        self._layout = layout
        self._report = report
        self._lock_inode = lock_inode(layout.directory)  # the inode of the `host.lock` that this process has locked
        self._info: HostInfo | None = None  # what `host.json` should contain; None until `publish`
        self._file_count = 0  # the directory's file count at the previous check, or 0 if nothing was missing

    def publish(self, address: str, process: ProcessName, command_socket: str) -> None:
        """Publish the host's address in `host.json`. Raises OSError, after which `restore_missing` retries."""
        self._info = HostInfo.for_process(address, process, self._lock_inode, command_socket)
        write_info(self._layout, self._info)

    def publish_shutdown_limit(self, limit_s: float) -> None:
        """Add to `host.json` how long the shutdown may take. Raises OSError."""
        if self._info is not None:
            self._info = attrs.evolve(self._info, shutdown_limit_s=limit_s)
            if self._layout.host_info.exists():  # the directory may be half deleted
                write_info(self._layout, self._info)

    def restore_missing(self, manifest: Manifest) -> None:
        """Restore any missing file. The host calls this periodically, so a failed write is retried."""
        layout = self._layout
        is_info_intact = self._info is None or read_info(layout) == self._info
        if is_info_intact and layout.manifest.exists() and lock_inode(layout.directory) == self._lock_inode:
            self._file_count = 0
            return
        previous_count = self._file_count
        self._file_count = _count_files(layout.directory)
        if not previous_count:
            return  # The loss is new. The next check will show whether more files are disappearing.
        if self._file_count < previous_count:
            return  # The whole directory is probably being deleted.
        try:
            self._relock()
            if not layout.manifest.exists():
                write_manifest(layout, manifest)
                self._report(f"{layout.manifest.name} was deleted and has been restored")
            if self._info is not None and read_info(layout) != self._info:
                damage = "damaged" if layout.host_info.exists() else "deleted"
                write_info(layout, self._info)
                self._report(f"{layout.host_info.name} was {damage} and has been restored")
        except OSError:
            return

    def _relock(self) -> None:
        """Lock a new `host.lock` if ours was deleted, so that the next `up` does not start a second host."""
        if lock_inode(self._layout.directory) == self._lock_inode:
            return
        lock = os.open(self._layout.directory / LOCK_NAME, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, PRIVATE_FILE)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)  # held until this process exits
        except OSError:
            os.close(lock)
            raise
        self._lock_inode = os.fstat(lock).st_ino
        if self._info is not None:
            self._info = attrs.evolve(self._info, lock=self._lock_inode)


def _count_files(directory: Path) -> int:
    return sum(len(files) for _, _, files in os.walk(directory))
