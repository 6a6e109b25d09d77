"""A snapshot of the system's processes, in the same form on every system."""

import os

TICKS = os.sysconf("SC_CLK_TCK")  # per second


class Process:
    """One process. `start` is in clock ticks from a system-specific origin. Linux's `cpu_s` counts reaped children."""

    __slots__ = ("cpu_s", "group", "parent", "pid", "resident_bytes", "session", "start", "threads", "zombie")

    def __init__(
        self, pid: int, parent: int, group: int, session: int, start: int, zombie: bool, threads: int = 1
    ) -> None:
        self.pid = pid
        self.parent = parent
        self.group = group
        self.session = session
        self.start = start
        self.zombie = zombie
        self.threads = threads
        self.cpu_s = 0.0
        self.resident_bytes = 0


class ProcessTable(dict[int, Process]):
    """Processes by pid.

    A scan first lists all pids and then reads each process. `vanished_count` counts those that exited in between. If it
    is not 0, the table may lack a child that such a process forked just before it exited.
    """

    vanished_count = 0


def with_descendants(roots: list[Process], table: ProcessTable) -> list[Process]:
    children: dict[int, list[Process]] = {}
    for process in table.values():
        children.setdefault(process.parent, []).append(process)
    by_pid = {process.pid: process for process in roots}
    pending = list(by_pid)
    while pending:
        for child in children.get(pending.pop(), ()):
            if child.pid not in by_pid:
                by_pid[child.pid] = child
                pending.append(child.pid)
    return list(by_pid.values())
