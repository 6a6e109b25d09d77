"""Reads the process table. `procfs` and `portable` define the same functions; `procfs` documents them."""

import sys

from swarmtui.platforms.process_table import ProcessTable

if sys.platform == "linux":
    from swarmtui.platforms import procfs as _system
else:
    from swarmtui.platforms import portable as _system

LIBRARY_PATH = _system.LIBRARY_PATH
pids = _system.pids
child_pids = _system.child_pids
read_process = _system.read_process
thread_start_times = _system.thread_start_times
read_variable = _system.read_variable
is_same_user = _system.is_same_user
anonymous_memory_bytes = _system.anonymous_memory_bytes
pss_memory_bytes = _system.pss_memory_bytes
disk_bytes = _system.disk_bytes
start_ticks = _system.start_ticks
boot_id = _system.boot_id

ANCESTORS_MAX = 64


def scan() -> ProcessTable:
    """Read every process, the newest first."""
    table = ProcessTable()
    try:
        all_pids = pids()
    except OSError:  # out of file descriptors
        table.vanished_count = 1  # so that callers do not take the empty table for a complete one
        return table
    for pid in all_pids:
        process = read_process(pid)
        if process is not None:
            table[pid] = process
        else:
            table.vanished_count += 1
    return table


def pid_and_ancestors(pid: int) -> list[int]:
    """Return the pid, its parent's, and so on, without process 1."""
    ancestry = [pid]
    while len(ancestry) < ANCESTORS_MAX:
        process = read_process(ancestry[-1])
        if process is None or process.parent <= 1:
            break
        ancestry.append(process.parent)
    return ancestry
