"""Measures resource usage, cheaply enough to poll ten times a second. Part of the launcher: standard library only."""

from __future__ import annotations

from swarmtui.platforms.process_table import Process, Table
from swarmtui.platforms.processes import anonymous_bytes, child_pids, read_process, scan


def scan_below(launcher: int, skipped: set[int]) -> Table:
    """The launcher's descendants without the trees of `skipped`; the whole table where the kernel lists no children."""
    if (pending := child_pids(launcher)) is None:
        return scan()
    table = Table()
    while pending:
        pid = pending.pop()
        if pid not in skipped and pid not in table and (process := read_process(pid)) is not None:
            table[pid] = process
            pending += child_pids(pid) or ()
    return table


def cpu_s(processes: list[Process], table: Table) -> float:
    """With their children that have ended, whether those were collected yet or not."""
    pids = {process.pid for process in processes}
    uncollected: list[Process] = [row for row in table.values() if row.zombie and row.parent in pids]
    return sum(process.cpu_s for process in [*processes, *uncollected])


def exceeds_memory(processes: list[Process], limit_bytes: int) -> bool:
    """What forked workers share counts once. To know that the kernel walks all their pages, so the cheap sum comes first."""
    if sum(process.resident_bytes for process in processes) <= limit_bytes:
        return False
    return sum(map(anonymous_bytes, processes)) > limit_bytes
