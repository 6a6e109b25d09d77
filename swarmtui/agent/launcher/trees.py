"""Finds, kills and freezes the processes of a task. Part of the launcher: standard library only.

A task is the process that the launcher forked, and everything that came from it. The launcher is a child subreaper, so
a process that loses its parent becomes the launcher's own child and is never lost. Whose it was is told, in this order, by

1. descent: an ancestor is the task's first process;
2. the session: every task starts in its own (setsid), and a session's number is not used again while it has a member;
3. the mark `SWARMTUI_TASK` in its environment, for those that made a session of their own;
4. where that is gone, the label that every task starts with (`task_labels`).

An orphan without any of these belongs to no certain task. It is taken for a task's when no other task
that lives was there before it; the end of the launcher takes it in any case.

macOS has no subreaper, so the orphans of all programs go to process 1. There only the session or the mark makes one ours.

A number may be another process's the moment its owner has been reaped. So no signal is sent by number alone: a process
must be the one that was seen (the same start), and a group must have one such process.

A process that became another user's (`sudo`) is beyond us: it is found, and no signal of ours reaches it.
"""

from __future__ import annotations

import contextlib
import os
import signal
import time
from collections.abc import Callable, Container, Sequence

from swarmtui.agent.launcher.task_labels import label_for, label_of
from swarmtui.platforms.parenthood import ADOPTS_ORPHANS
from swarmtui.platforms.process_table import TICKS, Process, Table, below
from swarmtui.platforms.processes import child_pids, pids, read_process, scan, thread_starts, variable_of

MARK = "SWARMTUI_TASK"
FREEZE_PASSES_MAX = 20
MANY_THREADS = 50
KILL_ALL_PAUSE_MAX_S = 0.05
STUCK_AFTER_S = 10.0  # what lives so long after its SIGKILL waits in the kernel, for a disk or a network
STUCK_PAUSE_S = 1.0
KILL_CHILDREN_S = 0.05  # the short way to the end of all tasks; after it the thorough one
KILL_CHILDREN_PAUSE_S = 0.001
EMPTY_LOOKS_MAX = 20  # so many looks at a table that changes under our eyes, all finding nothing, are believed


def mark_of(pid: int) -> str:
    """The value of SWARMTUI_TASK that a process was started with, "" if it has none or may not be looked at."""
    return variable_of(pid, MARK)


class Root:
    """A task as this file sees it: its first process (dead or alive), its mark, and when it was started."""

    __slots__ = ("label", "mark", "pid", "start")

    def __init__(self, pid: int, mark: str, start: int) -> None:
        self.pid, self.mark, self.start = pid, mark, start
        self.label = label_for(mark)

    def is_marked(self, *processes: Process) -> bool | None:
        """Whether the first of them that tells whose it is, is this task's. None: no one tells."""
        mark = next((mark for process in processes if (mark := mark_of(process.pid))), "")
        if mark:
            return mark == self.mark
        label = next((label for process in processes if (label := label_of(process.pid))), 0)
        return label == self.label if label else None


def members(root: Root, others: list[Root], launcher: int, table: Table | None = None) -> list[Process]:
    """The living processes of a task, `others` being the tasks that live besides it. `table` is a fresh scan, if there
    is one already."""
    table = scan() if table is None else table
    owned = {other.pid for other in others}
    unclaimed_are_mine = not others
    found = []
    for process in table.values():
        if process.zombie or process.pid == launcher:
            continue
        top = _top(process, table, launcher)
        if top is None or top.pid in owned:
            continue
        if top.pid == root.pid or root.pid in (top.session, process.session):
            found.append(process)
        elif top.session not in owned:
            marked = root.is_marked(top, process)
            no_other = unclaimed_are_mine or all(other.start > top.start for other in others)
            if marked or (marked is None and no_other and top.start >= root.start):
                found.append(process)
    return list(dict.fromkeys(found + _orphans(table, {root.pid}, lambda mark: mark == root.mark)))


def _orphans(table: Table, sessions: Container[int], is_ours: Callable[[str], bool]) -> list[Process]:
    """Our processes that went to process 1, with their descendants. `is_ours` is given a mark."""
    if ADOPTS_ORPHANS:
        return []
    orphans = [process for process in table.values() if process.parent == 1 and process.pid != os.getpid()]
    ours = [one for one in orphans if one.session in sessions or ((mark := mark_of(one.pid)) and is_ours(mark))]
    return [process for process in below(ours, table) if not process.zombie]


def _top(process: Process, table: Table, launcher: int) -> Process | None:
    """The ancestor of a process that is a child of the launcher; None if it does not descend from the launcher."""
    for _ in range(len(table)):
        if process.parent == launcher:
            return process
        parent = table.get(process.parent)
        if parent is None:
            return None
        process = parent
    return None


