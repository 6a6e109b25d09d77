"""Plays lessons on the virtual cluster. The student's commands come from other processes, as from another terminal."""

import sys
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from unittest.mock import patch

import trio

from swarmtui.cli.lesson import run_command
from swarmtui.client.cluster import Cluster, connect_to
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import CollectedOutput
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.teaching import visitor
from swarmtui.commands.local.teaching.catalogue import find_lesson
from swarmtui.commands.local.teaching.own_cluster import start_cluster
from swarmtui.commands.local.teaching.player import Player, RuleBroken
from swarmtui.commands.local.teaching.referee import Referee
from swarmtui.lessons.lesson import Lesson, LessonStep
from tests.system.virtual.machine import VirtualMachine
from tests.system.virtual.tasks import TaskProcess
from tests.system.virtual.world import World

SOLVED = "solved"
OPEN = "open"
VERDICT_S = 8.0  # longer than an election, and than the replacement of a task


class VirtualLesson:
    def __init__(self, world: World, lesson: Lesson, player: Player, cluster: Cluster, nursery: trio.Nursery) -> None:
        self.lesson = lesson
        self.player = player
        self.cluster = cluster
        self.referee = Referee(player)
        self.outcome = ""
        self._world = world
        self._nursery = nursery

    def begin(self, step: LessonStep) -> None:
        self._step = step
        self.outcome = ""
        self._nursery.start_soon(self._play)

    async def _play(self) -> None:
        try:
            await self.referee.play(self._step, self.cluster)
            self.outcome = SOLVED
        except RuleBroken as error:
            self.outcome = error.rule

    async def verdict_on(self, commands: Sequence[str]) -> str:
        """Run the commands and press Page Down. Return SOLVED, OPEN, the feedback or the broken rule."""
        await trio.sleep(1)
        for command in commands:
            if command == "wait":
                await trio.sleep(VERDICT_S)
            elif command == "heal":  # it fails if a node cannot start
                await self._world.run(command)
            else:
                await self._world.must(command)
            await trio.sleep(1)
        if self._step.exercise.trials:
            self.referee.request_test()
            return await self.result_of_test()
        with trio.move_on_after(VERDICT_S):
            await self.result_of_test()
        return self.outcome or OPEN

    async def result_of_test(self) -> str:
        await self._world.until(lambda: self.outcome or self.referee.feedback, 120, "a verdict")
        return self.outcome or self.referee.feedback


async def _web(task: TaskProcess) -> int:
    if task.environment.get("MODE", "live") == "live":
        await trio.sleep_forever()
    await trio.sleep(0.01)
    return 1


@asynccontextmanager
async def virtual_lesson(world: World, name: str, case: int = 0) -> AsyncIterator[VirtualLesson]:
    async def request_page(port: int) -> bool:
        """Simulated tasks have no sockets. Like a published port, this waits for a task, except after a kill."""
        if not world.running("web") and not world.nodes[world.tasks[-1].node].process.is_alive:
            return False
        await world.until(lambda: world.running("web"), 60, "a task of web")
        return True

    lesson = find_lesson(name, Path()).variants()[case]
    world.programs |= dict.fromkeys(("test", "python", Path(sys.executable).name), _web)
    machine = VirtualMachine(world, world.environment)
    place = Place(None, world.project, world.environment)
    context = Context(out=CollectedOutput(), place=place, machine=machine, wall=time.time)
    player = Player(run_command)
    machine.create(lesson.cluster, world.project, ())
    with patch.object(visitor, "request_page", request_page):
        await start_cluster(context, world.cluster_directory, lesson, player)
        async with connect_to(world.cluster_directory) as cluster, trio.open_nursery() as nursery:
            await nursery.start(player.run_client, cluster)
            yield VirtualLesson(world, lesson, player, cluster, nursery)
            nursery.cancel_scope.cancel()
