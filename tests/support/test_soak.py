"""Every test is in a tier that runs it, and the soak tier keeps to its time."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.soak import FILES, TESTS, share_s

CASES = """
import pytest

@pytest.mark.soak
@pytest.mark.parametrize("number", range(500))
def test_case(number):
    print(f"case {number}.")
"""
FAILING = """
def test_first():
    print("its own", "output")
    assert 1 + 1 == 3

def test_second():
    import os
    os._exit(7)
"""
LIMITED = """
import pytest

@pytest.mark.parametrize(
    "expected_s",
    [
        pytest.param(30, marks=pytest.mark.timeout(30)),
        pytest.param(600, marks=pytest.mark.slow),
        pytest.param(1200, marks=pytest.mark.release),
        pytest.param(1200, marks=[pytest.mark.slow, pytest.mark.release]),
        pytest.param(1200, marks=[pytest.mark.release, pytest.mark.timeout(30)]),
        pytest.param(7200, marks=[pytest.mark.release, pytest.mark.timeout(7200)]),
        pytest.param(0, marks=[pytest.mark.release, pytest.mark.timeout(0)]),
    ],
)
def test_limit(request, expected_s):
    assert request.node.get_closest_marker("timeout").args == (expected_s,)
"""


def run_pytest(directory: Path, *options: str) -> str:
    (directory / "pytest.ini").write_text("[pytest]\nmarkers =\n  slow\n  soak\n  release\n")
    command = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", *options]
    return subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False).stdout


@pytest.mark.parametrize("file", FILES, ids=lambda file: str(file.relative_to(TESTS)))
def test_each_listed_generator_exists(file):
    defined = re.findall(r"^(?:async )?def (test_\w+)", file.read_text(), re.MULTILINE)
    assert set(FILES[file]) <= set(defined)


@pytest.mark.parametrize(("files_left", "workers", "expected_s"), [(10, 1, 60), (10, 2, 120), (2, 2, 600), (1, 2, 600)])
def test_the_remaining_files_share_the_remaining_time(files_left, workers, expected_s):
    assert share_s(600, files_left, workers) == expected_s


@pytest.mark.slow
def test_a_soak_test_that_is_no_listed_generator_runs_in_the_release_tier(tmp_path):
    (tmp_path / "test_a.py").write_text(CASES)
    assert "500 tests collected" in run_pytest(tmp_path, "-p", "tests.support.soak", "-m", "release", "--collect-only")


@pytest.mark.slow
def test_without_time_each_file_runs_one_case_and_the_next_run_has_others(tmp_path):
    for name in "abcd":
        (tmp_path / f"test_{name}.py").write_text(CASES.replace("500", "100"))
    first, second = (run_pytest(tmp_path, "-p", "tests.support.soak", "--soak-minutes=0", "-s") for _ in range(2))
    assert first.count("   1 of  100") == 4
    assert "\n4 passed in" in first
    assert re.findall(r"case \d+", first) != re.findall(r"case \d+", second)


@pytest.mark.slow
def test_a_failure_is_printed_although_the_run_never_reaches_its_summary(tmp_path):
    (tmp_path / "test_a.py").write_text(FAILING)
    output = run_pytest(tmp_path, "-p", "tests.support.early_traces")
    assert "assert (1 + 1) == 3" in output
    assert "its own output" in output


@pytest.mark.slow
def test_a_slow_or_release_test_gets_a_long_time_limit_unless_its_own_is_longer(tmp_path):
    (tmp_path / "test_a.py").write_text(LIMITED)
    assert "\n7 passed in" in run_pytest(tmp_path, "-p", "tests.support.time_limits")
