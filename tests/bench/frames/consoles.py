"""Opens the console, a lesson or a replay on the virtual cluster, and records what a random user sees."""

import asyncio
import json
import random
import time
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from unittest.mock import AsyncMock, Mock, patch

import trio

from swarmtui.cli.lesson import run_command
from swarmtui.client.discovery import read_manifest
from swarmtui.client.recording_file import RecordingReader
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import CollectedOutput
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.teaching.catalogue import find_lesson
from swarmtui.commands.local.teaching.own_cluster import start_cluster
from swarmtui.commands.local.teaching.player import Player
from swarmtui.console.app import ConsoleApp
from swarmtui.console.lesson_app import LessonApp
from swarmtui.console.live import cluster_link
from swarmtui.console.model.observations import OutputSeen
from swarmtui.console.replay_app import ReplayApp
from swarmtui.datadir.layout import DIRECTORY_NAME
from swarmtui.wire.task_calls import OutputLine, OutputLines
from tests.bench.frames.camera import Camera
from tests.bench.frames.frame import Frame
from tests.bench.frames.user import SIZES, User
from tests.bench.frames.virtual_loop import NurseryHost, run_asyncio
from tests.system.virtual.machine import VirtualMachine
from tests.system.virtual.world import World

PROJECT = """
[cluster]
managers = {managers}
workers = {workers}
[services.web]
command = ["sleep", "infinity"]
deploy = {{ replicas = 4, update_config = {{ monitor = "1s" }} }}
[services.db]
command = ["sleep", "infinity"]
[services.worker]
command = ["sh", "crash"]
"""
CRASH_AFTER_S = 4.0
LESSONS = ("kill-leader", "partition", "one-write", "lose-quorum", "pick-leader", "catch-up")
LESSON_KEYS = (".", ".", "pagedown", "pagedown", "pageup", "h")
REPLAY_KEYS = (*"+-]]}}{iI", "space")
OPENING_S = 0.5
OUTPUT_INTERVAL_S = 0.7
EARLIER_LINES = 30
TEXTS = (
    "GET /health 200",
    "error: no route to web",
    json.dumps({"level": "warn", "msg": "slow query", "ms": 812}),
    "a line that is too long for the pane, " * 6,
    "\x1b[32mready\x1b[0m 世界",
)


class TalkativeLink(cluster_link.ClusterLink):
    """Makes up the tasks' output, because the virtual cluster stores none."""

    _followed: Sequence[tuple[str, str]] = ()

    async def observe(self, sink) -> None:
        self._output_sink = sink
        async with trio.open_nursery() as nursery:
            nursery.start_soon(super().observe, sink)
            while True:
                await trio.sleep(OUTPUT_INTERVAL_S)
                self._print(self._followed, 1)

    def follow_output(self, tasks: Sequence[tuple[str, str]], *, restart: bool = True) -> None:
        new_tasks = [task for task in tasks if restart or task not in self._followed]
        self._followed = tuple(tasks)
        asyncio.get_running_loop().call_soon(self._print, new_tasks, EARLIER_LINES)

    def _print(self, tasks: Sequence[tuple[str, str]], count: int) -> None:
        moments = [time.time() - age * OUTPUT_INTERVAL_S for age in reversed(range(count))]
        lines = tuple(OutputLine(moment, "stdout", TEXTS[int(moment) % len(TEXTS)]) for moment in moments)
        for node, task_id in tasks:
            self._output_sink(OutputSeen(node, OutputLines(task_id, lines, caught_up=True)))


async def _crash(task) -> int:
    await trio.sleep(CRASH_AFTER_S)
    task.last_line = "KeyError: 'job'"
    return 1


async def _serve(task) -> None:
    await trio.sleep_forever()


class Scenes:
    """Each scene gives its application this many inputs, and returns the frames."""

    def __init__(self, world: World, seed: int, inputs: int) -> None:
        self._world = world
        self._seed = seed
        self._inputs = inputs
        self._chance = random.Random(seed)
        world.programs["crash"] = _crash
        world.programs["while"] = _serve  # a lesson's services are loops of the shell

    async def console(self, name: str, *, managers: int, workers: int) -> list[Frame]:
        """Use the console on a new cluster, and leave a recording for `replay`."""
        project = self._world.root / name
        project.mkdir()
        (project / "cluster.toml").write_text(PROJECT.format(managers=managers, workers=workers))
        await self._world.run("up -d", directory=project)
        directory = project / DIRECTORY_NAME

        def make_app() -> ConsoleApp:
            app = ConsoleApp(read_manifest(directory), TalkativeLink(directory), directory=directory, ascii_only=False)
            app.state.recorder.start(self._recording(name), time.time())
            return app

        frames = await self._use(make_app)
        self._world.hosts[directory].process.kill()
        return frames

    async def replay(self, name: str) -> list[Frame]:
        return await self._use(lambda: ReplayApp(RecordingReader(self._recording(name)), ascii_only=False), REPLAY_KEYS)

    async def lesson(self) -> list[Frame]:
        world = self._world
        lesson = find_lesson(LESSONS[(self._seed - 1) % len(LESSONS)], world.project).variants()[0]
        machine = VirtualMachine(world, world.environment)
        context = Context(out=CollectedOutput(), place=Place(None, world.project, world.environment), machine=machine)
        player = Player(run_command)
        machine.create(lesson.cluster, world.project, ())
        await start_cluster(context, world.cluster_directory, lesson, player)
        make_app = partial(LessonApp.for_cluster, world.cluster_directory, lesson, player, ascii_only=False)
        return await self._use(make_app, LESSON_KEYS)

    def _recording(self, name: str) -> Path:
        return self._world.root / f"{name}.rec"

    async def _use(self, make_app: Callable[[], ConsoleApp], own_keys: Sequence[str] = ()) -> list[Frame]:
        frames: list[Frame] = []

        async def run_app() -> None:
            app = make_app()
            app.exit = Mock()  # a click on the key bar, or a lesson's last page, must not end the scene
            camera = Camera(app)
            user = User(app, camera, self._chance, own_keys)
            async with app.run_test(size=self._chance.choice(SIZES), notifications=True):
                await asyncio.sleep(OPENING_S)
                for _ in range(self._inputs):
                    await user.act()
                await asyncio.sleep(OPENING_S)
                frames.extend(camera.frames)

        async with trio.open_nursery() as nursery:
            with (
                patch.object(cluster_link, "TrioHost", partial(NurseryHost, nursery)),
                patch.object(cluster_link, "report_usage", AsyncMock()),  # it would read this machine's processes
                patch("subprocess.Popen", side_effect=OSError("the virtual cluster starts no programs")),
            ):
                await run_asyncio(run_app())
            nursery.cancel_scope.cancel()
        return frames
