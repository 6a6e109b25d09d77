"""The lab's keys and mouse, in a headless terminal."""

import asyncio
import random
from pathlib import Path

import pytest
from textual.widgets import OptionList

from swarmtui.console.terminal.screen_files import screen_text
from swarmtui.lab.run import LabRun
from swarmtui.lab.screen.app import LabApp, LabScreen
from swarmtui.lab.screen.keys import KEYS
from swarmtui.lab.script import Script, find_script
from tests.console.support.driver import resize
from tests.console.support.saved_pages import unpacked

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def own_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("swarmtui.lab.screen.app.needs_ascii", lambda: False)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))


def drive(script: Script, user, size=(80, 24)) -> None:
    async def main():
        app = LabApp(LabRun(script))
        async with app.run_test(size=size) as pilot:
            await pilot.pause()
            await user(app, pilot)

    asyncio.run(main())


def test_a_scene_is_opened_paged_through_and_replayed_without_its_rule():
    async def user(app, pilot):
        assert "SIMULATED" in screen_text(app)
        await pilot.press("n", *["down"] * 6, "enter", *["pagedown"] * 9)
        assert "(e) n1 crashes" in screen_text(app)
        assert "no violation" in screen_text(app)
        await pilot.press("o")
        assert "The runs part here" in screen_text(app)
        assert "no violation" in screen_text(app)
        await pilot.press(*["pagedown"] * 3)
        assert "VIOLATION: committed entry lost" in screen_text(app)

    drive(Script(), user)


@pytest.mark.parametrize("size", [(80, 24), (160, 48)])
def test_a_write_is_committed_with_the_mouse(size):
    async def user(app, pilot):
        for text in (" n2 ", "T timeout", "╌▷", "╌▷", "a all", "W write", "a all"):
            lines = [(y, line) for y, line in enumerate(screen_text(app).splitlines()) if text in line]
            y, line = next((y, line) for y, line in lines if text != "╌▷" or "RequestVote" in line)
            await pilot.click(offset=(line.index(text) + 1, y))
        assert app.lab.run.steps[1].move == "deliver n2>n3"
        assert "write x=1 to n2: acknowledged" in screen_text(app)
        assert "T heartbeat" in screen_text(app)
        assert "x=0" in screen_text(app)
        await pilot.press("T", "a")
        assert "x=0" not in screen_text(app)

    drive(Script(), user, size)


def test_a_challenge_is_solved_and_saved():
    async def user(app, pilot):
        await pilot.press("h")
        assert "Hint 1/2" in screen_text(app)
        await pilot.press("T", "K", "left", "tab", "T", "a", "q")
        assert "Your answer is not saved" in screen_text(app)
        await pilot.press("s")

    drive(find_script("break-vote-once", Path()), user)
    [answer] = Path().glob("*.lab")
    run = LabRun(find_script(answer.name, Path()))
    run.play_all()
    assert run.moves_to_solve == 3


def test_the_keys_work_while_a_page_is_saved_and_do_not_change_it():
    async def user(app, pilot):
        app.action_save_page()
        app.action_apply_to_node("crash")
        app.action_leave()
        assert "not saved yet" in app.lab.notice
        await app.workers.wait_for_complete()
        assert "Open it in a browser" in screen_text(app)
        assert [step.move for step in app.lab.run.steps] == ["crash n1"]

    drive(find_script("double-vote", Path()), user)
    [page] = Path().glob("*.html")
    assert "two leaders" in unpacked(page)["off"][-1].frame


def test_running_elects_a_leader_and_stepping_back_pauses():
    async def user(app, pilot):
        await pilot.press("space", "plus", "plus")
        while not app.lab.run.leaders:
            app.run_clock()
        assert "timer  ms" in screen_text(app)
        await pilot.press("left")
        assert not app.lab.is_running
        await pilot.press("home", "S", "a")
        assert "split vote: nobody can get 2 votes" in screen_text(app)

    drive(Script(), user)


def test_a_challenge_runs_without_the_clock():
    async def user(app, pilot):
        await pilot.press("S", "space")
        for _ in range(20):
            app.run_one_move()
            app.run_clock()
        assert list(app.lab.run.leaders) == ["n1"]
        assert app.lab.run.clock is None

    drive(find_script("break-vote-once", Path()), user)


def test_random_keys_violate_nothing():
    async def user(app, pilot):
        actions = [
            key.action
            for key in KEYS
            if key.action not in ("leave", "menu", "help", "toggle_rule", "theme", "save_page")
        ]
        for action in random.Random(1).choices(actions, k=1000):
            assert await app.run_action(action)
            assert not app.lab.run.violations

    drive(find_script("figure-8", Path()), user)


@pytest.mark.parametrize("key", ["n", "question_mark"])
def test_a_dialog_survives_the_narrowest_windows(key):
    async def user(app, pilot):
        await pilot.press(key)
        for width in (*range(9, 0, -1), 80):
            await resize(pilot, width, 24)
            await pilot.pause()
        assert "esc" in screen_text(app)

    drive(Script(), user)


def test_two_choices_that_arrive_together_close_a_menu_once():
    async def user(app, pilot):
        await pilot.press("n")
        options = app.screen.query_one(OptionList)
        options.action_select()
        options.action_select()
        await pilot.pause()
        assert isinstance(app.screen, LabScreen)

    drive(Script(), user)


def test_the_row_of_an_election_counts_its_votes_and_the_cards_do_not():
    async def user(app, pilot):
        await pilot.press(*["pagedown"] * 7)
        assert "leads term 5, with 3 of 5 votes" in screen_text(app)
        assert "voted late" not in screen_text(app)
        assert "won 3" not in screen_text(app)

    drive(find_script("figure-8", Path()), user, size=(140, 36))
