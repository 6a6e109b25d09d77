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


def bound_addresses(process: psutil.Process, port: int) -> set[str]:
    """The addresses at which this process listens on the port. Raises psutil.Error, OSError."""
    listening = (one.laddr for one in process.net_connections("tcp") if one.status == psutil.CONN_LISTEN)
    return {address.ip for address in listening if address.port == port}


def _listens(pid: int, port: int) -> bool:
    try:
        return bool(bound_addresses(psutil.Process(pid), port))
    except (psutil.Error, OSError):  # gone, or another user's
        return False