def newcomers(roots: list[Root], launcher: int, within_s: float) -> dict[int, int]:
    """How many processes and threads each task has begun in the time before the last process of all began, by the pid of
    its first process."""
    table = scan()
    since = max((process.start for process in table.values()), default=0) - int(within_s * TICKS)
    found = {root.pid: 0 for root in roots}
    for process in table.values():
        top = None if process.zombie else _top(process, table, launcher)
        if top is None:
            continue
        owner = next((pid for pid in (top.pid, top.session, process.session) if pid in found), None)
        if owner is None:
            owner = next((root.pid for root in roots if root.is_marked(top)), None)
        if owner is not None:
            found[owner] += _new_threads(process, since)
    return found


def _new_threads(process: Process, since: int) -> int:
    """Threads have start times as processes have; those of a process that has few are not worth the look."""
    if process.start >= since:
        return process.threads
    if process.threads < MANY_THREADS:
        return 0
    return sum(start >= since for start in thread_starts(process.pid))


def out_of_reach(process: Process | Root) -> bool:
    """It became another user's, as `sudo` does: no signal of ours reaches it."""
    try:
        os.kill(process.pid, 0)
    except OSError as error:
        return isinstance(error, PermissionError)
    return False


def kill(processes: list[Process], launcher_group: int) -> None:
    """SIGKILL, groups first: the kernel kills a group at once, so a chain of forks inside of one cannot run away."""
    killed = {launcher_group, 0, 1}
    for process in processes:
        if process.group not in killed and is_there(process):
            killed.add(process.group)
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.killpg(process.group, signal.SIGKILL)
    send(processes, signal.SIGKILL)


def send(processes: list[Process], number: int) -> None:
    """A signal to each of them; those that have gone meanwhile are passed over."""
    for process in processes:
        if is_there(process):
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.kill(process.pid, number)


def is_there(process: Process) -> bool:
    """It is still in its group, and no other that was given its number."""
    now = read_process(process.pid)
    return now is not None and (now.start, now.group) == (process.start, process.group)


def freeze(root: Root, others: list[Root], launcher: int) -> None:
    """SIGSTOP to every process of a task: again until a look finds none that it has not stopped."""
    stopped: set[int] = set()
    for _ in range(FREEZE_PASSES_MAX):
        fresh = [process for process in members(root, others, launcher) if process.pid not in stopped]
        if not fresh:
            return
        send(fresh, signal.SIGSTOP)
        stopped.update(process.pid for process in fresh)


def thaw(root: Root, others: list[Root], launcher: int) -> None:
    send(members(root, others, launcher), signal.SIGCONT)


def kill_all(launcher: int, roots: Sequence[Root] = ()) -> list[int]:
    """SIGKILL to every descendant of the launcher, until there is none. Gives up only on those that are out of its reach,
    and names them: were it to end sooner, its orphans would be lost. `roots` are its tasks."""
    own_group = os.getpgrp()
    if ADOPTS_ORPHANS and _kill_children(launcher, own_group):
        return []
    sessions, marks = {root.pid for root in roots}, {root.mark for root in roots}
    pause_s, began = 0.0005, time.monotonic()
    empty = 0
    while True:
        if ADOPTS_ORPHANS:
            _kill_newest_first(launcher)
        table = scan()
        living = [process for process in table.values() if not process.zombie and _top(process, table, launcher)]
        living += _orphans(table, sessions, lambda mark: mark in marks)
        beyond = [process.pid for process in living if out_of_reach(process)]
        living = [process for process in living if process.pid not in beyond]
        empty = 0 if living else empty + 1
        if not living and (not table.vanished or empty == EMPTY_LOOKS_MAX):
            return beyond
        kill(living, own_group)
        _reap_all()
        time.sleep(pause_s)
        stuck = time.monotonic() > began + STUCK_AFTER_S
        pause_s = STUCK_PAUSE_S if stuck else min(pause_s * 2, KILL_ALL_PAUSE_MAX_S)


def _kill_children(launcher: int, own_group: int) -> bool:
    """Where the kernel lists our children, what is nearly always enough: kill them and their groups until we have no child,
    for a subreaper without a child has no descendant. A look at the whole process table costs a hundred times as much, at
    the very moment at which the other managers need the processor for an election. False: not all of them in time."""
    stop_at = time.monotonic() + KILL_CHILDREN_S
    while time.monotonic() < stop_at:
        if _reap_all():
            return True
        if (children := child_pids(launcher)) is None:
            return False
        kill([child for child in map(read_process, children) if child and not child.zombie], own_group)
        time.sleep(KILL_CHILDREN_PAUSE_S)
    return False


def _kill_newest_first(launcher: int) -> None:
    """Each child of the launcher, the moment it is seen. A process that hops (forks, ends, and its child makes a session
    and does the same) is an orphan of ours all the time, but gone before a whole scan has been looked through."""
    for pid in pids():
        process = read_process(pid)
        if process is not None and process.parent == launcher and not process.zombie:
            send([process], signal.SIGKILL)


def _reap_all() -> bool:
    """Collects every child that has ended. True if there is no child, living or dead."""
    try:
        while os.waitpid(-1, os.WNOHANG)[0]:
            continue
    except ChildProcessError:
        return True
    return False
