"""Stops a cluster whose host is still starting, suspended (SIGSTOP), unresponsive or dead.

wake_host        the host that is to be asked to shut down; None if there is none
signal_shutdown  one that cannot be asked (no descriptors left, a certificate that is lost) is signalled, which means the same
clear            there is no host (any more): ends what it left, while no other can be started
"""

from __future__ import annotations

import fcntl
import os
import signal
from pathlib import Path

import trio

from swarmtui.commands.machine.start_host import LOOK_S, START_LIMIT_S, HostFailed, explain_unseen
from swarmtui.datadir.files import PRIVATE_FILE
from swarmtui.datadir.host_info import HostInfo, is_held, running_host
from swarmtui.datadir.host_lock import LOCK_NAME
from swarmtui.datadir.layout import Layout
from swarmtui.engine.leftovers import remove_all_containers
from swarmtui.host import processes
from swarmtui.host.leftovers import end_leftovers, read_processes


async def wake_host(directory: Path, limit_s: float = START_LIMIT_S) -> HostInfo | None:
    """The host of this directory, awake. One that is only starting is awaited, and so is one whose `host.json` was lost, for
    it writes that again. Raises HostFailed if the directory is locked by a process that cannot be seen."""
    with trio.move_on_after(limit_s):
        while True:
            info = running_host(directory)
            if info is not None:
                _signal(info, signal.SIGCONT)
                return info
            if not is_held(directory):
                return None
            await trio.sleep(LOOK_S)
    raise HostFailed(explain_unseen(directory))


def signal_shutdown(info: HostInfo) -> None:
    """Shut down, without an answer."""
    _signal(info, signal.SIGTERM)


def _signal(info: HostInfo, number: signal.Signals) -> None:
    process = info.process.find()
    if process is not None:
        processes.send(process, number)


async def clear(directory: Path, cluster_id: str) -> list[str]:
    """Ends what runs without a host: nodes that have not noticed its end yet, or were stopped when it came, and tasks. What
    that was. Raises HostFailed if a host has come meanwhile."""
    found: list[str] = []
    layout = Layout(directory)
    lock = os.open(directory / LOCK_NAME, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, PRIVATE_FILE)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        await end_leftovers(read_processes(layout).values(), cluster_id, found.append)
        nodes = sorted(layout.nodes.iterdir()) if layout.nodes.is_dir() else []
        await remove_all_containers(nodes, cluster_id, found.append)
    except BlockingIOError:
        raise HostFailed(f"the cluster in {directory.parent} is still starting; try again") from None
    finally:
        os.close(lock)
    return found
