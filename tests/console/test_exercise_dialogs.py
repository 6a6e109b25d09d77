"""No dialog says what an exercise asks the student to find out."""

import asyncio
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from swarmtui.commands.local.teaching.catalogue import find_lesson
from swarmtui.commands.local.teaching.player import Player
from swarmtui.console.lesson_app import LessonApp
from swarmtui.console.modals.partition import Partition
from tests.console.support.driver import press, settle, wait_for_dialog
from tests.console.support.fake_cluster import ScriptedCluster

pytestmark = pytest.mark.slow


def play(name: str, scene) -> None:
    cluster = ScriptedCluster()
    lesson = find_lesson(name, Path())
    app = LessonApp(
        cluster.manifest,
        cluster,
        lesson,
        Player(AsyncMock()),
        AsyncMock(),
        now=lambda: cluster.now,
        paint_interval_s=None,
    )

    async def perform():
        async with app.run_test(size=(100, 34)) as pilot:
            await cluster.wait_until_started()
            cluster.open()
            cluster.step(0.5)
            await press(app, pilot)
            await scene(app, cluster, pilot)

    asyncio.run(perform())


@pytest.mark.parametrize(("name", "predicts"), [("lose-write", False), ("spare-managers", False), ("partition", True)])
def test_the_partition_dialog_predicts_nothing_in_an_exercise(name, predicts):
    async def scene(app, cluster, pilot):
        await pilot.press("X")
        await wait_for_dialog(app, pilot, Partition)
        screen = await press(app, pilot)
        assert "Same as: swarmtui partition n1" in screen
        for text in ("healing overwrites", "and write (w)", "3 needed", "writes continue"):
            assert (text in screen) is predicts

    play(name, scene)


def test_no_single_key_of_the_partition_dialog_solves_an_exercise():
    async def scene(app, cluster, pilot):
        await pilot.press("X")
        await wait_for_dialog(app, pilot, Partition)
        await pilot.press("w", "enter")
        await settle(app, pilot)
        assert cluster.ran == [("partition", "n1")]

    play("lose-write", scene)
