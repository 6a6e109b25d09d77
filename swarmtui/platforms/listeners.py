"""Which process listens on a TCP port."""

from __future__ import annotations

import psutil


def listener_of(port: int) -> psutil.Process | None:
    """The one with the lowest pid; None if there is none that this user may see. Raises psutil.Error, OSError."""
    try:
        pids = [
            one.pid
            for one in psutil.net_connections("tcp")
            if one.status == psutil.CONN_LISTEN and one.laddr and one.laddr.port == port and one.pid
        ]
    except psutil.AccessDenied:  # macOS lists all connections only for root
        pids = [pid for pid in psutil.pids() if _listens(pid, port)]
    return psutil.Process(min(pids)) if pids else None


def _listens(pid: int, port: int) -> bool:
    try:
        connections = psutil.Process(pid).net_connections("tcp")
    except (psutil.Error, OSError):  # gone, or another user's
        return False
    return any(one.status == psutil.CONN_LISTEN and one.laddr.port == port for one in connections)
