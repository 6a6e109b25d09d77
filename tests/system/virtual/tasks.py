"""The launcher of a simulated node, and the programs that its tasks and health checks run.

The real executor builds each command line and environment, so the first word must name a real program. What runs is the
async function of that name in `World.programs`. For `sh FILE`, the name is that of the file.
"""

import shlex
import signal
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import trio

from swarmtui.agent.launcher.client import Child, LauncherRefused, ProcessExit
from swarmtui.objects.records import Service
from tests.system.virtual.processes import Process

if TYPE_CHECKING:
    from tests.system.virtual.world import World

SPAWN_S = 0.002


class TaskProcess:
    """One run of a program. A signal ends it, unless the program has set `ignores_signals`."""

    def __init__(self, world: World, node: str, argv: list[str], environment: Mapping[str, str], directory: str):
        self.node = node
        self.argv = _without_shell(argv)
        self.environment = environment
        self.directory = Path(directory)
        self.service = environment["SWARMTUI_SERVICE"]
        self.ignores_signals = False
        self.last_line = ""  # of its standard error
        self.is_frozen = False  # paused alone, not with its node
        self.started_at = trio.current_time()
        self.ended_at: float | None = None
        program = world.programs[Path(self.argv[0]).name]
        self.process: Process = world.start_process(f"{self.service} on {node}", partial(program, self))
        self.process.at_exit[self] = self._record_end

    def _record_end(self) -> None:
        self.ended_at = trio.current_time()

    def __repr__(self) -> str:
        return self.process.name


Program = Callable[[TaskProcess], Awaitable[int]]


def _without_shell(argv: list[str]) -> list[str]:
    if Path(argv[0]).name not in ("sh", "exec"):
        return argv
    if argv[1] == "-c":
        return _without_shell(shlex.split(argv[2]))
    return _without_shell(argv[1:])


async def _sleep(task: TaskProcess) -> int:
    await trio.sleep(float(task.argv[1]))
    return 0


async def _exit_with(code: int, task: TaskProcess) -> int:
    await trio.sleep(SPAWN_S)
    return code


PROGRAMS: Mapping[str, Program] = {"sleep": _sleep, "true": partial(_exit_with, 0), "false": partial(_exit_with, 1)}


class VirtualLauncher:
    """Stands in for `agent.launcher.client.LauncherLink`."""

    def __init__(self, world: World, node_directory: Path) -> None:
        self._world = world
        self._node = node_directory.name
        self._cluster_directory = node_directory.parent.parent
        self.children: dict[str, TaskProcess] = {}

    async def run(self, on_lost, *, task_status=trio.TASK_STATUS_IGNORED) -> None:
        task_status.started()
        await trio.sleep_forever()

    async def spawn(self, task_id, argv, env, cwd, output, stdin_kind="", limits=None, *, owner=0) -> Child:
        await trio.sleep(SPAWN_S)
        if task_id in self.children:
            raise LauncherRefused(f"task {task_id} is already running")
        task = self.children[task_id] = TaskProcess(self._world, self._node, argv, env, cwd)
        if output:  # a health check has none
            self._world.tasks.append(task)
            self._check_is_not_held(task)
        child = Child()
        child.pid = task.process.pid
        task.process.at_exit[self] = partial(self._report_exit, task_id, child)
        return child

    def _check_is_not_held(self, task: TaskProcess) -> None:
        """Fail the simulation if a task starts before `up` has applied the file."""
        stores = [node.store for node in self._world.hosts[self._cluster_directory].nodes.values() if node.store]
        service = max(stores, key=lambda store: store.index).by_name(Service, task.service) if stores else None
        if service is not None and service.held:
            self._world.fail(AssertionError(f"a task of {task.service} started while its service was held"))

    def _report_exit(self, task_id: str, child: Child) -> None:
        task = self.children.pop(task_id)
        child.set_exit(ProcessExit(task.process.status, task.last_line))

    async def _find(self, task_id: str) -> TaskProcess:
        await trio.lowlevel.checkpoint()
        if task_id not in self.children:
            raise LauncherRefused(f"task {task_id} is not running")
        return self.children[task_id]

    async def signal(self, task_id: str, number: int, grace_s: float = 0.0) -> None:
        task = await self._find(task_id)
        if number == signal.SIGKILL or not task.ignores_signals:
            task.process.kill(number)

    async def kill(self, task_id: str) -> None:
        await self.signal(task_id, signal.SIGKILL)

    async def freeze(self, task_id: str) -> None:
        task = await self._find(task_id)
        task.is_frozen = True
        task.process.pause()

    async def thaw(self, task_id: str) -> None:
        task = await self._find(task_id)
        task.is_frozen = False
        task.process.resume()

    async def set_cleanup_command(self, argv: list[str]) -> None:
        """Do nothing: there are no containers to remove."""

    async def take_unstored_output(self, task_id: str) -> tuple[list[str], str]:
        return [], ""

    def output_failure(self, task_id: str) -> str:
        return ""

    def forget_output_failure(self, task_id: str) -> None:
        """Do nothing: no output is stored."""
