"""Keys do the same whether they come one by one or together, as over a stalled ssh link."""

import asyncio
from pathlib import Path
from unittest.mock import AsyncMock

import pytest
from textual._xterm_parser import XTermParser

from swarmtui.commands.local.teaching.catalogue import find_lesson
from swarmtui.commands.local.teaching.player import Player
from swarmtui.console.actions import command_order
from swarmtui.console.lesson_app import LessonApp
from swarmtui.console.modals.confirm import Confirm
from swarmtui.console.modals.stop_or_leave import StopOrLeave
from swarmtui.interpreter.answer import Answer
from tests.console.support.driver import settle, shown, until, wait_for_text
from tests.console.support.fake_cluster import ScriptedCluster

pytestmark = pytest.mark.slow

UP = "\x1b[A"
RIGHT = "\x1b[C"
LEFT = "\x1b[D"
END = "\x1b[F"
PAGE_UP = "\x1b[5~"
PAGE_DOWN = "\x1b[6~"
ESCAPE = "\x1b[27u"
BACKSPACE = "\x7f"
CTRL_C = "\x03"
CTRL_F = "\x06"
CTRL_U = "\x15"


def pasted(text: str) -> str:
    return f"\x1b[200~{text}\x1b[201~"


def click_on(app, text: str) -> str:
    rows = shown(app).splitlines()
    y = max(y for y, row in enumerate(rows) if text in row)
    place = f"\x1b[<0;{rows[y].index(text) + 1};{y + 1}"
    return f"{place}M{place}m"


async def type_at_once(app, pilot, typed: str) -> None:
    for event in XTermParser().feed(typed):
        app.post_message(event)
    await pilot.pause()


async def type_slowly(app, pilot, typed: str) -> None:
    for event in XTermParser().feed(typed):
        app.post_message(event)
        await pilot.pause()
        app.paint()


@pytest.mark.parametrize(
    ("typed", "commands"),
    [
        pytest.param(":scale web=1\r2", ["service scale web=1"], id="enter"),
        pytest.param(f":x{CTRL_U}kv pt 9{BACKSPACE}{LEFT * 2}u{END}a 1\r", ["kv put a 1"], id="editing"),
        pytest.param(f":kv get ti\t\r:{UP}s\r", ["kv get ticker", "kv get tickers"], id="completion and history"),
        pytest.param(f":K{ESCAPE}{RIGHT}K{pasted(':heal')}\r3", ["kill n2", "heal"], id="escape and paste"),
        pytest.param("2/web\rN7\r3", ["service scale web=7"], id="filter"),
        pytest.param(f"3{CTRL_F}web\rnma\r@-0s\r2", [], id="search, marker and time"),
        pytest.param(f"{RIGHT}X{RIGHT} \r2", ["partition n2 n3"], id="partition"),
        pytest.param(f"5f{UP}{PAGE_UP}{UP}", [], id="moving in a pane that has just opened"),
        pytest.param(f"?{PAGE_DOWN}{PAGE_DOWN}", [], id="paging in a page that has just opened"),
        pytest.param("eq\r:heal\r?jj", ["heal"], id="pages"),
    ],
)
def test_a_burst_of_keys_does_what_the_same_keys_do_slowly(ui, typed, commands):
    def screen_after(type_keys) -> str:
        screens = []

        async def scene(app, cluster, pilot):
            cluster.answers = dict.fromkeys(commands, Answer(0))
            await type_keys(app, pilot, typed)
            await settle(app, pilot)
            assert [" ".join(words) for words in cluster.ran] == commands
            screens.append(shown(app))

        ui(scene)
        return screens[0]

    assert screen_after(type_at_once) == screen_after(type_slowly)


def test_each_result_of_a_burst_replaces_the_one_before_it(ui):
    async def scene(app, cluster, pilot):
        await type_at_once(app, pilot, ":kv get a\r:kv get b\r")
        assert "a is " not in await wait_for_text(app, pilot, "b is ")

    ui(scene, toasts=True)


