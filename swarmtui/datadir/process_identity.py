"""Identifies a process by pid, start time and boot, because the system reuses pids.

A process is named by pid, boot and start, and nothing is believed of, or sent to, a process that does not agree in all
three. The start is counted by what no clock moves: in ticks since the boot on Linux, and since the start of process 1
on macOS.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any

import attrs
import psutil

from swarmtui.platforms import processes
from swarmtui.platforms.processes import start_ticks
from swarmtui.platforms.psutil_errors import UNREADABLE

START_TIME_TOLERANCE_S = 2.0  # where there are no ticks


@cache
def boot_id() -> str:
    """A text that is new after every boot of this machine, where the system has one."""
    return processes.boot_id() or "this boot"  # the time of the boot would move with the clock; pid and start must do


@attrs.frozen
class ProcessName:
    """One process for all time. `start_ticks` since the boot, 0 where the system does not count them; `start_time` in seconds
    since the epoch, as the clock was at that look: for people, and for where there are no ticks."""

    pid: int
    start_time: float
    boot_id: str
    start_ticks: int = 0

    @classmethod
    def of(cls, pid: int) -> ProcessName | None:
        """The name of a process that lives now; None if none has this pid."""
        try:
            return cls(pid, psutil.Process(pid).create_time(), boot_id(), start_ticks(pid))
        except UNREADABLE:
            return None

    @classmethod
    def read(cls, written: Mapping[str, Any], directory: Path) -> ProcessName:
        """As it was written to a file of this `.swarmtui/`. Raises KeyError, TypeError, ValueError."""
        pid, boot = int(written["pid"]), str(written["boot_id"])
        name = cls(pid, float(written["start_time"]), boot, int(written.get("start_ticks", 0)))
        if name.start_ticks or boot != boot_id():
            return name
        # Written by a version that went by the clock alone, which may have been set since.
        now = cls.of(pid)
        return now if now is not None and now.start_ticks and _names(pid, directory) else name

    @property
    def began(self) -> float:
        """Orders the processes of one boot: who has less was there first."""
        return self.start_ticks or self.start_time

    def find(self) -> psutil.Process | None:
        """The living process of this name (a zombie is not alive). What it returns checks itself before every signal."""
        if self.boot_id != boot_id() or self.pid <= 1:
            return None
        try:
            process = psutil.Process(self.pid)
            if not self._began_with(process):
                return None
            return None if process.status() == psutil.STATUS_ZOMBIE else process
        except UNREADABLE:
            return None

    def _began_with(self, process: psutil.Process) -> bool:
        if self.start_ticks:
            return start_ticks(self.pid) == self.start_ticks
        return abs(process.create_time() - self.start_time) <= START_TIME_TOLERANCE_S


def _names(pid: int, directory: Path) -> bool:
    """This process was started for this directory, or for one in it."""
    try:
        return any(word == str(directory) or word.startswith(f"{directory}/") for word in psutil.Process(pid).cmdline())
    except UNREADABLE:
        return False
