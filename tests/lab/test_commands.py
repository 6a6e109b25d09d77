"""`lab ls` and `lab check`: verdicts, grades and invalid scripts."""

import json
from pathlib import Path

import pytest

from swarmtui.cli.main import main
from swarmtui.lab.challenges import CHALLENGES

VIOLATIONS = {
    "double-vote": "two leaders in term 2",
    "forgotten-vote": "two leaders in term 2",
    "longest-log": "acknowledged write lost",
    "figure-8": "committed entry lost",
    "power-cut": "acknowledged write lost",
    "stale-read": "stale read",
}
SOLUTIONS = {
    "break-vote-once": "timeout n1; timeout n2; settle",
    "break-persist-vote": "timeout n1; timeout n3; deliver n1>n2; crash n2; restart n2; settle",
    "break-up-to-date-log": "timeout n1; settle; partition n1; write n1; write n1; timeout n2; settle; "
    "write n2; settle;"
    "heal; timeout n1; settle; timeout n1; settle",
    "break-commit-own-term": "timeout n1; settle; partition n1; write n1; timeout n3; deliver n3>n2; deliver n2>n3;"
    "partition n3; timeout n1; settle; timeout n1;" + "deliver n1>n2; deliver n2>n1;" * 3 + "partition n1; timeout n3;"
    "settle; timeout n3; settle",
    "break-sync-before-reply": "partition n3; timeout n1; settle; stall n2; write n1; settle; crash n2; "
    "restart n2; heal;"
    "timeout n2; settle",
    "break-read-quorum": "timeout n1; settle; partition n1; timeout n2; settle; write n2; settle; read n1",
}


@pytest.fixture
def lab(capsys, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return lambda *words: (main(["lab", *words]), "".join(capsys.readouterr()))


def test_each_scene_is_safe_with_its_rule_and_violated_without_it(lab):
    scenes = [json.loads(line) for line in lab("ls", "--format", "json")[1].splitlines()]
    assert [scene["name"] for scene in scenes] == ["first-election", "split-vote", "figure-7", *VIOLATIONS]
    for scene in scenes:
        assert lab("check", scene["name"])[0] == 0
    for scene in scenes[-len(VIOLATIONS) :]:
        code, text = lab("check", scene["name"], "--without", scene["rule"], "--format", "json")
        assert (code, json.loads(text)["violations"][0]["name"]) == (1, VIOLATIONS[scene["name"]])


def test_the_verdict_depends_on_which_rule_is_off(lab):
    for scene in VIOLATIONS:
        assert lab("check", scene, "--without", "read-quorum")[0] == (scene == "stale-read")


def test_the_manual_shows_a_real_verdict(lab):
    manual = (Path(__file__).parents[2] / "docs/guides/lab.md").read_text()
    assert lab("check", "longest-log", "--without", "up-to-date-log")[1] in manual


@pytest.mark.parametrize("name", CHALLENGES)
def test_a_challenge_can_be_solved_at_par_but_not_with_its_rule(lab, name):
    moves, par, answer = SOLUTIONS[name].split(";"), CHALLENGES[name].par, Path("answer.lab")
    answer.write_text("\n".join([f"challenge {name}", *moves]))
    assert f"Solved in {par} moves (par {par})" in lab("check", "answer.lab")[1]
    answer.write_text("\n".join([f"challenge {name}", *moves[:-1]]))
    assert "Not solved" in lab("check", "answer.lab")[1]
    answer.write_text("\n".join(moves))
    assert lab("check", "answer.lab")[0] == 0


@pytest.mark.parametrize(
    ("script", "error"),
    [
        (b"timeout n1\n\ndelivre 1", "line 3: unknown move 'delivre'"),
        (b"deliver n1>n2", "line 1: no message 'n1>n2' is in flight"),
        (b"crash n1\r\nwrite n1", "line 2: n1 is down"),
        (b"crash n4", "line 1: unknown node 'n4'"),
        (b"crash", "line 1: usage: crash NODE"),
        (b"write n1 \x1b[2J", "line 1: invalid value"),
        (b"nodes 99", "line 1: invalid number of nodes '99'"),
        (b"settle\nnodes 5", "line 2: 'nodes' must come before"),
        pytest.param(b"mark\n" * 101, "line 101: a script is limited to 100 marks", id="marks"),
        (b"wait 1s", "line 1: invalid time '1s'"),
        (b"log n1", "line 1: usage: log NODE TERM..."),
        (b"term n1 2 3", "line 1: usage: term NODE TERM"),
        (b"log n4 1", "unknown node 'n4'"),
        (b"log n1 2", "must begin with term 1"),
        (b"log n1 1 3 2", "the terms in the log of n1 fall"),
        (b"log n1 1 3\nterm n1 2", "cannot be in term 2"),
        (b"log n1 1 2 3\nlog n2 1 1 3", "differ before their entries of term 3"),
        (b"log n1 1 2\nterm n2 1\nterm n3 1", "nobody can have won term 2"),
        (b"log n1 1 3\nlog n2 1 2\nlog n3 1 2", "nobody can have won term 3"),
        (b"challenge break-vote-once\nlog n1 1 2", "a challenge cannot state logs"),
        (b"rewind", "line 1: rewind needs an earlier mark"),
        (b"challenge break-persist-vote\nwithout vote-once", "line 2: the challenge"),
        (b"settle\n\xff", "line 2"),
    ],
)
def test_an_invalid_script_gets_its_line_and_cause(lab, script, error):
    Path("bad.lab").write_bytes(script)
    code, text = lab("check", "bad.lab")
    assert code == 2
    assert error in text
