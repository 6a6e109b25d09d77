"""`lab new` and `lab test`, with the real processes in which a student's code runs."""

import base64
import gzip
import json
import os
import re
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from swarmtui.cli.main import main
from swarmtui.lab.student import process
from swarmtui.lab.student.report import wrapped
from tests.lab.student.mistakes import MISTAKES, edited_solution
from tests.support.waiting import wait_for

GUIDE = Path(__file__).parents[3] / "docs/guides/own-raft.md"
START = "self.votes = set()"


@pytest.fixture
def lab(capsys, tmp_path, monkeypatch):
    """Run a `lab` command, and return its exit code, its output and its errors."""
    monkeypatch.chdir(tmp_path)
    return lambda *words: (main(["lab", *words]), *capsys.readouterr())


def test_the_skeleton_loads_and_asks_for_its_first_handler(lab):
    assert lab("new", "my_raft.py")[:2] == (0, "my_raft.py\n")
    code, report, _ = lab("test", "my_raft.py")
    assert code == 1
    assert report in GUIDE.read_text()


@pytest.mark.parametrize(
    ("name", "code", "error"),
    [
        ("mine.py", 1, "already exists"),
        ("link.py", 1, "already exists"),
        ("no/a.py", 1, "cannot write"),
        ("a", 2, ".py"),
    ],
)
def test_new_overwrites_nothing(lab, name, code, error):
    Path("mine.py").write_text("my work")
    Path("link.py").symlink_to("elsewhere.py")
    result = lab("new", name)
    assert result[0] == code
    assert error in result[2]
    assert Path("mine.py").read_text() == "my work"
    assert not Path("elsewhere.py").exists()


@pytest.mark.parametrize(("stage", "stage_count"), [("crashes", 3), ("clients", 4), ("snapshots", 5)])
def test_each_skeleton_loads_and_has_its_stages(lab, stage, stage_count):
    assert lab("new", "--stage", stage, "my_raft.py")[0] == 0
    result = json.loads(lab("test", "my_raft.py", "--format", "json")[1])
    assert result["failure"]["name"] == "Not written yet"
    assert [found["name"] for found in result["stages"]][stage_count - 1 :] == [stage]


@pytest.mark.parametrize("command", ["new", "test"])
def test_an_unknown_stage_is_refused(lab, command):
    code, _, error = lab(command, "--stage", "votes", "my_raft.py")
    assert code == 2
    assert "use one of elections, replication, crashes, clients, snapshots" in error
    assert not Path("my_raft.py").exists()


def test_a_milestone_passes_although_a_later_stage_would_fail(lab):
    Path("my_raft.py").write_text(edited_solution([("def on_client_command", "def unused")]))
    code, output, _ = lab("test", "my_raft.py", "--stage", "elections", "--format", "json")
    assert code == 0
    assert [stage["status"] for stage in json.loads(output)["stages"]] == ["passed", "not run", "not run"]


def test_a_file_without_the_milestones_stage_fails_it(lab):
    Path("my_raft.py").write_text(edited_solution([]))
    code, report, _ = lab("test", "my_raft.py", "--stage", "snapshots", "--seconds", "0.1")
    assert code == 1
    assert "clients      FAILED" in report
    assert "class Raft(ServiceNode)" in report


def test_a_file_may_set_the_encoding_of_its_output(lab):
    source = edited_solution(MISTAKES["votes-twice"])
    Path("my_raft.py").write_text(f"import sys\nsys.stdout.reconfigure(encoding='utf-8')\n{source}")
    assert "VIOLATION" in lab("test", "my_raft.py")[1]


def page_words(path: str) -> list[str]:
    """Return the words of each step of a saved page."""
    [packed] = re.findall('id="steps">(.*?)</script>', Path(path).read_text())
    _, page = json.loads(gzip.decompress(base64.b64decode(packed)))
    return [" ".join(words) for _, words, _ in page["endings"][""]]


@pytest.mark.slow
def test_each_file_gets_a_page_with_its_report_and_its_failing_run(lab):
    sources = {"ada": edited_solution([]), "bob": edited_solution(MISTAKES["votes-twice"]), "cy": "</script> ("}
    for name, source in sources.items():
        Path(name).mkdir()
        Path(name, "raft.py").write_text(source)
    files = [f"{name}/raft.py" for name in sources]
    code, output, _ = lab("test", *files, "--stage", "elections", "--save", "reports", "--format", "json")
    assert code == 2
    assert [json.loads(line)["result"] for line in output.splitlines()] == ["passed", "failed", "does not load"]
    [passed] = page_words("reports/ada-raft.html")
    assert "Nothing went wrong" in passed
    report, *steps = page_words("reports/bob-raft.html")
    assert "VIOLATION of Election Safety" in report
    assert "The lines that ran" in report
    assert "are both elected" in steps[-1]
    [broken] = page_words("reports/cy-raft.html")
    assert "</script> (" in broken


@pytest.mark.parametrize(
    ("words", "code", "error"),
    [
        (["new.py", "old.py", "--save", "."], 1, "old.html already exists"),
        (["new.py", "--save", "old.html"], 1, "cannot create"),
        (["a/b.py", "a-b.py", "--save", "."], 2, "both be saved as a-b.html"),
    ],
)
def test_pages_are_refused_before_the_test_and_overwrite_nothing(lab, words, code, error):
    Path("old.html").write_text("marked")
    result = lab("test", *words)
    assert result[:2] == (code, "")
    assert error in result[2]
    assert [(path.name, path.read_text()) for path in Path().glob("*.html")] == [("old.html", "marked")]


