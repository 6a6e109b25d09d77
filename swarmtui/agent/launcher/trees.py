"""Finds, kills and freezes the processes of a task.

A task consists of its *root*, the main process that the launcher forked, and all the root's descendants. An *orphan* is
a process whose parent has exited. The launcher is a child subreaper, so every orphan becomes its child, and the process
tree no longer shows which task it came from. A process is attributed to a task by the first of these that applies:
1. It descends from the task's main process.
2. It is in the task's session. Each task starts its own, and a session ID is not reused while it has members.
3. Its environment has the task's *mark*, the value of SWARMTUI_TASK.
4. It has the task's *label*, a number that survives even if a program overwrites its environment (`task_labels`).

If none of these applies, an orphan is attributed to the only live task that is older than it. Any remaining orphan is
killed when the launcher exits. macOS has no subreaper, so there orphans go to PID 1 and are found only by session or
mark.

A PID can be reused as soon as its process is reaped, so a process's start time is checked before it or its group is
signalled. A process that switched to another user (`sudo`) is found but cannot be signalled.
"""

import contextlib
import os
import signal
import time
from collections.abc import Callable, Container, Sequence

from swarmtui.platforms.parenthood import ADOPTS_ORPHANS
from swarmtui.platforms.process_table import TICKS, Process, ProcessTable, with_descendants
from swarmtui.platforms.processes import child_pids, pids, read_process, scan, thread_start_times
from swarmtui.platforms.task_labels import label_for, read_label, read_mark

FREEZE_PASSES_MAX = 20  # scans for processes that were forked while the others were being stopped
INSPECTED_THREADS_MIN = 50  # an old process needs this many threads before their start times are read
KILL_ALL_PAUSE_MIN_S = 0.0005  # the first pause between the scans of `kill_all`, which then doubles
KILL_ALL_PAUSE_MAX_S = 0.05
STUCK_AFTER_S = 10.0  # A process that survives SIGKILL for this long is blocked on disk or network I/O.
STUCK_PAUSE_S = 1.0  # between scans, after STUCK_AFTER_S
KILL_CHILDREN_S = 0.05  # time limit for the fast path of `kill_all`
KILL_CHILDREN_PAUSE_S = 0.001
EMPTY_SCANS_MAX = 20  # a scan can miss a process, so up to this many must find nothing


class RootProcess:
    """A task's identity: the PID and start time of its main process, which may have exited, and its mark and label."""

    __slots__ = ("label", "mark", "pid", "start")

    def __init__(self, pid: int, mark: str, start: int) -> None:
        self.pid = pid
        self.mark = mark
        self.start = start
        self.label = label_for(mark)

    def is_task_of(self, *processes: Process) -> bool | None:
        """Whether these related processes belong to this task, or None if none of them has a mark or a label.

        The first mark among them decides. If none has a mark, the first label does.
        """
        for process in processes:
            if mark := read_mark(process.pid):
                return mark == self.mark
        for process in processes:
            if label := read_label(process.pid):
                return label == self.label
        return None


def task_processes(
    root: RootProcess, other_roots: list[RootProcess], launcher_pid: int, table: ProcessTable | None = None
) -> list[Process]:
    """Return the live processes of the task whose main process is `root`.

    `other_roots` are those of all other live tasks. `table` is a fresh scan, if the caller has one.
    """
    table = scan() if table is None else table
    other_root_pids = {other.pid for other in other_roots}
    processes = []
    for process in table.values():
        if process.zombie or process.pid == launcher_pid:
            continue
        top = _top_ancestor(process, table, launcher_pid)  # a task's root, or an orphan that the launcher has adopted
        if top is None or top.pid in other_root_pids:
            continue
        # A root leads its task's session, so the session's ID is the root's PID.
        if top.pid == root.pid or root.pid in (top.session, process.session):
            processes.append(process)
        elif top.session not in other_root_pids:
            has_task_mark = root.is_task_of(top, process)
            # A process cannot come from a task that started after it, which may leave only this task.
            is_only_older_task = top.start >= root.start and all(other.start > top.start for other in other_roots)
            if has_task_mark or (has_task_mark is None and is_only_older_task):
                processes.append(process)
    processes += _find_orphans(table, {root.pid}, lambda mark: mark == root.mark)
    return list(dict.fromkeys(processes))


def _find_orphans(table: ProcessTable, sessions: Container[int], is_task_mark: Callable[[str], bool]) -> list[Process]:
    """Return the tasks' orphans that PID 1 has adopted, with their descendants.

    An orphan counts if it is in one of `sessions`, or if `is_task_mark` accepts its mark. On Linux there are none,
    because the launcher adopts them instead.
    """
    if ADOPTS_ORPHANS:
        return []

    def matches(orphan: Process) -> bool:
        if orphan.session in sessions:
            return True
        mark = read_mark(orphan.pid)
        return bool(mark) and is_task_mark(mark)

    orphans = [process for process in table.values() if process.parent == 1 and process.pid != os.getpid()]
    matching_orphans = [orphan for orphan in orphans if matches(orphan)]
    return [process for process in with_descendants(matching_orphans, table) if not process.zombie]


def _top_ancestor(process: Process, table: ProcessTable, launcher_pid: int) -> Process | None:
    """Return the process's ancestor (or itself) that is a direct child of the launcher, or None."""
    for _ in range(len(table)):
        if process.parent == launcher_pid:
            return process
        parent = table.get(process.parent)
        if parent is None:
            return None
        process = parent
    return None


