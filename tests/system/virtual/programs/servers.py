"""Simulated servers, and an observer that compares our verdict with what their callers get and which nodes run.

The observer uses no code of the product to find out what works.
"""

import json
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

import trio

from tests.system.virtual.programs.console import open_console
from tests.system.virtual.programs.last_lines import check_last_line
from tests.system.virtual.tasks import TaskProcess
from tests.system.virtual.world import World

PORT = 5000  # the first of a Procfile
OTHER_PORT = 5173
ASSIGNED_PORT = -1  # stands for each task's own `$PORT`
BIND_ATTEMPTS = 5  # a second apart, as gunicorn makes them
SETTLED_S = 40.0
CHECK_INTERVAL_S = 0.2
CONSOLE_START_S = 1.0
CONSOLE_DELAY_S = 3.0  # longer than an open console's pause between two polls of the host


class Servers:
    """Runs `sh server.sh HABIT`. The habit says whether a server listens on PORT, and what it does if that is taken."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.is_broken = False  # while this is set, a server's process runs without listening, as a reloader does
        self.has_quit = False
        self.start_s = 0.0  # how long a new process takes to start
        self.quits_at_start = False  # whether it then exits with 0
        world.programs["server.sh"] = self._run

    async def _run(self, task: TaskProcess) -> int:
        habit = task.argv[1]
        port = OTHER_PORT if habit == "ignores-port" else PORT
        if habit == "uses-assigned-port":
            port = int(task.environment["PORT"])
        await trio.sleep(self.start_s)
        if self.quits_at_start:
            return 0
        attempts = 0
        while not self.has_quit:
            if self._world.network.holder_of(port):
                attempts += 1
                if habit == "gives-up" and attempts > BIND_ATTEMPTS:
                    task.last_line = "Address already in use"
                    return 1
            elif not self.is_broken:
                await self._serve(port)
            await trio.sleep(1)
        return 0

    async def _serve(self, port: int) -> None:
        async with self._world.network.bind(f"127.0.0.1:{port}", None, None) as (_, (listener,)):
            while not (self.is_broken or self.has_quit):
                await trio.sleep(0.5)
            await listener.aclose()

    def start_other_program(self):
        """Let a program outside the cluster take PORT, and return its process."""

        async def hold_port() -> int:
            async with self._world.network.bind(f"127.0.0.1:{PORT}", None, None):
                await trio.sleep_forever()

        return self._world.start_process("httpd", hold_port)


class Observer:
    """`port` is where callers expect `service`, if they do. `retired` names the nodes that the user does not need."""

    def __init__(self, world: World, port: int | None = PORT, service: str = "web") -> None:
        self._service = service
        self._console_headline: Callable[[], str] | None = None
        self._world = world
        self.port = port
        self.retired: set[str] = set()

    def failing(self) -> set[str]:
        """Return the names of the service and the nodes that do not work."""
        world = self._world
        names = {name for name, node in world.nodes.items() if not node.process.is_alive} - self.retired
        if self.port and not any(map(self._is_listening, world.running(self._service))):
            names.add(self._service)
        return names

    def _is_listening(self, task: TaskProcess) -> bool:
        port = int(task.environment["PORT"]) if self.port == ASSIGNED_PORT else self.port
        return self._world.network.holder_of(port) is task.process

    @asynccontextmanager
    async def watching_console(self) -> AsyncIterator[None]:
        """Keep one console open, and check each of its states. Otherwise each check opens its own."""
        async with open_console(self._world) as self._console_headline, trio.open_nursery() as nursery:
            nursery.start_soon(self._forbid_false_alarms, self._console_headline)
            yield
            nursery.cancel_scope.cancel()
        self._console_headline = None

    async def _forbid_false_alarms(self, headline: Callable[[], str]) -> None:
        all_listen_since = trio.current_time()
        while True:
            if not all(map(self._is_listening, self._world.running(self._service))):
                all_listen_since = trio.current_time()
            elif trio.current_time() > all_listen_since + CONSOLE_DELAY_S:
                assert "NOT ANSWERING" not in headline(), "every running task listens"
                assert not self._world.hosts[self._world.cluster_directory].host.report().silent_ports
            await trio.sleep(CHECK_INTERVAL_S)

    async def _read_console(self) -> str:
        if self._console_headline is not None:
            return self._console_headline()
        async with open_console(self._world) as headline:
            await trio.sleep(CONSOLE_START_S)
            return headline()

    async def check_command(self, line: str) -> None:
        """The command succeeds, and both its last line and the next `status` say whether callers are served."""
        result = await self._world.run(line)
        assert result.code == 0, result.error
        failing = self.failing()
        status = json.loads(await self._world.must("status --format json"))
        check_last_line(line, result, status, self._service)
        assert status["healthy"] == (not failing), f"{failing or 'nothing'} fails after `{line}`: {result.error}"

    async def check_status(self, after_s: float = SETTLED_S) -> dict:
        """Once the cluster has settled, `status` and the console name exactly what does not work. Return the JSON."""
        await trio.sleep(after_s)
        console_headline = await self._read_console()
        text = await self._world.must("status")
        failing = self.failing()
        assert (": HEALTHY" in text) == (not failing), f"{failing or 'nothing'} fails, but: {text}"
        status = json.loads(await self._world.must("status --format json"))
        assert status["healthy"] == (not failing)
        assert {problem["subject"] for problem in status["problems"]} == failing
        assert all(problem["cause"] and problem["next_step"] for problem in status["problems"])
        assert console_headline == status["headline"], f"the console says {console_headline}, but: {text}"
        return status

    async def check_up(self, code: int = 0) -> str:
        """`up` exits with `code`, and ends with a plain "is up" exactly if everything works. Return its warnings."""
        result = await self._world.run("up -d --format json")
        assert result.code == code, result.error
        last = json.loads(result.out.splitlines()[-1])
        failing = self.failing()
        assert ("is up:" in last["Name"]) == (not failing), f"{failing or 'nothing'} fails, but: {last}"
        assert last["Healthy"] == (not failing)
        assert {problem["subject"] for problem in last["Problems"]} == failing
        return result.error
