"""Tests lessons in the console, and the slow motion keys."""

import asyncio
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.local.teaching.catalogue import find_lesson
from swarmtui.commands.local.teaching.player import Player, RuleBroken
from swarmtui.console.arrangement import NODES, WHAT_HAPPENED, WRITES, PaneNeeds
from swarmtui.console.layouts import EVENTS, PANES, ScreenLayout
from swarmtui.console.lesson_app import LessonApp, Sequel
from swarmtui.console.lesson_view import arrange_lesson
from swarmtui.console.panes.teaching.lesson_panel import ANSWER_LETTERS_MAX
from swarmtui.console.share.presenter import Share
from swarmtui.console.terminal.screen_files import screen_text
from swarmtui.interpreter.answer import Answer
from swarmtui.lessons.progress import finished_lessons
from tests.console.support.driver import press, until
from tests.console.support.fake_cluster import ScriptedCluster
from tests.console.support.lab_steps import ELECTION, steps_seen
from tests.console.support.raw_input import type_burst
from tests.console.support.scenes import run_for

pytestmark = pytest.mark.slow


def test_a_lesson_is_played_to_its_end_with_keys():
    cluster, lesson, player = ScriptedCluster(), find_lesson("kill-leader", Path()), Player(AsyncMock())
    cluster.run = AsyncMock(return_value=Answer(0))
    player.variables = {"leader": "n4", "term": "3"}
    play = AsyncMock()
    app = LessonApp(cluster.manifest, cluster, lesson, player, play, now=lambda: cluster.now, paint_interval_s=None)

    async def teach():
        async with app.run_test(size=(80, 24)) as pilot:

            async def after(*keys):
                for key in keys:
                    await pilot.press(key)
                    await app.workers.wait_for_complete()
                for _ in range(2):
                    app.paint()
                    await pilot.pause()
                return screen_text(app)

            await cluster.wait_until_started()
            cluster.open()
            assert "─ Kill the leader ─" in await after()
            await after("h")
            assert any("H heals all faults" in note.message for note in app._notifications)
            await after("?")
            assert "delete the lesson's cluster" in app.screen.text
            assert "by page" not in app.screen.text
            await after("escape")
            assert "next: kv put colour blue" in await after("pagedown", "K", "q", "enter")
            assert not any(call.args[0].run for call in play.call_args_list)
            await after(".")
            with player.request_log.track("put", "colour", b"blue"):
                pass
            assert "from an earlier step" not in await after("pageup", ".", ".")
            assert "n4 sent RequestVote" in await after(".")
            assert "from an earlier step" in await after()
            assert "Right: 3." in await after(".", *"Three", "enter")
            assert 'You said "Kq"; the answer is no.' in await after(".", ".", ".")
            assert "Can that write be lost?" in await after()
            assert "That was the lesson. Page Down begins the next." in await after(".", "-", "-", "+")
            assert "PgDn begin takeover" in await after()
            cluster.apply_command("kill", "n2")
            earlier = await after("pageup")
            assert "earlier page" in earlier
            assert "KILLED" not in earlier
            assert "KILLED" in await after("pagedown")
            await pilot.press("pagedown")

    asyncio.run(teach())
    assert app.sequel is Sequel.NEXT_LESSON
    assert "kill-leader" in finished_lessons()
    played = [call.args[0] for call in play.call_args_list]
    assert [step for step in played if step.text or step.run] == [*lesson.steps, lesson.reset]
    assert [" ".join(call.args[0]) for call in cluster.run.call_args_list] == ["pace 2", "pace 5", "pace 2"]


@given(st.integers(7, 60), st.sampled_from(PANES), st.integers(1, 9), st.booleans(), st.booleans())
def test_a_lessons_panes_fill_the_screen_without_the_graph(
    height, active, managers, lists_entries, shows_what_happened
):
    needs = PaneNeeds(
        layout=ScreenLayout.RAFT,
        width=80,
        height=height,
        active=active,
        lower=EVENTS,
        is_full=False,
        nodes=range(5, 8),
        shows_nodes=False,
        is_at_nodes=True,
        managers=managers,
        lists_entries=lists_entries,
        services=None,
        program_list_width=25,
        notice=0,
    )
    regions = arrange_lesson(needs, shows_what_happened=shows_what_happened)
    assert {NODES, active} <= regions.keys()
    assert WRITES not in regions
    assert shows_what_happened or WHAT_HAPPENED not in regions
    assert sum(region.height for region in regions.values()) == height


def test_a_failed_step_ends_the_lesson_and_offers_a_restart():
    cluster, lesson = ScriptedCluster(), find_lesson("kill-leader", Path())
    play = AsyncMock(side_effect=[None, CommandFailed("[b]too late")])
    app = LessonApp(cluster.manifest, cluster, lesson, Player(AsyncMock()), play, paint_interval_s=None)

    async def teach():
        async with app.run_test(size=(160, 48)) as pilot:
            for key in ("pagedown", "pagedown", "pagedown", "pageup", "pagedown"):
                await pilot.press(key)
                await app.workers.wait_for_complete()
            await pilot.pause()
            for text in ("gone off course", "[b]too late", "restart"):
                assert text in screen_text(app)
            assert not app.main_screen.writes.display
            assert (app.main_screen.log_grid.size.width, app.main_screen.task_list.display) == (160, False)
            await pilot.press("3")
            assert app.main_screen.task_list.display
            assert app.sequel is None
            await pilot.press("pagedown")

    asyncio.run(teach())
    assert (app.sequel, play.call_count) == (Sequel.SAME_PAGE, 2)


