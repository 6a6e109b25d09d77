"""`lab --save`: what the page of a scene, a script or a student's run has."""

from pathlib import Path

import pytest

from swarmtui.cli.main import main
from tests.console.support.saved_pages import unpacked

SOLUTION = Path(__file__).parent / "student/solution.py"


@pytest.fixture(autouse=True)
def own_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def saved(*words: str):
    assert main(["lab", *words, "--save", "run.html"]) == 0
    return unpacked(Path("run.html"))


def test_a_scene_has_both_endings_and_each_caption_only_once_it_is_true():
    page = saved("double-vote")
    assert list(page) == ["on", "off"]
    assert "no violation" in page["on"][-1].frame
    assert "two leaders in term 2" in page["off"][-1].frame
    assert ["time out together" in step.words for step in page["on"][:4]] == [False, False, True, False]
    assert "RequestVote n1 → n2: term=2 lastLogIndex=1" in page["on"][5].words
    assert len({step.frame.index("Logs") for steps in page.values() for step in steps}) == 1


@pytest.mark.slow
def test_the_longest_scene_is_small_and_ends_at_its_violation():
    page = saved("figure-8", "--without", "commit-own-term")
    assert list(page) == ["off", "on"]
    assert "But n1 had committed it." in page["off"][-1].words
    assert "now n5 cannot win" in page["on"][-1].words
    assert Path("run.html").stat().st_size < 100_000


def test_each_message_of_a_settle_is_a_step_and_later_moves_find_their_messages():
    Path("run.lab").write_text("timeout n1\nsettle\nwrite n1\ndeliver n1>n3@3\n")
    steps = saved("run.lab")[""]
    assert "n2 adopts the newer term 2" in steps[2].words
    assert "n3 appends entry 3" in steps[-1].words


def test_a_run_that_is_too_long_says_so(monkeypatch, capsys):
    monkeypatch.setattr("swarmtui.lab.screen.saved.STEPS_MAX", 3)
    steps = saved("double-vote")["on"]
    assert ["this page ends here" in step.words for step in steps] == [False, False, True]
    assert "has only the first" in capsys.readouterr().err


def test_an_existing_file_is_kept(capsys):
    Path("run.html").write_text("mine")
    assert main(["lab", "double-vote", "--save", "run.html"]) == 1
    assert "already exists" in capsys.readouterr().err
    assert Path("run.html").read_text() == "mine"


@pytest.mark.slow
def test_a_run_of_a_students_code_ends_with_its_failure():
    crash = "\n    def on_vote_reply(self, sender, reply):\n        raise ValueError('not yet')\n"
    Path("mine.py").write_text(SOLUTION.read_text() + crash)
    Path("run.lab").write_text("timeout n1\nsettle\n")
    steps = saved("mine.py", "run.lab")[""]
    assert len(steps) > 4
    assert "not yet" in steps[-1].words
    assert "FAILED" in steps[-1].frame