def test_the_guide_shows_a_real_report(lab):
    Path("my_raft.py").write_text(edited_solution(MISTAKES["votes-twice"]))
    code, report, progress = lab("test", "my_raft.py")
    assert code == 1
    assert report in GUIDE.read_text()
    assert "stages: 0 of 3 done" in progress


@pytest.mark.slow
def test_the_order_of_a_set_does_not_depend_on_the_callers_hash_seed(lab, monkeypatch):
    order = (START, f"{START}; self.peers = tuple(set(self.peers)); self.hash = hash(self.id)")
    printing = ("self.current_term += 1", "self.current_term += 1; print(self.hash)")
    Path("a.py").write_text(edited_solution([*MISTAKES["votes-twice"], order, printing]))
    reports = set()
    for hash_seed in ("1", "2"):
        monkeypatch.setenv("PYTHONHASHSEED", hash_seed)
        reports.add(lab("test", "a.py", "--seed", "7")[1])
    [report] = reports
    assert "It prints: " in report


@pytest.mark.slow
def test_seconds_cut_every_stage_short_and_a_pass_is_no_proof(lab):
    Path("a.py").write_text(edited_solution([]))
    code, report, _ = lab("test", "a.py", "--seconds", "0.001")
    assert code == 0
    assert report.count("cut short by --seconds") == 3
    assert "no proof" in report


@pytest.mark.slow
def test_each_of_many_files_gets_its_own_verdict(lab):
    sources = {
        "votes.py": edited_solution(MISTAKES["votes-twice"]),
        "exits.py": edited_solution([(START, "import os; os._exit(0)")]),
        "sleeps.py": edited_solution([(START, "import time; time.sleep(60)")]),
        "thread.py": edited_solution([(START, "import threading; threading.Timer(1, print).start()")]),
        "syntax.py": "class Raft(",
    }
    for name, source in sources.items():
        Path(name).write_text(source)
    code, output, _ = lab("test", *sources, "missing.py", "--format", "json")
    results = [json.loads(line) for line in output.splitlines()]
    assert code == 2
    assert [(result["file"], result["result"], result["failure"]["name"]) for result in results] == [
        ("votes.py", "failed", "Election Safety"),
        ("exits.py", "failed", "No result"),
        ("sleeps.py", "failed", "Exception"),
        ("thread.py", "failed", "Exception"),
        ("syntax.py", "does not load", "Does not load"),
        ("missing.py", "does not load", "Does not load"),
    ]
    assert results[0]["run"]["first_wrong_move"] == results[0]["run"]["remarks"][0]["move"]
    assert "calls time.sleep" in results[2]["failure"]["detail"]
    code, table, _ = lab("test", "votes.py", "exits.py")
    assert code == 1
    assert [line.split()[:3] for line in table.splitlines()] == [
        ["FILE", "RESULT", "STAGES"],
        ["votes.py", "failed", "none"],
        ["exits.py", "failed", "none"],
    ]


@pytest.mark.slow
def test_code_that_waits_forever_is_ended(lab, monkeypatch):
    monkeypatch.setattr(process, "SILENCE_S_MAX", 0.5)
    Path("a.py").write_text(edited_solution([(START, "import queue; queue.Queue().get()")]))
    code, report, _ = lab("test", "a.py")
    assert code == 1
    assert "Your code has not returned" in report


@pytest.mark.slow
def test_code_that_waits_forever_does_not_outlive_a_killed_command(tmp_path):
    (tmp_path / "a.py").write_text("import os, queue\nos.mkdir('loaded')\nqueue.Queue().get()\n")
    command = [sys.executable, "-m", "swarmtui", "lab", "test", "a.py"]
    with subprocess.Popen(command, cwd=tmp_path, env={**os.environ, "SWARMTUI_WARM": "0"}) as lab_test:
        wait_for((tmp_path / "loaded").exists, "the student's code")
        (worker,) = psutil.Process(lab_test.pid).children()
        lab_test.kill()

    def has_ended() -> bool:
        try:
            return worker.status() == psutil.STATUS_ZOMBIE
        except psutil.NoSuchProcess:
            return True

    wait_for(has_ended, "the end of the student's process")


@pytest.mark.parametrize("words", [("--seconds", "0"), ("--seconds", "nan"), ("--seed", "x")])
def test_an_invalid_option_is_refused(lab, words):
    assert lab("test", "a.py", *words)[0] == 2


def test_a_terminal_gets_lines_that_are_broken_between_words():
    report = "a.py\n\n  1. n1 receives n2's RequestVoteReply(term=1, vote_granted=True)."
    assert wrapped(report, 50).splitlines() == [
        "a.py",
        "",
        "  1. n1 receives n2's RequestVoteReply(term=1,",
        "       vote_granted=True).",
    ]


def test_check_runs_no_python(lab):
    Path("a.py").write_text("open('ran', 'w')")
    Path("run.lab").write_text("# A run of a.py\ntimeout n1")
    code, _, error = lab("check", "a.py")
    assert code == 2
    assert "swarmtui lab test a.py" in error
    assert lab("check", "run.lab")[0] == 0
    assert not Path("ran").exists()


@pytest.mark.parametrize(
    ("words", "code", "error"),
    [
        (("a.py",), 1, "needs a terminal; without one, use: swarmtui lab test a.py"),
        (("a.py", "--without", "vote-once"), 2, "does not apply to your own Raft"),
        (("figure-8", "run.lab"), 2, "can follow only a Python file"),
    ],
)
def test_playing_by_hand_refuses_what_it_cannot_do(lab, words, code, error):
    result = lab(*words)
    assert result[0] == code
    assert error in result[2]
