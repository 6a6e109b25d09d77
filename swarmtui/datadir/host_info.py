"""Reads and writes `host.json`, which records the process and address of the directory's host.

The file may be stale, or copied from another directory. It is therefore trusted only if its process is alive and holds
this directory's `host.lock`. Since a user may delete the lock, having the directory on the command line also counts.

Before changing the directory, check `is_locked`. A host takes the lock first, so this also detects a starting host.
"""

import fcntl
import json
import os
from pathlib import Path

import attrs

from swarmtui.datadir.host_lock import LOCK_NAME
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.process_identity import ProcessName
from swarmtui.platforms.psutil_errors import UNREADABLE
from swarmtui.storage.files import replace_file
from swarmtui.version import FIRST_RELEASE, __version__


@attrs.frozen
class HostInfo:
    """The contents of `host.json`.

    `address` is the host's TLS address. `lock` is the inode of its `host.lock`. `command_socket` is the socket of its
    preloaded command process. `process` combines the fields that identify the host's process.
    """

    pid: int
    start_time: float
    boot_id: str
    address: str
    start_ticks: int = 0
    lock: int = 0
    command_socket: str = ""
    version: str = __version__  # the swarmtui version that the host runs
    shutdown_limit_s: float = 0.0  # how long its tasks may take to stop; set when the shutdown begins

    @classmethod
    def for_process(cls, address: str, process: ProcessName, lock: int, command_socket: str = "") -> HostInfo:
        return cls(address=address, lock=lock, command_socket=command_socket, **attrs.asdict(process))

    @property
    def process(self) -> ProcessName:
        return ProcessName(self.pid, self.start_time, self.boot_id, self.start_ticks)


def write_info(layout: Layout, info: HostInfo) -> None:
    replace_file(layout.host_info, json.dumps(attrs.asdict(info)).encode() + b"\n")


def read_info(layout: Layout) -> HostInfo | None:
    """Read `host.json`, or return None if it is missing or damaged."""
    try:
        fields = json.loads(layout.host_info.read_bytes())
        process = ProcessName.from_json(fields, layout.directory)
        info = HostInfo.for_process(
            str(fields["address"]), process, int(fields.get("lock", 0)), str(fields.get("command_socket", ""))
        )
        # Two early releases wrote no version, so it is inferred from the keys in the file.
        version = fields.get("version", "0.5.0" if "command_socket" in fields else FIRST_RELEASE)
        return attrs.evolve(info, version=str(version), shutdown_limit_s=float(fields.get("shutdown_limit_s", 0)))
    except OSError, ValueError, KeyError, TypeError, AttributeError:
        return None


def running_host(directory: Path) -> HostInfo | None:
    """Return the host that serves this directory, or None if `host.json` is missing, stale or copied."""
    info = read_info(Layout(directory))
    if info is None or info.process.find() is None:
        return None
    if not info.lock:  # an older version did not record the lock
        return info if is_locked(directory) else None
    if info.lock == lock_inode(directory):
        return info
    served = served_directory(info)
    return info if served is not None and is_same_directory(served, directory) else None


def host_environment(directory: Path) -> dict[str, str]:
    """Return the environment of this directory's running host, which is empty if it cannot be read."""
    host = running_host(directory)
    process = host.process.find() if host is not None else None
    try:
        return process.environ() if process is not None else {}
    except UNREADABLE:
        return {}


def parse_host_directory(arguments: list[str]) -> Path | None:
    """Return the directory in a host's command line or process title, or None for any other command."""
    if arguments[-2:-1] == ["swarmtui.host"]:  # on macOS the host keeps its original command line
        return Path(arguments[-1])
    directory = " ".join(arguments).partition(" -m swarmtui.host ")[2].strip()
    return Path(directory) if directory else None


def served_directory(info: HostInfo) -> Path | None:
    """Return the directory that this host serves, or None if it is not running.

    The path on the host's command line is resolved from the host's root directory, since it may be in a container.
    """
    process = info.process.find()
    try:
        arguments = process.cmdline() if process is not None else []
    except UNREADABLE:
        return None
    if not arguments:
        return None
    served = parse_host_directory(arguments) or Path(arguments[-1])
    path_via_root = Path(f"/proc/{info.pid}/root{served}")
    is_accessible = os.path.exists(path_via_root)  # false if the host is in another user namespace
    return path_via_root if is_accessible and not is_same_directory(path_via_root, served) else served


def is_same_directory(first: Path, second: Path) -> bool:
    try:
        return first.samefile(second)
    except OSError:
        return False


def lock_inode(directory: Path) -> int:
    """Return the inode of `host.lock`, or 0 if it is missing."""
    try:
        return (directory / LOCK_NAME).stat().st_ino
    except OSError:
        return 0


def is_locked(directory: Path) -> bool:
    """Whether a host holds the directory's lock, even if it cannot be reached."""
    try:
        lock = os.open(directory / LOCK_NAME, os.O_RDONLY | os.O_CLOEXEC)
    except OSError:
        return False
    try:
        fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    except OSError:  # a file system without locks
        return False
    finally:
        os.close(lock)
    return False
