"""Waits for a host that is shutting down, for as long as its tasks' grace periods need."""

from pathlib import Path

import trio

from swarmtui.datadir.host_info import is_locked, running_host

EXIT_MARGIN_S = 90.0  # for what the host does besides stopping tasks, such as removing containers
POLL_INTERVAL_S = 0.01


async def wait_for_host_exit(directory: Path, margin_s: float = EXIT_MARGIN_S) -> bool:
    """Wait until no host holds the directory.

    Return False if one still does `margin_s` after the shutdown time limit that it has announced.
    """
    began = trio.current_time()
    with trio.move_on_after(margin_s) as waiting:
        while True:
            host = running_host(directory)
            if host is not None:
                waiting.deadline = began + host.shutdown_limit_s + margin_s
            elif not is_locked(directory):
                return True
            await trio.sleep(POLL_INTERVAL_S)
    return False
