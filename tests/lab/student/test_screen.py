"""A student's run on the lab's screen, with the real process in which their code runs."""

import asyncio
import random
from pathlib import Path

import pytest

from swarmtui.console.terminal.screen_files import screen_text
from swarmtui.lab.screen.app import LabApp
from swarmtui.lab.screen.keys import KEYS
from swarmtui.lab.script import InvalidScript, find_script, parse_script
from swarmtui.lab.student_run import StudentRun
from tests.lab.student.mistakes import L2, MISTAKES, Edits, edited_solution

pytestmark = pytest.mark.slow

FILE = Path("my_raft.py")
PRINTING = ("if granted:", f"print('free:', is_free){L2}if granted:")
VOTES_TWICE = [*MISTAKES["votes-twice"], PRINTING]
TWO_LEADERS = "timeout n1; timeout n3; deliver n1>n2@1; deliver n3>n2@2; deliver n2>n1@3; deliver n2>n3@4"


@pytest.fixture(autouse=True)
def own_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("swarmtui.lab.screen.app.needs_ascii", lambda: False)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))


def edit(source: str) -> None:
    FILE.write_text(source)


def drive(edits: Edits, moves: str, user, size=(80, 24), solution="solution.py") -> None:
    async def main(run):
        app = LabApp(run)
        async with app.run_test(size=size) as pilot:
            await pilot.pause()
            await user(app, pilot)

    FILE.write_text(edited_solution(edits, solution))
    with StudentRun(FILE, FILE.name, parse_script("run", moves.replace(";", "\n"))) as run:
        run.go_to_first_wrong_step()
        asyncio.run(main(run))


def words(app: LabApp) -> str:
    """Return the screen's text with the lines of a paragraph joined."""
    return " ".join(screen_text(app).replace("│", " ").split())


def test_the_screen_shows_the_clients_and_a_snapshot():
    async def user(app, pilot):
        assert 'clients c1 append a: "a" c2 read: waits' in words(app)
        assert "n1 LEADER 1 n1 ▤ (1)" in words(app)
        assert "InstallSnapshot" in words(app)

    moves = "timeout n1; settle; partition n3; append n1; timeout n1; settle; compact n1; read n1 c2; heal; timeout n1"
    drive([], moves, user, solution="whole_solution.py")


def test_a_run_opens_where_it_goes_wrong_and_is_replayed_after_an_edit():
    async def user(app, pilot):
        assert "Look here: n2 had voted for n1 in this term" in words(app)
        assert "prints free: False" in words(app)
        await pilot.press("left")
        assert "prints free: True" in words(app)
        await pilot.press("pagedown")
        assert "FAILED: Election Safety" in words(app)
        assert "n3 *self.votes={'n2', 'n3'}" in words(app)

        edit("class Raft(")
        await pilot.press("L")
        assert "my_raft.py: line 1: SyntaxError" in words(app)
        assert "FAILED: Election Safety" in words(app)

        edit(edited_solution([]))
        await pilot.press("L")
        assert "move 4 is the first that differs. The run does not fail" in words(app)
        await pilot.press("pagedown")
        assert "no violation n1 leads term 1" in words(app)

    drive(VOTES_TWICE, TWO_LEADERS, user)


def test_other_moves_replace_the_rest_of_a_run_and_can_be_saved():
    async def user(app, pilot):
        await pilot.press("left", "enter")
        assert "Select one of the messages" in words(app)
        await pilot.press("K", "s")
        assert "swarmtui lab my_raft.py run-" in words(app)

    drive(VOTES_TWICE, TWO_LEADERS, user)
    [saved] = Path().glob("*.lab")
    assert [step.move for step in find_script(saved.name, Path()).steps][-2:] == ["deliver n1>n2@1", "crash n2"]
    assert "my_raft" not in saved.read_text()


def test_a_write_is_committed_by_hand_from_the_start():
    async def user(app, pilot):
        await pilot.press("T", "a", "W", "T", "a")
        assert "commits entry 1, with 2 of 3 copies" in words(app)
        await pilot.press("V")
        assert "your Raft has no move 'read'" in words(app)
        await pilot.press("O")
        assert "applied = [x=1]" in words(app)

    drive([], "", user, size=(130, 60))


def test_time_that_passes_is_shown_one_step_at_a_time():
    async def user(app, pilot):
        assert "but does not reset its election timer" in words(app)
        step = app.lab.run.current_step
        await pilot.press("right")
        assert app.lab.run.current_step is not step
        await pilot.press("left")
        assert app.lab.run.current_step is step
        assert "this run fails later" in words(app)
        await pilot.press("pagedown")
        assert "FAILED: No progress" in words(app)

    drive(MISTAKES["append-does-not-reset-timer"], "calm", user)


def test_an_exception_shows_the_students_line():
    async def user(app, pilot):
        assert "n1 raises ZeroDivisionError" in words(app)
        assert "Line 42: self.voted_for = 1 / 0" in words(app)

    drive([("self.voted_for = self.id", "self.voted_for = 1 / 0")], "timeout n1", user)


@pytest.mark.parametrize("mistake", ["follower-takes-commands", "next-index-falls-below-one"])
def test_random_keys_draw_wrong_code_without_an_error(mistake):
    async def user(app, pilot):
        left_out = ("leave", "help", "theme", "show_step", "load_again", "save", "toggle_running")
        actions = [key.action for key in KEYS if key.action not in left_out]
        for action in random.Random(mistake).choices(actions, k=80):
            assert await app.run_action(action)
            assert "Your Raft" in words(app)

    drive(MISTAKES[mistake], "nodes 5; calm write; partition n1; calm write", user)


def test_a_file_that_does_not_load_and_a_malformed_move_are_refused():
    with pytest.raises(InvalidScript, match=r"my_raft\.py: There is no such file"):
        StudentRun(FILE, FILE.name, parse_script("run", ""))
    FILE.write_text(edited_solution([]))
    with pytest.raises(InvalidScript, match="move 2: unknown node 'n9'"):
        StudentRun(FILE, FILE.name, parse_script("run", "timeout n1\ncrash n9"))
