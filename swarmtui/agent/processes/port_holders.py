"""Finds the process that holds a port that a task needs. All functions block."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

import psutil

from swarmtui.agent.processes.listeners import TaskListeners
from swarmtui.datadir.host_info import parse_host_directory
from swarmtui.platforms import IS_MACOS
from swarmtui.platforms.listeners import find_listener
from swarmtui.platforms.psutil_errors import UNREADABLE
from swarmtui.platforms.task_labels import read_mark

AIRPLAY_PORTS = (5000, 7000)  # used by macOS; 5000 is also the first port of a Procfile
AIRPLAY = "AirPlay Receiver; turn it off in System Settings or use another port (for a Procfile, set PORT)"


def describe_port_holder(port: int, host: str = "") -> str:
    """Describe the port's listener, as in `python3, process 123, in /home/ann/shop`, or return "" if unknown."""
    try:
        process = find_listener(port, host)
        if process is None:
            return ""
        if IS_MACOS and port in AIRPLAY_PORTS and process.name() == "ControlCenter":
            return AIRPLAY
        if directory := parse_host_directory(process.cmdline()):
            return f"the cluster in {directory.parent}"
        return describe_process(process)
    except UNREADABLE:
        return ""


def describe_process(process: psutil.Process) -> str:
    """Raises one of UNREADABLE."""
    return f"{process.name()}, process {process.pid}, in {process.cwd()}"


def name_process(process: psutil.Process) -> str:
    """Like `describe_process`, but short enough for a task's row. Raises one of UNREADABLE."""
    return f"{process.name()} (pid {process.pid})"


def cluster_of_process(pid: int) -> Path | None:
    """Return the `.swarmtui/` of the cluster whose host is this process or one of its ancestors."""
    with suppress(*UNREADABLE):
        process = psutil.Process(pid)
        for ancestor in (process, *process.parents()):
            if directory := parse_host_directory(ancestor.cmdline()):
                return directory
    return None


def describe_other_holder(port: int, task_pid: int) -> str:
    """Like `describe_port_holder`, but return "" if the listener may belong to the task with this main process."""
    listeners = TaskListeners(task_pid, read_mark(task_pid))
    if listeners.find(port):
        return ""
    holder = describe_port_holder(port)
    if not holder or listeners.search(port):  # the task's daemon, or the task has begun to listen meanwhile
        return ""
    return holder
