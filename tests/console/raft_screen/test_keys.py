"""The keys of the Raft screen, on a scripted cluster whose managers report the steps of a run in the lab."""

import asyncio
import re

import pytest

from swarmtui.client.recording_file import RecordingReader
from swarmtui.console.modals.why import WhyPage
from swarmtui.console.replay_app import ReplayApp
from tests.console.support.driver import press, settle
from tests.console.support.lab_steps import ELECTION, OVERWRITE, steps_seen
from tests.console.support.recordings import RECORDING
from tests.console.support.scenes import run_for

pytestmark = pytest.mark.slow


async def report(app, cluster, moves: str) -> None:
    await run_for(app, cluster, 7)
    cluster.emit(steps_seen(moves, cluster.now))
    await run_for(app, cluster, 1)


def step_number(screen: str) -> int:
    return int(re.search(r"PAUSED  step (\d+) of", screen)[1])


def test_the_overwrite_is_found_and_its_cell_changes_with_the_arrow_keys(ui):
    async def scene(app, cluster, pilot):
        await report(app, cluster, OVERWRITE)
        assert "LIVE" in await press(app, pilot, "f")
        overwrite = await press(app, pilot, "space", "left_curly_bracket")
        assert "discards entry 4 (x=lost)" in overwrite
        assert "prevLogIndex=3 prevLogTerm=2 entries=[4/t3]" in overwrite
        assert re.search(r"n1 follower .*\[2\]\*\[3\]", overwrite)
        before = await press(app, pilot, "left")
        assert step_number(before) == step_number(overwrite) - 1
        assert re.search(r"n1 follower .*\[2\] !2!", before)
        assert await press(app, pilot, "right") == overwrite
        assert "LIVE" in await press(app, pilot, "space")
        assert not cluster.ran

    ui(scene)


@pytest.mark.parametrize("keys", [(), ("v",), ("5", "f")], ids=["Raft layout", "services layout", "full screen"])
@pytest.mark.parametrize("key", ["i", "d"])
def test_the_election_opens_at_its_win_and_home_goes_to_its_start(ui, key, keys):
    async def scene(app, cluster, pilot):
        await report(app, cluster, f"{ELECTION}; crash n1; timeout n3; settle")
        win = await press(app, pilot, *keys, key)
        assert "n3 leads term 3" in win.splitlines()[0]
        assert "leads term 3, with 3 of 5 votes" in win
        start = await press(app, pilot, "home")
        assert "no leader" in start.splitlines()[0]
        assert re.search(r"▸ ✗ .* crashes", start)
        assert "RequestVote n3 → n2" in await press(app, pilot, "down")
        assert "heartbeats folded" not in await press(app, pilot, "escape")
        assert app.state.held_view is None

    ui(scene)


def test_a_click_and_the_wheel_select_a_message(ui):
    async def scene(app, cluster, pilot):
        await report(app, cluster, ELECTION)
        lines = (await press(app, pilot, "f")).splitlines()
        await pilot.click(offset=(40, next(y for y, line in enumerate(lines) if "AppendEntries 3 x=red" in line)))
        clicked = await press(app, pilot)
        assert "entries=[3/t2]" in clicked
        await app.main_screen.nodes.on_mouse_scroll_up()
        assert step_number(await press(app, pilot)) < step_number(clicked)
        await app.main_screen.nodes.on_mouse_scroll_down()
        assert await press(app, pilot) == clicked

    ui(scene)


def test_tab_selects_a_manager_and_a_change_returns_to_the_present(ui):
    async def scene(app, cluster, pilot):
        await report(app, cluster, ELECTION)
        assert "K kill n3" in await press(app, pilot, "f", "tab", "tab")
        assert "K kill n5" in await press(app, pilot, *["shift+tab"] * 3)
        assert "this returns to the live view" in await press(app, pilot, "left", "D")
        await press(app, pilot, "y")
        await settle(app, pilot)
        assert app.state.held_view is None

    ui(scene)


@pytest.mark.parametrize("key", ["w", "z", "slash", "ctrl+f", "x", "a", "s", "p"])
def test_a_key_of_the_text_panes_leaves_the_screen_alone(ui, key):
    async def scene(app, cluster, pilot):
        await report(app, cluster, ELECTION)
        paused = await press(app, pilot, "f", "left")
        assert await press(app, pilot, key) == paused

    ui(scene)


def test_a_recording_has_the_steps_from_before_its_start_and_after_it(ui, tmp_path):
    path = tmp_path / "steps.rec"

    async def scene(app, cluster, pilot):
        await report(app, cluster, ELECTION)
        app.action_record(str(path))
        await run_for(app, cluster, 2)
        app.action_record()

    ui(scene)
    app = ReplayApp(RecordingReader(path), paint_interval_s=None, ascii_only=True)

    async def perform() -> str:
        async with app.run_test(size=(80, 24)) as pilot:
            return await press(app, pilot, "i")

    screen = asyncio.run(perform())
    assert "leads term 2, with 3 of 5 votes" in screen
    assert screen.isascii()
    assert "?" not in screen.replace("? help", "")


def test_a_recording_without_steps_explains_the_election():
    app = ReplayApp(RecordingReader(RECORDING), paint_interval_s=None)
    app.replay.continue_reading(float("inf"))
    app.replay.show(app.replay.ends)

    async def perform() -> None:
        async with app.run_test(size=(80, 24)) as pilot:
            assert "No manager has reported steps for this time" in await press(app, pilot, "0", "f")
            assert "votes" in await press(app, pilot, "i")
            assert isinstance(app.screen, WhyPage)

    asyncio.run(perform())


def test_the_help_begins_with_this_screen(ui):
    async def scene(app, cluster, pilot):
        assert "will be overwritten" in await press(app, pilot, "f", "question_mark")

    ui(scene)
