"""The previous release's tests of real clusters pass with today's package, except for the listed ones."""

import os
import signal
import subprocess
import sys
import tomllib

import pytest

from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import ROOT
from tests.system.promises.history import NO_HISTORY
from tests.system.promises.previous_release import (
    LIST,
    TESTS,
    Outcome,
    find_problems,
    parse_list,
    repeat_races,
    run_tests,
    unpack_with_current_package,
    with_moved_modules,
)

COMMIT, LISTED, RACES = parse_list(LIST.read_text())
SAMPLE = """
import pytest

@pytest.fixture
def leaking():
    yield
    raise OSError

@pytest.mark.parametrize("text", ["a.b", "c"])
def test_text(text): assert text == "c"
def test_leak(leaking): pass
def test_skip(): pytest.skip()
"""
FAILING_AT_FIRST = """
import pathlib, pytest

@pytest.mark.parametrize("name", ["listed", "unlisted"])
def test_once(name):
    has_run = pathlib.Path(name).exists()
    pathlib.Path(name).touch()
    assert has_run

def test_always(): assert False
"""
SLOW_TO_STOP = """
import pathlib, signal, time, pytest

@pytest.fixture
def cluster():
    yield
    time.sleep(1)
    pathlib.Path("stopped").touch()

def test_cluster(cluster):
    pathlib.Path("started").touch()
    signal.pause()
"""
RUN_TESTS = """
import pathlib, sys
from tests.system.promises.previous_release import run_tests
run_tests(pathlib.Path(sys.argv[1]))
"""


@pytest.mark.release
@pytest.mark.cluster
@pytest.mark.timeout(0)  # `run_tests` has its own limit
def test_exactly_the_listed_tests_of_the_previous_release_fail(tmp_path):
    if not unpack_with_current_package(COMMIT, tmp_path):
        pytest.skip(NO_HISTORY)
    outcomes = repeat_races(tmp_path, run_tests(tmp_path), RACES)
    problems = find_problems(outcomes, LISTED)
    assert not problems, "\n".join(problems)


@pytest.mark.release
def test_errors_in_imports_and_teardowns_count_as_failures(tmp_path):
    (tmp_path / TESTS).mkdir(parents=True)
    (tmp_path / TESTS / "test_a.py").write_text(SAMPLE)
    (tmp_path / TESTS / "test_b.py").write_text("import swarmtui.gone")
    assert run_tests(tmp_path) == {
        "test_a.py::test_text[a.b]": Outcome.FAILED,
        "test_a.py::test_text[c]": Outcome.PASSED,
        "test_a.py::test_leak": Outcome.FAILED,
        "test_a.py::test_skip": Outcome.SKIPPED,
        "test_b.py": Outcome.FAILED,
    }


@pytest.mark.release
def test_only_a_listed_race_is_repeated_and_it_must_then_pass(tmp_path):
    (tmp_path / TESTS).mkdir(parents=True)
    (tmp_path / TESTS / "test_a.py").write_text(FAILING_AT_FIRST)
    races = ["test_a.py::test_once[listed]", "test_a.py::test_always"]
    assert repeat_races(tmp_path, run_tests(tmp_path), races) == {
        "test_a.py::test_once[listed]": Outcome.PASSED,
        "test_a.py::test_once[unlisted]": Outcome.FAILED,
        "test_a.py::test_always": Outcome.FAILED,
    }


@pytest.mark.release
def test_ctrl_c_lets_the_tests_stop_their_clusters(tmp_path):
    (tmp_path / TESTS).mkdir(parents=True)
    (tmp_path / TESTS / "test_a.py").write_text(SLOW_TO_STOP)
    with subprocess.Popen([sys.executable, "-c", RUN_TESTS, tmp_path], cwd=ROOT, start_new_session=True) as run:
        try:
            wait_for((tmp_path / "started").exists, "the test to start")
        finally:
            os.killpg(run.pid, signal.SIGINT)
    assert (tmp_path / "stopped").exists()


def test_the_list_must_match_the_failures_of_the_chosen_files():
    outcomes = {"a.py::bad": Outcome.FAILED, "a.py::good": Outcome.PASSED, "a.py::skipped": Outcome.SKIPPED}
    assert find_problems(outcomes, {"a.py::bad", "a.py::skipped", "b.py::other"}, ["a.py"]) == []
    assert find_problems(outcomes, {"a.py::good", "b.py::other"}) == [
        'fails, but is not listed: "a.py::bad"',
        'is listed, but does not fail: "a.py::good"',
        'is listed, but does not fail: "b.py::other"',
    ]


@pytest.mark.parametrize(
    ("table", "problem"), [('flaky = {a = "slow"}', "not an accepted reason"), ('wording = {a = ""}', "what changed")]
)
def test_each_listed_test_needs_an_accepted_reason(table, problem):
    with pytest.raises(ValueError, match=problem):
        parse_list(f'commit = "abc"\n{table}')


def test_each_break_is_in_the_changelog():
    changelog = (ROOT / "CHANGELOG.md").read_text()
    quotes = set(tomllib.loads(LIST.read_text())["listed-break"].values())
    assert not {quote for quote in quotes if quote not in changelog}, f"correct the quotes in {LIST.name}"


def test_only_the_imports_of_a_moved_module_are_rewritten():
    source = "from swarmtui.old import a\nfrom swarmtui.older import b\nrun('swarmtui.old')\n"
    rewritten = with_moved_modules(source, {"swarmtui.old": "swarmtui.new"})
    assert rewritten == "from swarmtui.new import a\nfrom swarmtui.older import b\nrun('swarmtui.old')\n"