def test_an_exercise_shows_its_goals_and_hints_asks_nothing_and_names_a_broken_rule():
    cluster, lesson, player = ScriptedCluster(), find_lesson("spare-managers", Path()), Player(AsyncMock())
    cluster.run = AsyncMock(return_value=Answer(0))
    player.variables = {"faults.network": "0"}
    is_broken = asyncio.Event()

    async def play(step):
        await is_broken.wait()
        raise RuleBroken(step.exercise.rules[0].text)

    app = LessonApp(cluster.manifest, cluster, lesson, player, play, now=lambda: cluster.now, paint_interval_s=None)

    async def solve():
        async with app.run_test(size=(80, 24)) as pilot:

            async def after(*keys):
                await pilot.press(*keys)
                app.paint()
                await pilot.pause()
                return screen_text(app)

            await cluster.wait_until_started()
            cluster.open()
            screen = await after("pagedown")
            for text in ("your turn", "✗ Writes work", "✓ The network is intact", "Rule: Add or remove"):
                assert text in screen
            assert ": command  K kill" in screen.splitlines()[-1]
            assert "esc task" in await after("h")
            assert "Kill as many" in await after("escape")
            for text in ("Hint 1:", "Hint 2:", ":kill n4 n5", "Kill as many"):
                assert text in await after("h")
            app.run_typed_command(["kill", "n1", "n2", "n3"])
            is_broken.set()
            await app.workers.wait_for_complete()
            cluster.run.assert_awaited_once_with(("kill", "n1", "n2", "n3"))
            assert 'This rule was broken: "Add or remove no manager"' in await after()

    asyncio.run(solve())
    assert lesson.name not in finished_lessons()


def test_page_down_closes_a_replay_before_it_turns_the_page():
    cluster, lesson, player = ScriptedCluster(), find_lesson("kill-leader", Path()), Player(AsyncMock())
    app = LessonApp(
        cluster.manifest, cluster, lesson, player, AsyncMock(), now=lambda: cluster.now, paint_interval_s=None
    )

    async def teach():
        async with app.run_test(size=(160, 48)) as pilot:
            await cluster.wait_until_started()
            cluster.open()
            await run_for(app, cluster, 7)
            cluster.emit(steps_seen(ELECTION, cluster.now))
            await run_for(app, cluster, 1)
            player.variables = {"kv-version.colour": "3"}
            while not app.page_entry:
                await press(app, pilot, "pagedown")
            page = app.course.page
            assert "commits entry 3" in await press(app, pilot)
            assert "PAUSED" in await press(app, pilot, "I", "home", "right")
            assert "PAUSED" not in await press(app, pilot, "pagedown")
            assert app.course.page is page
            await press(app, pilot, "pagedown")
            assert app.course.page is not page

    asyncio.run(teach())


def test_letters_that_arrive_together_fill_the_answer_as_if_typed_one_by_one():
    cluster, lesson = ScriptedCluster(), find_lesson("kill-leader", Path())
    player = Player(AsyncMock())
    app = LessonApp(
        cluster.manifest, cluster, lesson, player, AsyncMock(), now=lambda: cluster.now, paint_interval_s=None
    )
    too_long = "a" * ANSWER_LETTERS_MAX + "b"

    async def answer():
        async with app.run_test(size=(80, 24)) as pilot:
            await pilot.press("pagedown")
            await app.workers.wait_for_complete()
            for typed in (too_long, f"\x1b[200~{too_long}\x1b[201~"):
                await type_burst(app, typed)
                assert app.panel.typed_answer == too_long[:-1]
                await pilot.press("ctrl+u")

    asyncio.run(answer())


def test_an_answer_that_is_typed_while_the_screen_is_hidden_is_refused_and_forgotten():
    cluster, lesson = ScriptedCluster(), find_lesson("kill-leader", Path())
    app = LessonApp(
        cluster.manifest,
        cluster,
        lesson,
        Player(AsyncMock()),
        AsyncMock(),
        now=lambda: cluster.now,
        paint_interval_s=None,
    )

    async def answer():
        async with app.run_test(size=(80, 24), notifications=True) as pilot:
            await pilot.press("pagedown")
            await app.workers.wait_for_complete()
            page = app.course.page_index
            app.share = Share("http://127.0.0.1:1/path", Mock(viewers=0), Mock())
            assert "show the screen first" in await press(app, pilot, "ctrl+o", *"hunter", "enter")
            await pilot.press("ctrl+o")
            await until(app, pilot, lambda: not app.share.is_hidden)
            assert "hunter" not in await press(app, pilot)
            assert app.course.page_index == page
            await pilot.press(*"n2", "enter")
            await until(app, pilot, lambda: app.course.answers[-1] == "n2")

    asyncio.run(answer())
