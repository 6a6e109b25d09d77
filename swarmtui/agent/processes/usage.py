"""Measures the CPU, memory and disk usage of local tasks, including their child processes.

Shared memory is divided among its users (PSS) where the system supports that, because forked workers share most of
theirs.
"""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping

import attrs
import psutil

from swarmtui.platforms.process_table import Process, Table, with_descendants
from swarmtui.platforms.processes import disk_bytes, pss_memory_bytes, scan


@attrs.frozen
class Usage:
    """One sample of a task's usage, taken at the monotonic time `at`. CPU time and I/O are totals since its start."""

    at: float
    cpu_s: float = 0.0
    memory_bytes: int = 0
    read_bytes: int = 0
    written_bytes: int = 0
    processes: int = 0
    network_bytes: tuple[int, int] | None = None  # (received, sent); None for processes

    def cpu_percent(self, before: Usage) -> float:
        """Return the CPU usage since an earlier sample, where 100 is one core."""
        seconds = self.at - before.at
        return max(0.0, 100 * (self.cpu_s - before.cpu_s) / seconds) if seconds > 0 else 0.0


def memory_bytes_of_machine() -> int:
    return int(psutil.virtual_memory().total)


def measure_usage(pids: Iterable[int]) -> Mapping[int, Usage]:
    """Return the usage of each task that still runs, keyed by the PID of its main process. Blocking."""
    table = scan()
    return {pid: _total_usage(_task_processes(table[pid], table)) for pid in pids if pid in table}


def pids_of_task(pid: int) -> list[int]:
    table = scan()
    return sorted(process.pid for process in _task_processes(table[pid], table)) if pid and pid in table else []


def _task_processes(main_process: Process, table: Table) -> list[Process]:
    """Return a task's processes, including the orphans in its session."""
    session = [process for process in table.values() if process.session == main_process.pid]
    return with_descendants([main_process, *session], table)


def _total_usage(rows: list[Process]) -> Usage:
    read, written = map(sum, zip(*map(disk_bytes, rows), strict=True))
    cpu_s = sum(row.cpu_s for row in rows)
    return Usage(time.monotonic(), cpu_s, sum(map(pss_memory_bytes, rows)), read, written, len(rows))
