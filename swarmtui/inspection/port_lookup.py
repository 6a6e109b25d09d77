"""Finds who holds a port. The agent, the host and the commands all ask here."""

import pwd
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

import psutil

from swarmtui.datadir.host_info import parse_host_directory
from swarmtui.inspection.port_holder import UNKNOWN_HOLDER, PortHolder
from swarmtui.inspection.usage import pids_of_task
from swarmtui.platforms import IS_MACOS
from swarmtui.platforms.ip_addresses import covers
from swarmtui.platforms.listeners import find_listener, linux_listeners
from swarmtui.platforms.psutil_errors import UNREADABLE

AIRPLAY_PORTS = (5000, 7000)  # used by macOS; 5000 is also the first port of a Procfile


def find_port_holder(port: int, host: str = "") -> PortHolder:
    """Return who listens on this TCP port, or UNKNOWN_HOLDER if nobody can be seen to.

    With `host`, only a listener counts that a connection to this IP address can reach.
    """
    with suppress(*UNREADABLE):
        if process := find_listener(port, host):
            return _read_holder(process, port)
    return _find_hidden_holder(port, host)


def find_holding_task(port: int, main_pids: Iterable[int]) -> int:
    """Return the main process of the task that holds the port, or 0 if it is none of these."""
    holder = find_port_holder(port)
    if not holder.pid:
        return 0
    return next((pid for pid in main_pids if holder.pid in pids_of_task(pid)), 0)


def cluster_of_process(pid: int) -> Path | None:
    """Return the `.swarmtui/` of the cluster whose host is this process or one of its ancestors.

    A cluster whose directory was renamed does not count, because it is shutting down.
    """
    with suppress(*UNREADABLE):
        process = psutil.Process(pid)
        for ancestor in (process, *process.parents()):
            if directory := parse_host_directory(ancestor.cmdline()):
                return directory if directory.is_dir() else None
    return None


def _read_holder(process: psutil.Process, port: int) -> PortHolder:
    """Raises one of UNREADABLE."""
    name = process.name()
    if IS_MACOS and port in AIRPLAY_PORTS and name == "ControlCenter":
        return PortHolder(process.pid, name, is_airplay=True)
    cluster = cluster_of_process(process.pid)
    is_host = parse_host_directory(process.cmdline()) is not None
    return PortHolder(process.pid, name, _working_directory(process), cluster, is_host)


def _working_directory(process: psutil.Process) -> str:
    try:
        return process.cwd()
    except UNREADABLE:
        return ""


def _find_hidden_holder(port: int, host: str) -> PortHolder:
    """Linux shows everyone whose a listener is, which is enough to recognize a server of the system."""
    for listener in linux_listeners(port):
        if not host or covers(listener.address, host):
            with suppress(KeyError):
                return PortHolder(user=pwd.getpwuid(listener.uid).pw_name)
    return UNKNOWN_HOLDER
