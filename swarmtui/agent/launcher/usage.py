"""Measures resource usage, cheaply enough to poll ten times a second."""

from swarmtui.platforms.process_table import Process, ProcessTable
from swarmtui.platforms.processes import anonymous_memory_bytes, child_pids, read_process, scan


def scan_descendants(launcher: int, skipped: set[int]) -> ProcessTable:
    """Scan the launcher's descendants except the subtrees of `skipped`, or all processes if that is unsupported."""
    if (pending := child_pids(launcher)) is None:
        return scan()
    table = ProcessTable()
    while pending:
        pid = pending.pop()
        if pid in skipped or pid in table:
            continue
        process = read_process(pid)
        if process is not None:
            table[pid] = process
            pending += child_pids(pid) or ()
    return table


def cpu_s(processes: list[Process], table: ProcessTable) -> float:
    """Return the CPU time of the processes, including that of their exited children, reaped or not."""
    pids = {process.pid for process in processes}
    uncollected: list[Process] = [row for row in table.values() if row.zombie and row.parent in pids]
    return sum(process.cpu_s for process in [*processes, *uncollected])


def exceeds_memory(processes: list[Process], limit_bytes: int) -> bool:
    """Whether the processes use more than `limit_bytes`, counting shared pages once.

    An exact measurement makes the kernel walk all their pages, so a cheap upper bound is checked first.
    """
    if sum(process.resident_bytes for process in processes) <= limit_bytes:
        return False
    return sum(map(anonymous_memory_bytes, processes)) > limit_bytes
