"""Runs one scenario on a simulated machine, and lets it run commands and see what really happens."""

import contextlib
import functools
import inspect
import json
import logging
import os
import shutil
import tempfile
from collections.abc import Awaitable, Callable, Iterator, Mapping
from pathlib import Path

import trio
import trio.testing

from swarmtui.datadir.layout import DIRECTORY_NAME, Layout
from swarmtui.objects.events import Event
from swarmtui.store import Store
from swarmtui.util.exception_groups import primary_error
from swarmtui.wire.dial import DIALLER
from swarmtui.wire.listener import BIND
from tests.support.last_seen import last_seen
from tests.system.virtual.commands import Result, RunningCommand
from tests.system.virtual.machine import VirtualHost, VirtualNode
from tests.system.virtual.network import Network
from tests.system.virtual.patches import EPOCH, install_run_queue, patched
from tests.system.virtual.processes import CURRENT, FIRST_PID, Process
from tests.system.virtual.tasks import PROGRAMS, TaskProcess

COMMAND_LIMIT_S = 300.0
SCENARIO_LIMIT_S = 3600.0
POLL_INTERVAL_S = 0.05
EVENTS_SHOWN = 40


class World:
    """A simulated machine. Commands run in `project` unless they are given another directory under `root`."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.project = root / "shop"
        self.project.mkdir()
        self.environment = {
            "PATH": os.defpath,
            "HOME": str(root),
            "XDG_STATE_HOME": str(root / "state"),
            "XDG_RUNTIME_DIR": str(root),
            "DOCKER_HOST": "unix:///nowhere/docker.sock",
            "SWARMTUI_WARM": "0",
        }
        self.network = Network()
        self.programs = dict(PROGRAMS)
        self.hosts: dict[Path, VirtualHost] = {}  # by cluster directory
        self.tasks: list[TaskProcess] = []  # every task that was started, oldest first
        self.events: list[Event] = []  # of all hosts and nodes
        self.listeners: list[Callable[[Event], None]] = []  # called at the moment of each event
        self.history: list[tuple[float, str]] = []  # each command with its time
        self.error: BaseException | None = None
        self._processes: list[Process] = []
        self._nursery: trio.Nursery

    # ---- acting ----

    def write(self, name: str, text: str) -> None:
        (self.project / name).write_text(text)

    def start(
        self, line: str, directory: Path | None = None, environment: Mapping[str, str] = {}, kill_after_writes: int = 0
    ) -> RunningCommand:
        """Start a command. `environment` has the variables that it gets in addition."""
        self.history.append((trio.current_time(), line))
        variables = {**self.environment, **environment}
        return RunningCommand(self, line, directory or self.project, variables, kill_after_writes)

    async def run(self, line: str, **options) -> Result:
        """Run a command to its end. The options are those of `start`."""
        with trio.move_on_after(COMMAND_LIMIT_S):
            return await self.start(line, **options).wait()
        raise AssertionError(f"`{line}` did not end within {COMMAND_LIMIT_S:g} s")

    async def must(self, line: str, **options) -> str:
        """Run a command that must succeed, and return its output."""
        result = await self.run(line, **options)
        assert result.code == 0, f"`{line}` exited with {result.code}: {result.error.strip()}"
        return result.out

    async def must_fail(self, line: str, code: int = 1) -> str:
        """Run a command that must exit with this code, and return its standard error."""
        result = await self.run(line)
        assert result.code == code, f"`{line}` exited with {result.code}: {result.error.strip()}"
        return result.error

    async def rows(self, line: str) -> list[dict]:
        """Run a command that lists something, and return its rows."""
        return [json.loads(row) for row in (await self.must(f"{line} --format json")).splitlines()]

    async def lead(self, name: str) -> None:
        """Make this manager the leader, and wait until every running node has a session with it."""
        if self.leader != name:
            await self.must(f"raft transfer {name}")
        running = [node for node in self.nodes.values() if node.process.is_alive]
        await self.until(lambda: all(node.node.agent.connected for node in running), 5, "the nodes to register")

    def start_process(self, name: str, main: Callable[[], Awaitable[int]]) -> Process:
        process = Process(name, FIRST_PID + len(self._processes))
        self._processes.append(process)
        self._nursery.start_soon(self._run_process, process, main)
        return process

    # ---- looking ----

    @property
    def cluster_directory(self) -> Path:
        """Where the administrator's client connects: `client.cluster.connect_to(world.cluster_directory)`."""
        return self.project / DIRECTORY_NAME

    def task_credentials(self, node: str) -> Path:
        """Return the directory with which a client connects as a task of this node, and is subject to its faults."""
        cluster = Layout(self.cluster_directory)
        own = Layout(self.root / f"task-on-{node}")
        if not own.directory.exists():
            own.directory.mkdir(mode=0o700)
            own.authority_certificate.parent.mkdir()
            shutil.copy(cluster.authority_certificate, own.authority_certificate)
            shutil.copy(cluster.node(node).task_certificate, own.directory)
            own.manifest.symlink_to(cluster.manifest)
        return own.directory

    @property
    def nodes(self) -> dict[str, VirtualNode]:
        """The nodes of the project's cluster, by name."""
        assert self.cluster_directory in self.hosts, "the project has no cluster; begin with `up -d`"
        return self.hosts[self.cluster_directory].nodes

    @property
    def leader(self) -> str:
        """The name of the running leader with the highest term, or ""."""
        term, name = max((node.leader_term, name) for name, node in self.nodes.items())
        return name if term else ""

    @property
    def store(self) -> Store:
        """The replicated state, from the live manager that has applied most of the log."""
        return max((node.store for node in self.nodes.values() if node.store), key=lambda store: store.index)

    def running(self, service: str = "") -> list[TaskProcess]:
        """Return the tasks whose processes exist, of one service or of all."""
        return [task for task in self.tasks if task.process.is_alive and service in ("", task.service)]

    async def until(self, condition: Callable[[], object], limit_s: float, what: str) -> None:
        deadline = trio.current_time() + limit_s
        while not condition():
            assert trio.current_time() < deadline, f"waited {limit_s:g} s for {what}; {last_seen(condition)}"
            await trio.sleep(POLL_INTERVAL_S)

    def trace(self) -> list[str]:
        """Return the commands and events so far, one to a line."""
        rows = [(moment, "$", line) for moment, line in self.history]
        rows += [(event.time - EPOCH, event.node, event.text) for event in self.events]
        rows.sort(key=lambda row: row[0])
        return [f"{moment:9.4f} {who:4} {text}".replace(str(self.root), "~") for moment, who, text in rows]

    # ---- running ----

    @property
    def _is_over(self) -> bool:
        return self._nursery.cancel_scope.cancel_called

    def record(self, event: Event) -> None:
        if not self._is_over:
            self.events.append(event)
            for listener in list(self.listeners):
                listener(event)

    def fail(self, error: BaseException) -> None:
        """End the simulation with this error, unless it comes from a process that was killed."""
        if not self._is_over and CURRENT.get().is_alive:
            self.error = primary_error(error)
            self._end()

    async def _run_process(self, process: Process, main: Callable[[], Awaitable[int]]) -> None:
        try:
            await process.run(main)
        except* Exception as error:
            self.fail(error)

    def _end(self) -> None:
        self._nursery.cancel_scope.cancel()
        for process in self._processes:
            process.kill()
        for process in self._processes:
            process.schedule()

    async def play[T](self, scenario: Callable[[World], Awaitable[T]]) -> T | None:
        install_run_queue()
        DIALLER.set(self.network)
        BIND.set(self.network.bind)
        CURRENT.set(Process("scenario", FIRST_PID - 1))
        result = None
        async with trio.open_nursery() as self._nursery:
            try:
                with trio.fail_after(SCENARIO_LIMIT_S):
                    result = await scenario(self)
            except* Exception as error:
                self.fail(error)
            finally:
                self._end()
        return result


