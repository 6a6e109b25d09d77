"""Finds the cluster that holds a port that a service needs."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from swarmtui.agent.processes.port_holders import cluster_of_process
from swarmtui.datadir.host_info import parse_host_directory
from swarmtui.inspection.usage import pids_of_task
from swarmtui.platforms.listeners import find_listener
from swarmtui.platforms.psutil_errors import UNREADABLE


def host_at_port(port: int) -> Path | None:
    """Return the `.swarmtui/` of the cluster whose host forwards the port."""
    try:
        process = find_listener(port)
        return None if process is None else parse_host_directory(process.cmdline())
    except UNREADABLE:
        return None


def cluster_at_port(port: int, host: str = "") -> Path | None:
    """Return the `.swarmtui/` of the cluster whose host or task listens on the port.

    A cluster whose directory was renamed does not count, because it is shutting down.
    """
    try:
        process = find_listener(port, host)
        directory = None if process is None else cluster_of_process(process.pid)
        return directory if directory is not None and directory.is_dir() else None
    except UNREADABLE:
        return None


def task_process_at_port(port: int, main_pids: Iterable[int]) -> int:
    """Return the main process of the task that listens on the port, or 0 if it is none of these."""
    with suppress(*UNREADABLE):
        if listener := find_listener(port):
            return next((pid for pid in main_pids if listener.pid in pids_of_task(pid)), 0)
    return 0
