"""Lets a cluster that forwards a port learn whose callers to refuse there, and tell them of it. Linux only.

A *watcher* is another cluster's host or a `run` command, whose project gives that port to a service of its own. It
reads a named pipe, which has a link for each port:

    STATE/port-owners/PORT/NAME        NAME is the cluster's ID, or `run-PID`
    STATE/port-owners/NAME.directory   the path of the watcher's `.swarmtui/`, which need not exist

The forwarding host writes a line before it closes the connection, so a program that has failed is already known. It
never waits for a watcher. A pipe without a reader is what a killed watcher has left, and is deleted.
"""

import errno
import os
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

import trio
from msgspec import Struct

from swarmtui.datadir.files import PRIVATE_DIRECTORY
from swarmtui.datadir.user_state import state_directory
from swarmtui.platforms import IS_LINUX

RUN_PREFIX = "run-"
DIRECTORY_SUFFIX = ".directory"
PIPE_BYTES = 64 * 1024  # all that a pipe holds, so one read ends with a whole line


class ToldCaller(Struct, frozen=True):
    """A process that was refused at `port`. `label` is that of its task (`platforms.task_labels`), or 0."""

    port: int
    label: int = 0
    container_id: str = ""


def watchers_root() -> Path:
    return state_directory() / "port-owners"


def run_watcher_name(pid: int) -> str:
    """Return the name under which the `run` command with this pid watches."""
    return f"{RUN_PREFIX}{pid}"


def is_run_watcher(name: str) -> bool:
    return name.startswith(RUN_PREFIX)


def find_watchers(root: Path, port: int, own_name: str = "") -> list[str]:
    """Return the names of the others who watch the port. This takes one system call if there are none."""
    try:
        names = os.listdir(f"{root}/{port}") if IS_LINUX else []
    except OSError:
        return []
    return [name for name in names if name != own_name and _write(root, port, name, b"")]


def watcher_directory(root: Path, name: str) -> Path | None:
    """Return the `.swarmtui/` of the watcher's project, or None if the watcher has just ended."""
    try:
        return Path(os.fsdecode((root / f"{name}{DIRECTORY_SUFFIX}").read_bytes()))
    except OSError:
        return None


def tell_watcher(root: Path, name: str, caller: ToldCaller) -> None:
    _write(root, caller.port, name, f"{caller.port} {caller.label} {caller.container_id}\n".encode())


def _write(root: Path, port: int, name: str, line: bytes) -> bool:
    """Return whether the watcher is alive. The line is dropped if its pipe is full."""
    link = f"{root}/{port}/{name}"
    try:
        pipe = os.open(link, os.O_WRONLY | os.O_NONBLOCK)
    except OSError as error:
        if error.errno == errno.ENXIO:
            _delete_dead_pipe(link, root / name)
        return False
    with suppress(OSError):
        os.write(pipe, line)
    os.close(pipe)
    return True


def _delete_dead_pipe(link: str, path: Path) -> None:
    """The next host of a killed one's cluster has a new pipe at the same `path`, which must stay."""
    with suppress(OSError):
        if os.path.samefile(link, path):
            os.unlink(path)
            os.unlink(f"{path}{DIRECTORY_SUFFIX}")
    _delete(link)


def _delete(path: str | Path) -> None:
    with suppress(OSError):
        os.unlink(path)


class PortWatcher:
    """The reading end. If the pipe cannot be created, it is told nothing."""

    def __init__(self, name: str, directory: Path) -> None:
        self._name = name
        self._directory = directory
        self._pipe: int | None = None
        self._opened = trio.Event()
        self._ports: set[int] = set()

    def watch(self, ports: Collection[int]) -> None:
        """Watch these ports from now on, and no others."""
        if not IS_LINUX or self._ports == set(ports):
            return
        root = watchers_root()
        for port in self._ports.difference(ports):
            _delete(root / str(port) / self._name)
            self._ports.remove(port)
        with suppress(OSError):
            for port in set(ports) - self._ports:
                self._link(root, port)
                self._ports.add(port)

    def _link(self, root: Path, port: int) -> None:
        """Raises OSError."""
        path = root / self._name
        link = root / str(port) / self._name
        for directory in (root.parent, root, link.parent):
            directory.mkdir(mode=PRIVATE_DIRECTORY, parents=True, exist_ok=True)
        if self._pipe is None:
            _delete(path)
            Path(f"{path}{DIRECTORY_SUFFIX}").write_bytes(os.fsencode(self._directory.absolute()))
            os.mkfifo(path, 0o600)
            # As one of the writers, we never see an end-of-file.
            self._pipe = os.open(path, os.O_RDWR | os.O_NONBLOCK)
            self._opened.set()
        _delete(link)
        os.link(path, link)

    async def wait_until_told(self) -> None:
        """Wait until `take` has something to return."""
        await self._opened.wait()
        assert self._pipe is not None
        await trio.lowlevel.wait_readable(self._pipe)

    def take(self) -> set[ToldCaller]:
        """Return the callers since the last call."""
        if self._pipe is None:
            return set()
        try:
            lines = os.read(self._pipe, PIPE_BYTES).decode(errors="replace").splitlines()
        except BlockingIOError:
            return set()
        callers = set()
        for line in set(lines):
            with suppress(ValueError):  # another release may write other lines
                port, label, container_id = line.split(" ")
                callers.add(ToldCaller(int(port), int(label), container_id))
        return callers

    def close(self) -> None:
        """Stop watching. `watch` may be called again."""
        self.watch(())
        if self._pipe is not None:
            _delete(watchers_root() / self._name)
            _delete(watchers_root() / f"{self._name}{DIRECTORY_SUFFIX}")
            os.close(self._pipe)
            self._pipe = None
            self._opened = trio.Event()
