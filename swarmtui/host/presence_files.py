"""Restores `host.lock`, `host.json` and `cluster.json` if they are lost, since commands need them to find a running cluster.

Not while the whole directory is being deleted, which is an order to end: `rm -r` would fail at the very last.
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
    """Of one host, which holds the lock when this is made."""

    def __init__(self, layout: Layout, tell: Callable[[str], None]) -> None:
        self._layout = layout
        self._tell = tell
        self._lock = lock_number(layout.directory)
        self._info: HostInfo | None = None
        self._files = 0  # in the whole directory, when something was missing last

    def listen(self, address: str, process: ProcessName, command_socket: str) -> None:
        """The host is there for others from now on. Raises OSError: then `keep` will write it."""
        self._info = HostInfo.at(address, process, self._lock, command_socket)
        write_info(self._layout, self._info)

    def keep(self, manifest: Manifest) -> None:
        """Now and then: puts back what is missing. What cannot be written is tried again with the next look."""
        layout = self._layout
        found = self._info is None or read_info(layout) == self._info
        if found and layout.manifest.exists() and lock_number(layout.directory) == self._lock:
            self._files = 0
            return
        before, self._files = self._files, _count_files(layout.directory)
        if not before or self._files < before:
            return  # it may be only the first that goes
        try:
            self._take_lock()
            if not layout.manifest.exists():
                write_manifest(layout, manifest)
                self._tell(f"{layout.manifest.name} was deleted and has been restored")
            if self._info is not None and read_info(layout) != self._info:
                harm = "damaged" if layout.host_info.exists() else "deleted"
                write_info(layout, self._info)
                self._tell(f"{layout.host_info.name} was {harm} and has been restored")
        except OSError:
            return

    def _take_lock(self) -> None:
        """What we hold has no name any more: hold what the next `up` would find."""
        if lock_number(self._layout.directory) == self._lock:
            return
        lock = os.open(self._layout.directory / LOCK_NAME, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, PRIVATE_FILE)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)  # until this process ends
        except OSError:
            os.close(lock)
            raise
        self._lock = os.fstat(lock).st_ino
        if self._info is not None:
            self._info = attrs.evolve(self._info, lock=self._lock)


def _count_files(directory: Path) -> int:
    return sum(len(files) for _, _, files in os.walk(directory))
