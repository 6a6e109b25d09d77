"""Which cases of a table are left for the release tier."""

import shutil
import subprocess
from types import SimpleNamespace

import pytest

from tests.support.sampled_cases import (
    IN_FULL,
    STRIDE,
    TESTS,
    left_for_release,
    pytest_terminal_summary,
    sample_of_commit,
)


@pytest.mark.parametrize("cases", ["abc", "abcd", "abcdefg"])
def test_three_samples_run_each_case_once(cases):
    samples = [set(cases).difference(left_for_release(cases, sample)) for sample in range(STRIDE)]
    assert all(samples)
    assert sorted(case for sample in samples for case in sample) == list(cases)


def test_a_short_table_runs_in_full():
    assert left_for_release("ab", sample=1) == []


@pytest.mark.skipif(not shutil.which("git"), reason="needs git")
def test_each_commit_gets_the_next_sample(tmp_path):
    def git(*words):
        author = ("-c", "user.name=a", "-c", "user.email=a@example.com")
        subprocess.run(["git", *author, *words], cwd=tmp_path, check=True, capture_output=True)

    samples = [sample_of_commit(tmp_path)]
    git("init")
    for _ in range(STRIDE):
        git("commit", "--allow-empty", "-m", "a")
        samples.append(sample_of_commit(tmp_path))
    assert samples == [0, 1, 2, 0]


def test_a_failed_slow_case_is_followed_by_the_command_that_repeats_it():
    lines = []
    slow = SimpleNamespace(nodeid="a.py::test[b c]", when="call", keywords={"slow"})
    quick = SimpleNamespace(nodeid="d", when="call", keywords=())
    failed_import = pytest.CollectReport("e.py", "failed", None, [])
    stats = {"failed": [slow, quick], "error": [failed_import]}
    pytest_terminal_summary(SimpleNamespace(stats=stats, section=lines.append, line=lines.append))
    assert lines[:2] == ["to repeat", "python -m pytest -m '' 'a.py::test[b c]'"]
    assert lines[2].startswith("for the same choice of cases, set SWARMTUI_TEST_SAMPLE=")


def test_every_place_exists():
    assert [place for place in IN_FULL if not (TESTS / place).exists()] == []
