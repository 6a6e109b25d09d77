"""Identifies a process by pid, start time and boot ID, because the system reuses pids.

A process is trusted or signalled only if all three match. The start time does not depend on the wall clock: it counts
ticks since the boot on Linux, and since the start of process 1 on macOS.
"""

from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any

import attrs
import psutil

from swarmtui.platforms import processes
from swarmtui.platforms.processes import start_ticks
from swarmtui.platforms.psutil_errors import UNREADABLE

START_TIME_TOLERANCE_S = 2.0  # used if `start_ticks` is unknown


@cache
def boot_id() -> str:
    """Return an ID that changes with every boot, or a constant if the system has none."""
    return processes.boot_id() or "this boot"  # not the boot time, which moves with the clock


@attrs.frozen
class ProcessName:
    """The unique identity of a process.

    `start_ticks` counts from the boot, and is 0 if unknown. `start_time` is the wall-clock start, for display and as a
    fallback.
    """

    pid: int
    start_time: float
    boot_id: str
    start_ticks: int = 0

    @classmethod
    def of(cls, pid: int) -> ProcessName | None:
        """Return the identity of the process with this pid, or None if there is none."""
        try:
            return cls(pid, psutil.Process(pid).create_time(), boot_id(), start_ticks(pid))
        except UNREADABLE:
            return None

    @classmethod
    def from_json(cls, fields: Mapping[str, Any], cluster_directory: Path) -> ProcessName:
        """Parse an identity from a file in this `.swarmtui/`. Raises KeyError, TypeError or ValueError."""
        pid = int(fields["pid"])
        boot = str(fields["boot_id"])
        name = cls(pid, float(fields["start_time"]), boot, int(fields.get("start_ticks", 0)))
        if name.start_ticks or boot != boot_id():
            return name
        # An older version recorded only the wall-clock time, and the clock may have been set since.
        current = cls.of(pid)
        if current is not None and current.start_ticks and _command_line_mentions(pid, cluster_directory):
            return current
        return name

    @property
    def start_sort_key(self) -> float:
        """A sort key that orders processes by start time, within one boot."""
        return self.start_ticks or self.start_time

    def find(self) -> psutil.Process | None:
        """Return the process, or None if it has exited or is a zombie. psutil guards signals against pid reuse."""
        if self.boot_id != boot_id() or self.pid <= 1:
            return None
        try:
            process = psutil.Process(self.pid)
            if not self._has_same_start(process):
                return None
            return None if process.status() == psutil.STATUS_ZOMBIE else process
        except UNREADABLE:
            return None

    def _has_same_start(self, process: psutil.Process) -> bool:
        if self.start_ticks:
            return start_ticks(self.pid) == self.start_ticks
        return abs(process.create_time() - self.start_time) <= START_TIME_TOLERANCE_S


def _command_line_mentions(pid: int, directory: Path) -> bool:
    try:
        arguments = psutil.Process(pid).cmdline()
        return any(argument == str(directory) or argument.startswith(f"{directory}/") for argument in arguments)
    except UNREADABLE:
        return False