def test_a_key_acts_after_the_click_before_it(ui):
    async def scene(app, cluster, pilot):
        await type_at_once(app, pilot, click_on(app, "command") + "heal\r")
        await settle(app, pilot)
        assert cluster.ran == [("heal",)]

    ui(scene)


@pytest.mark.parametrize("type_keys", [type_at_once, type_slowly])
def test_enter_ends_the_answer_in_a_lesson(type_keys):
    cluster = ScriptedCluster()
    lesson = find_lesson("kill-leader", Path())
    app = LessonApp(cluster.manifest, cluster, lesson, Player(AsyncMock()), AsyncMock(), paint_interval_s=None)

    async def answer():
        async with app.run_test() as pilot:
            await wait_for_text(app, pilot, "PgDn")
            await type_keys(app, pilot, f"{PAGE_DOWN}nx{BACKSPACE}o\r3")
            assert app.main_screen.current_pane is app.main_screen.task_list

    asyncio.run(answer())
    assert app.course.answers == ["", "no"]


def test_only_a_key_that_is_typed_after_the_question_confirms_it(ui):
    async def scene(app, cluster, pilot):
        cluster.apply_command("kill", "n4", "n5")
        for declined in ("Kn", "K\r", f"Ky{ESCAPE}"):
            await type_at_once(app, pilot, declined)
            await settle(app, pilot)
            assert app.screen is app.main_screen
        for unanswered in ("Ky", f"K{RIGHT}\r", "K\t\r", ":kill n1\ry:kv put n H\r"):
            await type_at_once(app, pilot, ESCAPE + unanswered)
            await wait_for_text(app, pilot, "Yes, kill")
        await type_at_once(app, pilot, f"{ESCAPE}K{click_on(app, 'Yes, kill')}")
        await wait_for_text(app, pilot, "Yes, kill")
        assert cluster.ran == []
        await type_at_once(app, pilot, f"{RIGHT}\r3")
        await settle(app, pilot)
        assert cluster.ran == [("kill", "n1")]
        assert app.main_screen.current_pane is app.main_screen.task_list

    ui(scene)


def test_keys_that_were_typed_ahead_do_not_stop_the_project(ui):
    async def scene(app, cluster, pilot):
        app.offers_stop = True
        await type_at_once(app, pilot, f"{CTRL_C}{CTRL_C}s")
        assert isinstance(app.screen, StopOrLeave)
        assert not app.should_stop

    ui(scene)


def hold_command(cluster, *held_words: str) -> asyncio.Event:
    """Keep one command from reaching the cluster until the returned event is set."""
    may_run = asyncio.Event()
    run = cluster.run

    async def run_later(words):
        if tuple(words) == held_words:
            await may_run.wait()
        return await run(words)

    cluster.run = run_later
    return may_run


def test_a_command_is_judged_after_the_one_before_it(ui, monkeypatch):
    monkeypatch.setattr(command_order, "ORDER_WAIT_S", 600)

    async def scene(app, cluster, pilot):
        cluster.apply_command("kill", "n5")
        may_run = hold_command(cluster, "kill", "n2")
        await type_at_once(app, pilot, ":kill n2\r:kill n3\r")
        may_run.set()
        await until(app, pilot, lambda: isinstance(app.screen, Confirm))
        assert cluster.ran == [("kill", "n2")]

    ui(scene)


def test_a_long_command_lets_others_pass_and_only_it_is_shown_as_running(ui, monkeypatch):
    monkeypatch.setattr(command_order, "ORDER_WAIT_S", 0)

    async def scene(app, cluster, pilot):
        may_run = hold_command(cluster, "kill", "n2")
        await type_at_once(app, pilot, ":kill n2\r:kill n3\r")
        await until(app, pilot, lambda: cluster.ran == [("kill", "n3")])
        cluster.step(10)
        assert app.view().echo == "swarmtui kill n2 …"
        may_run.set()
        await settle(app, pilot)
        cluster.step(10)
        await type_at_once(app, pilot, ":kill n4\r")
        assert isinstance(app.screen, Confirm)
        assert app.view().echo == ""

    ui(scene)