class _ErrorHandler(logging.Handler):
    """Fails the simulation if a node logs an exception and goes on."""

    def __init__(self, world: World) -> None:
        super().__init__(logging.ERROR)
        self._world = world

    def emit(self, record: logging.LogRecord) -> None:
        if record.exc_info:
            self._world.fail(record.exc_info[1])


@contextlib.contextmanager
def _failing_on_logged_errors(world: World) -> Iterator[None]:
    logger = logging.getLogger("swarmtui")
    handler = _ErrorHandler(world)
    logger.addHandler(handler)
    try:
        yield
    finally:
        logger.removeHandler(handler)


def simulate[T](scenario: Callable[[World], Awaitable[T]], seed: int = 1) -> T:
    """Run the scenario in a new world, and return its result.

    An error of the scenario, or an unexpected one in any process, is raised with the seed, the commands and the last
    events in a note.
    """
    clock = trio.testing.MockClock(autojump_threshold=0)
    with tempfile.TemporaryDirectory(prefix="swarmtui-virtual-") as root:
        world = World(Path(root).resolve())
        with patched(clock, seed, world.environment, world.fail), _failing_on_logged_errors(world):
            result = trio.run(world.play, scenario, clock=clock)
    if world.error is not None:
        commands = [f"{moment:9.4f} {line}" for moment, line in world.history]
        events = world.trace()[-EVENTS_SHOWN:]
        world.error.add_note("\n".join(["last events:", *events, f"seed {seed}, commands:", *commands]))
        raise world.error
    return result


def simulated(test: Callable[..., Awaitable[None]]) -> Callable[..., None]:
    """Make a pytest test of a scenario. Its parameters after the world are pytest's."""

    @functools.wraps(test)
    def run(**parameters) -> None:
        simulate(functools.partial(test, **parameters))

    del run.__wrapped__  # or pytest would take it for an async test
    run.__signature__ = inspect.signature(functools.partial(test, None))
    return run
