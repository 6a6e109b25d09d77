"""Runs one health check of a process: an HTTP request, a TCP connection, a command or a search of its output.

A probe returns "" if it passes, or else a short reason. It cleans up after itself when cancelled.
"""

from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from pathlib import Path

import trio

from swarmtui.agent.launcher.client import Child, LauncherLink, LauncherLost, LauncherRefused
from swarmtui.agent.launcher.output import OUTPUT_NAME
from swarmtui.agent.processes.listeners import TaskListeners
from swarmtui.agent.task.environment import Program
from swarmtui.agent.task.output import OutputReader, TextSearch, parse_line
from swarmtui.agent.task.port_probes import Connect, NotConnected, NothingListens, check_http, check_tcp
from swarmtui.agent.task.sweep import MARK
from swarmtui.objects.health import CheckKind
from swarmtui.objects.specs import PortConfig
from swarmtui.platforms.ports import has_listener
from swarmtui.util import loopback
from swarmtui.util.threads import run_in_thread

KILL_LIMIT_S = 5.0
OUTPUT_LINES = 10_000  # how many past lines an `output` health check searches at first

Probe = Callable[[], Awaitable[str]]
TakeUnstored = Callable[[], Awaitable[tuple[list[str], str]]]
"""`LauncherLink.take_unstored_output` for one task."""


class ProcessPorts:
    """Connects to a process task, making sure that no other program answers. `port` is the task's $PORT, or 0."""

    def __init__(self, port: int, published: Sequence[PortConfig], listeners: TaskListeners) -> None:
        self._port = port
        self._listeners = listeners
        # Any replica may answer on a published port, so health checks of such a port go to this task's own port.
        self._targets = {0: port}  # maps the port in a health check, or 0 for none, to the port to connect to
        for config in published:
            self._targets[config.published_port] = config.target_port or port

    async def connect(self, check_port: int) -> tuple[trio.SocketStream, int]:
        """Connect to the task on the port `check_port` in its health check. Implements `port_probes.Connect`."""
        port = self._targets.get(check_port, check_port)
        task_addresses = await self._task_addresses(port)
        addresses = [address for address in loopback.ADDRESSES if address in task_addresses]
        if stream := await loopback.connect(port, addresses):
            return stream, port
        raise NothingListens(port)

    async def run_unless_port_is_taken(self, probe: Probe) -> str:
        """Run `probe`, but fail if another process listens on the task's port and could have answered instead."""
        failure = await probe()
        if failure or not self._port:
            return failure
        try:
            await self._task_addresses(self._port)
        except NotConnected as error:
            return str(error)
        return ""

    async def _task_addresses(self, port: int) -> set[str]:
        """Return the addresses on which the task listens. Raises NotConnected if only another process listens."""
        if task_addresses := await run_in_thread(self._listeners.find, port):
            return task_addresses
        if not await run_in_thread(has_listener, port):
            return set()
        if task_addresses := await run_in_thread(self._listeners.search, port):
            return task_addresses
        raise NotConnected(f"port {port} is in use by another process")


def make_probe(task_id: str, program: Program, ports: ProcessPorts, directory: Path, launcher: LauncherLink) -> Probe:
    """Return the function that runs the program's health check. `directory` holds the task's output."""
    match program.test:
        case (CheckKind.COMMAND, *argv):
            probe = _CommandProbe(task_id, argv, program, launcher)
            return partial(ports.run_unless_port_is_taken, probe.run)
    return make_builtin_probe(program.test, ports.connect, directory, partial(launcher.take_unstored_output, task_id))


def make_builtin_probe(test: tuple[str, ...], connect: Connect, directory: Path, take_unstored: TakeUnstored) -> Probe:
    """Return a `tcp`, `http` or `output` probe."""
    match test:
        case (CheckKind.OUTPUT, text):
            return _OutputProbe(directory / OUTPUT_NAME, text, take_unstored).run
    return make_port_probe(test, connect)


def make_port_probe(test: tuple[str, ...], connect: Connect, open_for_s: float = 0.0) -> Probe:
    """Return a `tcp` or `http` probe. A `tcp` probe passes if its connection stays open for `open_for_s`."""
    match test:
        case (CheckKind.TCP, *rest):
            return partial(check_tcp, connect, rest[0] if rest else "0", open_for_s)
        case (CheckKind.HTTP, address):
            return partial(check_http, connect, address)
    raise ValueError(f"invalid health check {test}")


class _OutputProbe:
    """A health check that passes from the moment that the task has printed a given text, even on a full disk."""

    def __init__(self, path: Path, text: str, take_unstored: TakeUnstored) -> None:
        self._path = path
        self._text = text
        self._take_unstored = take_unstored
        self._reader: OutputReader | None = None
        self._search = TextSearch(text)
        self._has_seen_text = False

    async def run(self) -> str:
        self._has_seen_text = self._has_seen_text or await run_in_thread(self._search_new_output)
        if self._has_seen_text:
            return ""
        unstored, failure = await self._take_unstored()
        lines = (parse_line(text.encode()) for text in unstored)
        self._has_seen_text = any(self._search.feed(line) for line in lines if line)
        if self._has_seen_text:
            self._close_reader()
            return ""
        if failure:
            return f"it has not printed {self._text!r} yet, or that output could not be stored: {failure}"
        return f"it has not printed {self._text!r} yet"

    def _close_reader(self) -> None:
        if self._reader is not None:
            self._reader.close()

    def _search_new_output(self) -> bool:
        if self._reader is None:
            self._reader = OutputReader(self._path)
            self._reader.seek_tail(OUTPUT_LINES)
        while lines := self._reader.read_chunk()[0]:
            if any(map(self._search.feed, lines)):
                self._reader.close()
                return True
        return False


class _CommandProbe:
    """A health check that runs a command with the task's environment and working directory."""

    def __init__(self, task_id: str, argv: list[str], program: Program, launcher: LauncherLink) -> None:
        self._name = f"{task_id}.health"
        self._argv = argv
        self._program = program
        # Give the command its own SWARMTUI_TASK. Otherwise the launcher would kill the task when the command exits.
        self._env = {**program.env, MARK: f"{program.env[MARK]}.health"}
        self._launcher = launcher

    async def run(self) -> str:
        try:
            # The output is not stored, so that a full disk or a deleted directory cannot fail the check.
            child = await self._launcher.spawn(
                self._name, self._argv, self._env, self._program.cwd, output="", owner=self._program.uid
            )
        except (LauncherRefused, LauncherLost, OSError) as error:
            return f"{self._argv[0]}: {error}"
        try:
            process_exit = await child.wait()
        except trio.Cancelled:
            with trio.move_on_after(KILL_LIMIT_S, shield=True):
                await self._kill(child)
            raise
        if process_exit.status == 0:
            return ""
        return process_exit.last_line or f"the health check exited with code {process_exit.status}"

    async def _kill(self, child: Child) -> None:
        try:
            await self._launcher.kill(self._name)
        except LauncherRefused, LauncherLost:
            return
        await child.wait()
