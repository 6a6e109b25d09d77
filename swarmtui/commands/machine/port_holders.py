"""Finds the process or cluster that holds a port that a service needs."""

from __future__ import annotations

from pathlib import Path

from swarmtui.agent.launcher.trees import read_mark
from swarmtui.agent.processes.listeners import TaskListeners
from swarmtui.datadir.host_info import parse_host_directory
from swarmtui.platforms import IS_MACOS
from swarmtui.platforms.listeners import find_listener
from swarmtui.platforms.psutil_errors import UNREADABLE

AIRPLAY_PORTS = (5000, 7000)  # used by macOS; 5000 is also the first port of a Procfile
AIRPLAY = "AirPlay Receiver; turn it off in System Settings or use another port (for a Procfile, set PORT)"


def describe_port_holder(port: int) -> str:
    """Describe the port's listener, as in `python3, process 123, in /home/ann/shop`, or return "" if unknown."""
    try:
        process = find_listener(port)
        if process is None:
            return ""
        if IS_MACOS and port in AIRPLAY_PORTS and process.name() == "ControlCenter":
            return AIRPLAY
        if directory := parse_host_directory(process.cmdline()):
            return f"the cluster in {directory.parent}"
        return f"{process.name()}, process {process.pid}, in {process.cwd()}"
    except UNREADABLE:
        return ""


def describe_other_port_holder(port: int, task_pid: int) -> str:
    """Describe the port's listener, or return "" if it may belong to the task with this main process."""
    listeners = TaskListeners(task_pid, read_mark(task_pid))
    if listeners.find(port):
        return ""
    holder = describe_port_holder(port)
    if holder and listeners.search(port):  # the task's daemon, or the task has begun to listen meanwhile
        return ""
    return holder


def host_at_port(port: int) -> Path | None:
    """Return the `.swarmtui/` of the cluster whose host forwards the port."""
    try:
        process = find_listener(port)
        return None if process is None else parse_host_directory(process.cmdline())
    except UNREADABLE:
        return None


def cluster_at_port(port: int) -> Path | None:
    """Return the `.swarmtui/` of the cluster whose host or task listens on the port.

    A cluster whose directory was renamed does not count, because it is shutting down.
    """
    try:
        process = find_listener(port)
        if process is None:
            return None
        for ancestor in (process, *process.parents()):
            if directory := parse_host_directory(ancestor.cmdline()):
                return directory if directory.is_dir() else None
    except UNREADABLE:
        return None
    return None
