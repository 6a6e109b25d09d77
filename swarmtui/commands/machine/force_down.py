"""Stops a cluster whose host process is still starting, suspended (SIGSTOP), unresponsive or dead."""

import fcntl
import os
import signal
from pathlib import Path

import trio

from swarmtui.commands.machine.start_host import POLL_INTERVAL_S, START_LIMIT_S, HostFailed, locked_directory_message
from swarmtui.datadir.files import PRIVATE_FILE
from swarmtui.datadir.host_info import HostInfo, is_locked, running_host
from swarmtui.datadir.host_lock import LOCK_NAME
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.markers.given.private import forget_values
from swarmtui.engine.leftovers import remove_all_containers
from swarmtui.host import processes
from swarmtui.host.leftovers import kill_leftovers, read_processes
from swarmtui.util import file_status


async def wake_host(directory: Path, limit_s: float = START_LIMIT_S) -> HostInfo | None:
    """Find the directory's host and resume it with SIGCONT. Return None if there is no host.

    Waits for a host that is still starting, or that has yet to rewrite a lost `host.json`. Raises HostFailed if the
    directory is locked by a process that cannot be found.
    """
    with trio.move_on_after(limit_s):
        while True:
            info = running_host(directory)
            if info is not None:
                _signal_host(info, signal.SIGCONT)
                return info
            if not is_locked(directory):
                return None
            await trio.sleep(POLL_INTERVAL_S)
    raise HostFailed(locked_directory_message(directory))


def signal_shutdown(info: HostInfo) -> None:
    """Stop the host with SIGTERM. Unlike a request, this needs no free file descriptor or certificate."""
    _signal_host(info, signal.SIGTERM)


def _signal_host(info: HostInfo, signal_number: signal.Signals) -> None:
    process = info.process.find()
    if process is not None:
        processes.send_signal(process, signal_number)


async def clean_up_after_host(directory: Path, cluster_id: str) -> list[str]:
    """Kill the nodes, tasks and containers that have outlived their host, and return a description of each.

    Holds the host's lock meanwhile, so that no new host can start. Raises HostFailed if one already has.
    """
    descriptions: list[str] = []
    layout = Layout(directory)
    lock = os.open(directory / LOCK_NAME, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, PRIVATE_FILE)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        await kill_leftovers(read_processes(layout).values(), cluster_id, descriptions.append)
        forget_values(directory, cluster_id)
        nodes = sorted(layout.nodes.iterdir()) if file_status.is_directory(layout.nodes) else []
        await remove_all_containers(nodes, cluster_id, descriptions.append)
    except BlockingIOError:
        raise HostFailed(f"the cluster in {directory.parent} is still starting; try again") from None
    finally:
        os.close(lock)
    return descriptions
