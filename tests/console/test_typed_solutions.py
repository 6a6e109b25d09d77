"""A student types or pastes an exercise's solution as the screen shows it."""

import asyncio
from pathlib import Path
from unittest.mock import AsyncMock

import pytest
from textual import events

from swarmtui.commands.local.teaching.catalogue import find_lesson
from swarmtui.commands.local.teaching.player import Player
from swarmtui.console.lesson_app import LessonApp
from swarmtui.console.panes.bars.command_line import CommandLine
from swarmtui.console.panes.teaching.exercise_rows import help_labels, help_rows
from swarmtui.interpreter.answer import Answer
from tests.console.support.driver import settle, until, wait_for_text
from tests.console.support.fake_cluster import ScriptedCluster


@pytest.mark.parametrize("name", ["pick-leader", "lost-majority"])
def test_only_commands_are_highlighted_and_each_is_on_one_row(name):
    exercise = find_lesson(name, Path()).steps[0].exercise
    rows = help_rows(exercise, help_labels(exercise).index("solution"), {}, 80)
    highlighted = [text.strip() for row in rows for text, ink in row if ink == "key"]
    assert highlighted == [f":{move.run[0]}" for move in exercise.solution if move.run]


@pytest.mark.slow
def test_several_steps_on_one_line_run_nothing():
    cluster = ScriptedCluster()
    cluster.run = AsyncMock(return_value=Answer(0))
    lesson = find_lesson("three-zones", Path())
    app = LessonApp(cluster.manifest, cluster, lesson, Player(AsyncMock()), AsyncMock(), paint_interval_s=None)
    solution = lesson.steps[0].exercise.solution_text

    async def solve():
        async with app.run_test(size=(80, 24), notifications=True) as pilot:
            await cluster.wait_until_started()
            cluster.open()
            for line in (solution, solution.replace("→", "->"), "heal > wait until n3 is up", "wait until n3 is up"):
                app.on_command_line_entered(CommandLine.Entered(line))
                await settle(app, pilot)
                cluster.run.assert_not_called()
            await wait_for_text(app, pilot, "one command at a time")
            app.on_command_line_entered(CommandLine.Entered("kv put → right"))
            await settle(app, pilot)
            cluster.run.assert_awaited_once_with(("kv", "put", "→", "right"))

    asyncio.run(solve())


@pytest.mark.slow
def test_a_pasted_command_opens_the_line_and_waits_for_enter(ui):
    async def scene(app, cluster, pilot):
        app.post_message(events.Paste("other text"))
        app.post_message(events.Paste(" :kill n5\n"))
        await until(app, pilot, lambda: app.main_screen.query_one("#typed").value == "kill n5")
        assert cluster.ran == []
        await pilot.press("enter")
        await until(app, pilot, lambda: cluster.ran == [("kill", "n5")])

    ui(scene)


@pytest.mark.slow
def test_a_command_typed_again_before_it_has_finished_runs_twice(ui):
    async def scene(app, cluster, pilot):
        cluster.run = AsyncMock(return_value=Answer(0))
        for _ in range(2):
            app.run_typed_command(["swarm", "join", "--role", "manager"])
        await settle(app, pilot)
        assert cluster.run.await_count == 2

    ui(scene)
