"""Reads and writes `host.json`, which records the process and address of the directory's host.

Believed only while that very process lives, and only in the directory that it serves: a copy of a directory is another cluster's,
and its `host.json` speaks of the original. It serves where the `host.lock` is that it holds, and where its command line says, for
people delete locks. The lock is held from the host's first moment to its last, so
who is about to touch what lies in the directory asks for that (`is_held`): it also tells of a host that is only starting.
"""

from __future__ import annotations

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
    """`address` is where the host's TLS port listens, "127.0.0.1:40123"; `lock` the file number (inode) of the `host.lock`
    that it holds; `command_socket` the path at which commands reach its warm process; the rest is the name of its process."""

    pid: int
    start_time: float
    boot_id: str
    address: str
    start_ticks: int = 0
    lock: int = 0
    command_socket: str = ""
    version: str = __version__  # of the swarmtui that it runs

    @classmethod
    def at(cls, address: str, process: ProcessName, lock: int, command_socket: str = "") -> HostInfo:
        return cls(address=address, lock=lock, command_socket=command_socket, **attrs.asdict(process))

    @property
    def process(self) -> ProcessName:
        return ProcessName(self.pid, self.start_time, self.boot_id, self.start_ticks)


def write_info(layout: Layout, info: HostInfo) -> None:
    replace_file(layout.host_info, json.dumps(attrs.asdict(info)).encode() + b"\n")


def read_info(layout: Layout) -> HostInfo | None:
    """What `host.json` says; None if it is not there, or damaged."""
    try:
        fields = json.loads(layout.host_info.read_bytes())
        process = ProcessName.read(fields, layout.directory)
        info = HostInfo.at(
            str(fields["address"]), process, int(fields.get("lock", 0)), str(fields.get("command_socket", ""))
        )
        # The two releases that did not write their version differ in their keys.
        version = fields.get("version", "0.5.0" if "command_socket" in fields else FIRST_RELEASE)
        return attrs.evolve(info, version=str(version))
    except (OSError, ValueError, KeyError, TypeError, AttributeError):
        return None


def running_host(directory: Path) -> HostInfo | None:
    """The host that serves this directory now; None if there is none, or if `host.json` is the leftover of a crash, or a
    copy."""
    info = read_info(Layout(directory))
    if info is None or info.process.find() is None:
        return None
    if not info.lock:  # written by a version that did not say
        return info if is_held(directory) else None
    if info.lock == lock_number(directory):
        return info
    served = served_directory(info)
    return info if served is not None and is_same(served, directory) else None


def directory_in_title(words: list[str]) -> Path | None:
    """What a host with this command line serves; None if it is no host's. A title is read split at its spaces."""
    if words[-2:-1] == ["swarmtui.host"]:  # on macOS it keeps the command line that started it
        return Path(words[-1])
    directory = " ".join(words).partition(" -m swarmtui.host ")[2].strip()
    return Path(directory) if directory else None


def served_directory(info: HostInfo) -> Path | None:
    """Which directory this host serves, if it lives: the last word of its command line, as that process sees it. In a container, or
    under another root, the same path is another directory."""
    process = info.process.find()
    try:
        words = process.cmdline() if process is not None else []
    except UNREADABLE:
        return None
    if not words:
        return None
    served = directory_in_title(words) or Path(words[-1])
    seen = Path(f"/proc/{info.pid}/root{served}")
    may_look = os.path.exists(seen)  # not from another user namespace
    return seen if may_look and not is_same(seen, served) else served


def is_same(one: Path, other: Path) -> bool:
    """One directory, however it is named or mounted."""
    try:
        return one.samefile(other)
    except OSError:
        return False


def lock_number(directory: Path) -> int:
    """Which file `host.lock` is; 0 if there is none."""
    try:
        return (directory / LOCK_NAME).stat().st_ino
    except OSError:
        return 0


def is_held(directory: Path) -> bool:
    """A host has this directory, whether it can be reached or not."""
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
