"""Restores `host.lock`, `host.json` and `cluster.json` if they are lost, since commands need them to find the cluster.

Nothing is restored while the whole directory is being deleted, or `rm -r` would fail on a non-empty directory.
"""

from __future__ import annotations

import fcntl
import os
from collections.abc import Callable
from pathlib import Path

import attrs

from swarmtui.datadir.files import PRIVATE_FILE
from swarmtui.datadir.host_info import HostInfo, lock_number, read_info, write_info
from swarmtui.datadir.host_lock import LOCK_NAME
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.process_identity import ProcessName
from swarmtui.host.provision.node_directories import write_manifest
from swarmtui.objects.manifest import Manifest


class PresenceFiles:
    """The files that mark a running host. The host must hold the lock when it creates this object."""

    def __init__(self, layout: Layout, report: Callable[[str], None]) -> None:
        self._layout = layout
        self._report = report
        self._lock = lock_number(layout.directory)
        self._info: HostInfo | None = None
        self._files = 0  # the directory's file count at the previous check, or 0 if nothing was missing

    def publish(self, address: str, process: ProcessName, command_socket: str) -> None:
        """Publish the host's address in `host.json`. Raises OSError, in which case `restore_missing` retries the write."""
        self._info = HostInfo.at(address, process, self._lock, command_socket)
        write_info(self._layout, self._info)

    def restore_missing(self, manifest: Manifest) -> None:
        """Restore any missing file. The host calls this periodically, so a failed write is retried."""
        layout = self._layout
        found = self._info is None or read_info(layout) == self._info
        if found and layout.manifest.exists() and lock_number(layout.directory) == self._lock:
            self._files = 0
            return
        before, self._files = self._files, _count_files(layout.directory)
        if not before or self._files < before:
            return  # the whole directory may be in the middle of being deleted
        try:
            self._relock()
            if not layout.manifest.exists():
                write_manifest(layout, manifest)
                self._report(f"{layout.manifest.name} was deleted and has been restored")
            if self._info is not None and read_info(layout) != self._info:
                harm = "damaged" if layout.host_info.exists() else "deleted"
                write_info(layout, self._info)
                self._report(f"{layout.host_info.name} was {harm} and has been restored")
        except OSError:
            return

    def _relock(self) -> None:
        """Lock a new `host.lock` if ours was deleted, so that the next `up` does not start a second host."""
        if lock_number(self._layout.directory) == self._lock:
            return
        lock = os.open(self._layout.directory / LOCK_NAME, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, PRIVATE_FILE)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)  # held until this process exits
        except OSError:
            os.close(lock)
            raise
        self._lock = os.fstat(lock).st_ino
        if self._info is not None:
            self._info = attrs.evolve(self._info, lock=self._lock)


def _count_files(directory: Path) -> int:
    return sum(len(files) for _, _, files in os.walk(directory))
