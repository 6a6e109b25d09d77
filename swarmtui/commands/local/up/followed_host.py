"""Tells `up --foreground` what has become of the host that it began with."""

import enum
from pathlib import Path

from swarmtui.commands.cluster.waiting.polling import Poller
from swarmtui.commands.framework.machine_api import Machine
from swarmtui.datadir.host_info import read_info
from swarmtui.datadir.layout import Layout


class HostState(enum.Enum):
    RUNNING = enum.auto()
    STOPPING = enum.auto()
    STOPPED = enum.auto()
    DIED = enum.auto()  # it ended without finishing a shutdown


class FollowedHost:
    """The process that serves a directory now. A host that a later `up` starts there is another one."""

    def __init__(self, machine: Machine, directory: Path) -> None:
        self._machine = machine
        self._layout = Layout(directory)
        info = read_info(self._layout)
        self._process = None if info is None else info.process

    def state(self) -> HostState:
        is_alive = self._is_alive()
        # A host deletes its file just before it exits, so read the file last.
        info = read_info(self._layout)
        if info is None or info.process != self._process:
            return HostState.RUNNING if is_alive else HostState.STOPPED
        if not is_alive:
            return HostState.DIED
        return HostState.STOPPING if info.shutdown_limit_s else HostState.RUNNING

    async def wait_for_shutdown(self) -> None:
        """Wait until the host has begun to stop, or has ended."""
        async for _ in Poller():
            if self.state() is not HostState.RUNNING:
                return

    async def wait_for_exit(self) -> None:
        async for _ in Poller():
            if not self._is_alive():
                return

    def _is_alive(self) -> bool:
        if self._process is None:
            return self._machine.is_running(self._layout.directory)
        return self._process.find() is not None