def count_new_threads(roots: list[RootProcess], launcher_pid: int, within_s: float) -> dict[int, int]:
    """Count each task's new processes and threads, keyed by the PID of its main process.

    "New" means at most `within_s` older than the system's newest process.
    """
    table = scan()
    since = max((process.start for process in table.values()), default=0) - int(within_s * TICKS)
    counts = {root.pid: 0 for root in roots}
    for process in table.values():
        top = None if process.zombie else _top_ancestor(process, table, launcher_pid)
        if top is None:
            continue
        owner = next((pid for pid in (top.pid, top.session, process.session) if pid in counts), None)
        if owner is None:
            owner = next((root.pid for root in roots if root.is_task_of(top)), None)
        if owner is not None:
            counts[owner] += _count_threads_since(process, since)
    return counts


def _count_threads_since(process: Process, since: int) -> int:
    """Count the process's threads that started at or after `since`, which is in clock ticks.

    If the process itself is older, each thread's start time has to be read from its own file. That is done only for a
    process with many threads; any other counts as 0.
    """
    if process.start >= since:
        return process.threads
    if process.threads < INSPECTED_THREADS_MIN:
        return 0
    return sum(start >= since for start in thread_start_times(process.pid))


def is_unkillable(process: Process | RootProcess) -> bool:
    """Whether the process cannot be signalled because it switched to another user, as with `sudo`."""
    try:
        os.kill(process.pid, 0)
    except OSError as error:
        return isinstance(error, PermissionError)
    return False


def kill(processes: list[Process], launcher_group: int) -> None:
    """Kill the processes, whole groups first. Killing a group is atomic, so a fork loop cannot escape it."""
    skipped_groups = {launcher_group, 0, 1}  # To `killpg`, 0 means our own group, and 1 may mean every process.
    for process in processes:
        if process.group not in skipped_groups and _is_same_process(process):
            skipped_groups.add(process.group)
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.killpg(process.group, signal.SIGKILL)
    send_signal(processes, signal.SIGKILL)


def send_signal(processes: list[Process], number: int) -> None:
    for process in processes:
        if _is_same_process(process):
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.kill(process.pid, number)


def _is_same_process(process: Process) -> bool:
    """Whether the process still exists in the same group, and its PID has not been reused."""
    current = read_process(process.pid)
    return current is not None and (current.start, current.group) == (process.start, process.group)


def freeze(root: RootProcess, other_roots: list[RootProcess], launcher_pid: int) -> None:
    """Send SIGSTOP to all processes of a task, rescanning until no new one appears."""
    stopped: set[int] = set()
    for _ in range(FREEZE_PASSES_MAX):
        new_processes = [
            process for process in task_processes(root, other_roots, launcher_pid) if process.pid not in stopped
        ]
        if not new_processes:
            return
        send_signal(new_processes, signal.SIGSTOP)
        stopped.update(process.pid for process in new_processes)


def thaw(root: RootProcess, other_roots: list[RootProcess], launcher_pid: int) -> None:
    send_signal(task_processes(root, other_roots, launcher_pid), signal.SIGCONT)


def kill_all(launcher_pid: int, roots: Sequence[RootProcess] = ()) -> list[int]:
    """Kill all descendants of the launcher. Return the PIDs that belong to another user and cannot be killed.

    This waits as long as it takes, because surviving orphans could not be found after the launcher has exited. The
    tasks' `roots` are needed only on macOS, to recognise their orphans under PID 1.
    """
    own_group = os.getpgrp()
    if ADOPTS_ORPHANS and _kill_children(launcher_pid, own_group):
        return []
    sessions = {root.pid for root in roots}
    marks = {root.mark for root in roots}
    pause_s = KILL_ALL_PAUSE_MIN_S
    began = time.monotonic()
    empty_scans = 0
    while True:
        if ADOPTS_ORPHANS:
            _kill_newest_first(launcher_pid)
        table = scan()
        living = [
            process for process in table.values() if not process.zombie and _top_ancestor(process, table, launcher_pid)
        ]
        living += _find_orphans(table, sessions, lambda mark: mark in marks)
        unkillable = [process.pid for process in living if is_unkillable(process)]
        living = [process for process in living if process.pid not in unkillable]
        empty_scans = 0 if living else empty_scans + 1
        # A process that exited during the scan may have forked a child that the scan missed.
        is_scan_trusted = not table.vanished_count or empty_scans == EMPTY_SCANS_MAX
        if not living and is_scan_trusted:
            return unkillable
        kill(living, own_group)
        _reap_all()
        time.sleep(pause_s)
        is_stuck = time.monotonic() > began + STUCK_AFTER_S
        pause_s = STUCK_PAUSE_S if is_stuck else min(pause_s * 2, KILL_ALL_PAUSE_MAX_S)


def _kill_children(launcher_pid: int, own_group: int) -> bool:
    """Kill the launcher's children and their groups until none is left. Return False if that does not work in time.

    This nearly always kills all descendants, because the launcher adopts every orphan. Scanning the process table would
    cost a hundred times as much CPU, which the other managers may need for an election.
    """
    stop_at = time.monotonic() + KILL_CHILDREN_S
    while time.monotonic() < stop_at:
        if _reap_all():
            return True
        if (children := child_pids(launcher_pid)) is None:
            return False
        kill([child for child in map(read_process, children) if child and not child.zombie], own_group)
        time.sleep(KILL_CHILDREN_PAUSE_S)
    return False


def _kill_newest_first(launcher_pid: int) -> None:
    """Kill each child of the launcher as soon as it is seen, without finishing the scan first.

    A process that repeatedly forks, exits and calls setsid has a new PID by the time a full scan is done.
    """
    for pid in pids():
        process = read_process(pid)
        if process is not None and process.parent == launcher_pid and not process.zombie:
            send_signal([process], signal.SIGKILL)


def _reap_all() -> bool:
    """Reap all exited children. Return True if no child is left."""
    try:
        while os.waitpid(-1, os.WNOHANG)[0]:
            continue
    except ChildProcessError:
        return True
    return False
