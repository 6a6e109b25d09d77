"""Measures the CPU, memory and disk usage of local tasks, including their child processes.

Memory that several processes share is counted by its share in each (PSS) where the system says so: workers that were forked share
most of it.
"""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping

import attrs
import psutil

from swarmtui.platforms.process_table import Process, Table, below
from swarmtui.platforms.processes import disk_bytes, proportional_bytes, scan


@attrs.frozen
class Usage:
    """Of one task. What grows (`cpu_s`, `read_bytes`, `written_bytes`) is counted from its start, and `at` is when it was read, in
    seconds by a clock that is never set."""

    at: float
    cpu_s: float = 0.0
    memory_bytes: int = 0
    read_bytes: int = 0
    written_bytes: int = 0
    processes: int = 0

    def cpu_percent(self, before: Usage) -> float:
        """Since an earlier look; 100 is one processor."""
        seconds = self.at - before.at
        return max(0.0, 100 * (self.cpu_s - before.cpu_s) / seconds) if seconds > 0 else 0.0

    network_bytes: tuple[int, int] | None = None  # received and sent; of processes nobody counts them


def memory_bytes_of_machine() -> int:
    return int(psutil.virtual_memory().total)


def usage_of(pids: Iterable[int]) -> Mapping[int, Usage]:
    """By the pid of each task's first process, without those that have ended. Blocking, for a look at every process there is."""
    table = scan()
    return {pid: _sum(_tree(table[pid], table)) for pid in pids if pid in table}


def pids_of_task(pid: int) -> list[int]:
    """All processes of the task whose first process this is."""
    table = scan()
    return sorted(process.pid for process in _tree(table[pid], table)) if pid and pid in table else []


def _tree(first: Process, table: Table) -> list[Process]:
    """With those that have lost their parent: they are still of the task's own session."""
    session = [process for process in table.values() if process.session == first.pid]
    return below([first, *session], table)


def _sum(rows: list[Process]) -> Usage:
    read, written = map(sum, zip(*map(disk_bytes, rows), strict=True))
    cpu_s = sum(row.cpu_s for row in rows)
    return Usage(time.monotonic(), cpu_s, sum(map(proportional_bytes, rows)), read, written, len(rows))
