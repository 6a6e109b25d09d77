"""Starts a cluster's host unless it is running. Concurrent calls are safe."""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path

import trio

from swarmtui.datadir.files import PRIVATE_FILE, last_line
from swarmtui.datadir.host_info import HostInfo, is_held, is_same, read_info, running_host, served_directory
from swarmtui.datadir.host_lock import LOCKED_STATUS
from swarmtui.datadir.layout import Layout, locate
from swarmtui.engine.leftovers import forget_last_run
from swarmtui.host.forking.forks import TITLE_ROOM
from swarmtui.program import command as program_command

START_LIMIT_S = 20.0
LEAVE_LIMIT_S = 60.0  # longer than most tasks take to end
LOOK_S = 0.01  # between two looks at host.json
_TIME = re.compile(r"^[\d-]+ [\d:.]+ ")  # as `log` writes it


class HostFailed(Exception):
    """The host cannot be started; one sentence with what to do."""


def host_command(directory: Path) -> Sequence[str]:
    return program_command("swarmtui.host", str(directory), *TITLE_ROOM)


async def ensure_host(
    directory: Path, *, command: Callable[[Path], Sequence[str]] = host_command, limit_s: float = START_LIMIT_S
) -> HostInfo:
    """The host of this `.swarmtui/`, started if there is none; returns once it listens. The host is detached: it goes on
    when we end, in a session of its own, with our environment. Raises HostFailed."""
    layout = locate(directory)
    directory = layout.directory
    await _wait_for_leaving(directory)
    started: subprocess.Popen[bytes] | None = None
    with trio.move_on_after(limit_s):
        while True:
            info = running_host(directory)
            if info is not None:
                return info
            if started is None:
                forget_last_run(directory)
                started = _spawn(layout, command)
            elif (status := started.poll()) is not None:
                if status != LOCKED_STATUS:
                    raise HostFailed(_last_words(layout) or f"the host exited with code {status}")
                started = None  # another one is being started, or has not quite ended
            await trio.sleep(LOOK_S)
    if is_held(directory):
        raise HostFailed(explain_unseen(directory))
    raise HostFailed(f"the host did not respond within {limit_s:g} s; see {layout.host_log}")


async def _wait_for_leaving(directory: Path) -> None:
    """A host whose directory was renamed notices it, and ends in order: as long as the tasks' grace lets it."""
    with trio.move_on_after(LEAVE_LIMIT_S):
        while (info := running_host(directory)) is not None:
            served = served_directory(info)
            if served is None or is_same(served, directory):
                return
            await trio.sleep(LOOK_S)
        return
    raise HostFailed(
        f"{directory.parent} was renamed while running, and its cluster is still stopping; try again in a moment"
    )


def explain_unseen(directory: Path) -> str:
    """The directory is locked, and no host is to be found."""
    if read_info(Layout(directory)) is None:
        return f"a host has locked {directory} but is not listening yet; see {Layout(directory).host_log}"
    return (
        f"the cluster in {directory} is running in another container or on another "
        "machine that shares this directory; use it there, or stop it there first"
    )


def _last_words(layout: Layout) -> str:
    """Why it ended, as it wrote to its log, without the time of day."""
    return _TIME.sub("", last_line(layout.host_log), count=1)


async def wait_gone(directory: Path, limit_s: float) -> bool:
    """Returns when no host has this directory any more; False if one still does after the limit."""
    with trio.move_on_after(limit_s):
        while True:
            if running_host(directory) is None and not is_held(directory):
                return True
            await trio.sleep(LOOK_S)
    return False


def _spawn(layout: Layout, command: Callable[[Path], Sequence[str]]) -> subprocess.Popen[bytes]:
    if not layout.directory.is_dir():
        raise HostFailed(f"there is no cluster in {layout.directory.parent}; `swarmtui up` creates one")
    try:
        log = os.open(layout.host_log, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC, PRIVATE_FILE)
    except OSError as error:
        raise HostFailed(f"{layout.directory} is not writable: {error.strerror}") from None
    try:
        # It goes on for long, and must not stand in a directory that may have to be removed.
        return subprocess.Popen(
            command(layout.directory), stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd="/", start_new_session=True
        )
    except OSError as error:
        raise HostFailed(f"cannot start the host: {error.strerror}") from None
    finally:
        os.close(log)
