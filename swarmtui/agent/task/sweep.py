"""Finds and kills the task processes that a dead node left running.

The last line of defence, for when a node *and* its launcher were killed at the same moment: then processes that left their
task's session live on under process 1. Used when a node starts, and by `up` and `down`. A process is ours only if it runs
as this user and its environment carries `SWARMTUI_TASK=<cluster id>/<node id>/<task id>` or, where a program has written
over that, it has the label that says the same (`task_labels`); what descends from it goes with it. Pids are never trusted
alone: psutil compares start times before each signal.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterable

import psutil

from swarmtui.agent.launcher import cgroups
from swarmtui.agent.launcher.task_labels import is_of, label_of
from swarmtui.agent.launcher.trees import MARK, mark_of
from swarmtui.platforms.process_table import Process as ProcessRow
from swarmtui.platforms.process_table import Table, below
from swarmtui.platforms.processes import is_same_user, read_process, scan
from swarmtui.platforms.psutil_errors import UNREADABLE
from swarmtui.util.threads import run_in_thread

SWEEP_LIMIT_S = 5.0
SWEEP_PAUSE_S = 0.005

__all__ = ["MARK", "find_marked", "kill_marked", "kill_marked_blocking", "mark_for"]


def mark_for(cluster_id: str, node_id: str, task_id: str) -> str:
    """The value of SWARMTUI_TASK in the environment of a task."""
    return f"{cluster_id}/{node_id}/{task_id}"


def find_marked(cluster_id: str, node_id: str | None = None) -> list[psutil.Process]:
    """The living processes of this cluster's (or this node's) tasks and their descendants, our own user's only. Never
    this process or one that it descends from, even if it was itself started inside of a task."""
    table = scan()
    spared = _ancestry(os.getpid(), table)
    marked = [row for row in table.values() if row.pid not in spared and _is_marked(row, cluster_id, node_id or "")]
    found = []
    for row in below(marked, table):
        if row.zombie or row.pid in spared:
            continue
        try:
            process = psutil.Process(row.pid)
        except UNREADABLE:
            continue
        again = read_process(row.pid)
        if again is not None and again.start == row.start:
            found.append(process)  # from here on psutil remembers its start time
    return found


def _prefix(cluster_id: str, node_id: str | None) -> str:
    return f"{cluster_id}/{node_id}/" if node_id else f"{cluster_id}/"


def _is_marked(row: ProcessRow, cluster_id: str, node_id: str) -> bool:
    if row.zombie or row.pid <= 1 or not is_same_user(row.pid):
        return False
    prefix = _prefix(cluster_id, node_id)
    mark = mark_of(row.pid)
    return mark.startswith(prefix) if mark else is_of(label_of(row.pid), cluster_id, node_id)


def _ancestry(pid: int, table: Table) -> set[int]:
    """A process and everything that it descends from."""
    line = {pid}
    while (row := table.get(pid)) is not None and row.parent not in line:
        pid = row.parent
        line.add(pid)
    return line


def kill_marked_blocking(cluster_id: str, node_id: str | None = None, *, limit_s: float = SWEEP_LIMIT_S) -> list[int]:
    """SIGKILL to all of them, until none is found or the time is up; their cgroups go too. The pids that were killed."""
    killed: set[int] = set()
    deadline = time.monotonic() + limit_s
    while found := find_marked(cluster_id, node_id):
        _kill(found)
        killed.update(process.pid for process in found)
        if time.monotonic() >= deadline:
            break
        time.sleep(SWEEP_PAUSE_S)
    cgroups.remove_left(_prefix(cluster_id, node_id))
    return sorted(killed)


def _kill(processes: Iterable[psutil.Process]) -> None:
    for process in processes:
        try:
            process.kill()
        except UNREADABLE:
            continue


async def kill_marked(cluster_id: str, node_id: str | None = None, *, limit_s: float = SWEEP_LIMIT_S) -> list[int]:
    """`kill_marked_blocking` off the event loop."""
    return await run_in_thread(lambda: kill_marked_blocking(cluster_id, node_id, limit_s=limit_s))
