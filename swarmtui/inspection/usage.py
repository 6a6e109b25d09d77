"""Measures the CPU, memory and disk usage of local tasks, including their child processes.

Shared memory is divided among its users (PSS) where the system supports that, because forked workers share most of
theirs.
"""

import time
from collections import defaultdict
from collections.abc import Iterable, Mapping

import attrs
import psutil

from swarmtui.platforms.parenthood import ADOPTS_ORPHANS
from swarmtui.platforms.process_table import Process, with_descendants
from swarmtui.platforms.processes import disk_bytes, pss_memory_bytes, scan
from swarmtui.platforms.task_labels import label_for, read_label, read_mark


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
    return {pid: _total_usage(processes) for pid, processes in _processes_by_task(pids).items()}


def pids_of_task(pid: int) -> list[int]:
    return sorted(process.pid for process in _processes_by_task([pid]).get(pid, ()))


def _processes_by_task(pids: Iterable[int]) -> dict[int, list[Process]]:
    """Return the processes of the tasks that still run, including the orphans in their sessions and their daemons."""
    table = scan()
    main_processes = [table[pid] for pid in pids if pid and pid in table]
    adopters = {process.parent for process in main_processes} if ADOPTS_ORPHANS else {1}
    adopted_by_label = defaultdict(list)
    for process in table.values():
        if process.parent not in adopters or process.zombie:
            continue
        if label := _task_label(process):
            adopted_by_label[label].append(process)
    tasks = {}
    for main in main_processes:
        session = [process for process in table.values() if process.session == main.pid]
        tasks[main.pid] = with_descendants([main, *session, *adopted_by_label[_task_label(main)]], table)
    return tasks


def _task_label(process: Process) -> int:
    """Identify the process's task by the signs that the launcher uses (`launcher.trees`), or return 0."""
    mark = read_mark(process.pid)
    return label_for(mark) if mark else read_label(process.pid)


def _total_usage(processes: list[Process]) -> Usage:
    disk_totals = [disk_bytes(process) for process in processes]
    return Usage(
        at=time.monotonic(),
        cpu_s=sum(process.cpu_s for process in processes),
        memory_bytes=sum(map(pss_memory_bytes, processes)),
        read_bytes=sum(read for read, _ in disk_totals),
        written_bytes=sum(written for _, written in disk_totals),
        processes=len(processes),
    )
