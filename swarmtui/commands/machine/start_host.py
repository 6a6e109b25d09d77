"""Starts a cluster's host process, which runs the nodes, unless it is running. Concurrent calls are safe."""

import errno
import os
import re
import subprocess
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path

import trio

from swarmtui import tentative
from swarmtui.commands.machine.early_host import assign_early_host, release_early_host
from swarmtui.datadir.files import PRIVATE_FILE, last_line
from swarmtui.datadir.host_info import HostInfo, is_locked, is_same_directory, read_info, running_host, served_directory
from swarmtui.datadir.host_lock import LOCKED_STATUS
from swarmtui.datadir.layout import Layout, locate
from swarmtui.datadir.markers.exited import clear_exited_marker
from swarmtui.host.forking.forks import TITLE_ROOM
from swarmtui.program import command as program_command

START_LIMIT_S = 20.0
RENAMED_HOST_TIMEOUT_S = 60.0  # longer than most tasks take to stop
POLL_INTERVAL_S = 0.01
PROBE_BYTES = 4096  # one block, as `host.json` needs
_TIME = re.compile(r"^[\d-]+ [\d:.]+ ")  # the timestamp of a line in the host's log


class HostFailed(Exception):
    """The host cannot be started. The message says what to do."""


def host_command(directory: Path) -> Sequence[str]:
    return program_command("swarmtui.host", str(directory), *TITLE_ROOM)


async def ensure_host(
    directory: Path, *, command: Callable[[Path], Sequence[str]] = host_command, limit_s: float = START_LIMIT_S
) -> HostInfo:
    """Start the host of this `.swarmtui/` unless it is running, and wait until it listens. Raises HostFailed.

    The host inherits our environment and runs in its own session, so it outlives this process.
    """
    try:
        return await _ensure_host(locate(directory), command, limit_s)
    finally:
        release_early_host()


async def _ensure_host(layout: Layout, command: Callable[[Path], Sequence[str]], limit_s: float) -> HostInfo:
    directory = layout.directory
    await _wait_for_host_exit_after_rename(directory)
    process: subprocess.Popen[bytes] | None = None
    with trio.move_on_after(limit_s):
        while True:
            info = running_host(directory)
            if info is not None:
                if process is not None and process.pid != info.pid:
                    # Another command has started a host first. Ours is waiting for the lock, and would start the
                    # cluster again if a `down` released the lock soon.
                    process.kill()
                    process.wait()
                return info
            if process is None:
                tentative.require_own_process()  # the host would inherit the warm process's cgroup
                _fail_if_disk_is_full(directory)
                clear_exited_marker(directory)
                process = _spawn_host(layout, command)
            elif (status := process.poll()) is not None:
                if status != LOCKED_STATUS:
                    _fail_if_disk_is_full(directory)
                    raise HostFailed(_last_log_line(layout) or f"the host exited with code {status}")
                process = None  # another host is starting or has not quite exited
            await trio.sleep(POLL_INTERVAL_S)
    _fail_if_disk_is_full(directory)
    if is_locked(directory):
        raise HostFailed(locked_directory_message(directory))
    raise HostFailed(f"the host did not respond within {limit_s:g} s; see {layout.host_log}")


def _fail_if_disk_is_full(directory: Path) -> None:
    """Raise HostFailed if there is no room. The host cannot report that, as it can write neither address nor log."""
    try:
        with tempfile.TemporaryFile(dir=directory, buffering=0) as probe:
            os.pwrite(probe.fileno(), bytes(PROBE_BYTES), 0)
    except OSError as error:
        if error.errno in (errno.ENOSPC, errno.EDQUOT):
            raise HostFailed(f"cannot write to {directory}: {error.strerror}; free some space on its disk") from None


async def _wait_for_host_exit_after_rename(directory: Path) -> None:
    """If the directory was renamed while its host process was running, wait until that process exits."""
    with trio.move_on_after(RENAMED_HOST_TIMEOUT_S):
        while (info := running_host(directory)) is not None:
            host_directory = served_directory(info)
            if host_directory is None or is_same_directory(host_directory, directory):
                return
            await trio.sleep(POLL_INTERVAL_S)
        return
    raise HostFailed(
        f"{directory.parent} was renamed while running, and its cluster is still stopping; try again in a moment"
    )


def locked_directory_message(directory: Path) -> str:
    if read_info(Layout(directory)) is None:
        return f"a host has locked {directory} but is not listening yet; see {Layout(directory).host_log}"
    return (
        f"the cluster in {directory} is running in another container or on another machine that shares this directory; "
        "use it there, or stop it there first"
    )


def _last_log_line(layout: Layout) -> str:
    return _TIME.sub("", last_line(layout.host_log), count=1)


def _spawn_host(layout: Layout, command: Callable[[Path], Sequence[str]]) -> subprocess.Popen[bytes]:
    if not layout.directory.is_dir():
        raise HostFailed(f"there is no cluster in {layout.directory.parent}; `swarmtui up` creates one")
    try:
        log = os.open(layout.host_log, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC, PRIVATE_FILE)
    except OSError as error:
        raise HostFailed(f"{layout.directory} is not writable: {error.strerror}") from None
    try:
        # The host is long-lived, so its working directory must not be one that the user may want to remove.
        return assign_early_host(layout.directory, log) or subprocess.Popen(
            command(layout.directory), stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd="/", start_new_session=True
        )
    except OSError as error:
        raise HostFailed(f"cannot start the host: {error.strerror}") from None
    finally:
        os.close(log)
