"""Finds and kills the task processes that a dead node left running.

If a node and its launcher are killed together, the tasks' descendants can live on under PID 1. A starting node, `up`,
`down` and a task that needs their volume kill them. A process is killed, with its descendants, only if it runs as this
user and has `SWARMTUI_TASK=<cluster id>/<node id>/<task id>` or the equivalent label (`platforms.task_labels`). psutil
checks the start time before each signal, in case the PID was reused.
"""

import os
import time
from collections.abc import Iterable

import psutil

from swarmtui.agent.launcher import cgroups
from swarmtui.platforms.process_table import Process as ProcessRow
from swarmtui.platforms.process_table import ProcessTable, with_descendants
from swarmtui.platforms.processes import is_same_user, read_process, scan
from swarmtui.platforms.psutil_errors import UNREADABLE
from swarmtui.platforms.task_labels import MARK, label_belongs_to, label_for, read_label, read_mark
from swarmtui.util.threads import run_in_thread

SWEEP_LIMIT_S = 5.0
SWEEP_PAUSE_S = 0.005

__all__ = ["MARK", "find_marked", "kill_marked", "kill_marked_blocking", "mark_for"]


def mark_for(cluster_id: str, node_id: str, task_id: str) -> str:
    """Return the value of SWARMTUI_TASK for a task."""
    return f"{cluster_id}/{node_id}/{task_id}"


def find_marked(cluster_id: str, node_id: str | None = None, task_id: str = "") -> list[psutil.Process]:
    """Return the live processes of this cluster's tasks, or only a node's or one of them, and their descendants.

    This process and its ancestors are excluded, even if it was started inside a task.
    """
    table = scan()
    spared_pids = _pid_and_ancestors(os.getpid(), table)
    others = (row for row in table.values() if row.pid not in spared_pids)
    marked = [row for row in others if _is_marked(row, cluster_id, node_id or "", task_id)]
    processes = []
    for row in with_descendants(marked, table):
        if row.zombie or row.pid in spared_pids:
            continue
        try:
            process = psutil.Process(row.pid)
        except UNREADABLE:
            continue
        current_row = read_process(row.pid)
        if current_row is not None and current_row.start == row.start:
            processes.append(process)  # From here on, psutil guards against PID reuse.
    return processes


def _task_mark_prefix(cluster_id: str, node_id: str | None, task_id: str) -> str:
    return mark_for(cluster_id, node_id, task_id) if node_id else f"{cluster_id}/"


def _is_marked(row: ProcessRow, cluster_id: str, node_id: str, task_id: str) -> bool:
    """Whether the process is this user's and has a matching SWARMTUI_TASK or label. An empty ID matches any."""
    if row.zombie or row.pid <= 1 or not is_same_user(row.pid):
        return False
    prefix = _task_mark_prefix(cluster_id, node_id, task_id)
    if mark := read_mark(row.pid):
        return mark.startswith(prefix)
    label = read_label(row.pid)
    return label == label_for(prefix) if task_id else label_belongs_to(label, cluster_id, node_id)


def _pid_and_ancestors(pid: int, table: ProcessTable) -> set[int]:
    pids = {pid}
    row = table.get(pid)
    while row is not None and row.parent not in pids:
        pids.add(row.parent)
        row = table.get(row.parent)
    return pids


def kill_marked_blocking(
    cluster_id: str, node_id: str | None = None, task_id: str = "", *, limit_s: float = SWEEP_LIMIT_S
) -> list[int]:
    """Kill what `find_marked` finds, for up to `limit_s`, and remove the tasks' cgroups. Return the killed PIDs."""
    killed: set[int] = set()
    deadline = time.monotonic() + limit_s
    while processes := find_marked(cluster_id, node_id, task_id):
        _kill(processes)
        killed.update(process.pid for process in processes)
        if time.monotonic() >= deadline:
            break
        time.sleep(SWEEP_PAUSE_S)
    cgroups.remove_leftover_cgroups(_task_mark_prefix(cluster_id, node_id, task_id))
    return sorted(killed)


def _kill(processes: Iterable[psutil.Process]) -> None:
    for process in processes:
        try:
            process.kill()
        except UNREADABLE:
            continue


async def kill_marked(cluster_id: str, node_id: str | None = None, *, limit_s: float = SWEEP_LIMIT_S) -> list[int]:
    """Run `kill_marked_blocking` in a thread."""
    return await run_in_thread(lambda: kill_marked_blocking(cluster_id, node_id, limit_s=limit_s))
