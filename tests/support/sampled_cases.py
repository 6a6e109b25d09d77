"""A pytest plugin that moves some cases of long tables to the release tier, so that `.ci/run` ends in time.

Every slow test still runs in `.ci/run`, with every third case. Which third that is changes with each commit, so three
commits in a row run them all. The tests of our promises run in full, and so do those for an ordinary user.
"""

import os
import shlex
import shutil
import subprocess
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path

import pytest

TESTS = Path(__file__).parents[1]
STRIDE = 3
SAMPLE_VARIABLE = "SWARMTUI_TEST_SAMPLE"
IN_FULL = (
    "system/cluster/data",
    "system/cluster/installation",
    "system/promises",
    "system/virtual/programs/test_one_verdict.py",
    "storage",
    "raft",
    "support",
)
OTHER_TIERS = {"any_user", "release", "soak"}


def left_for_release[T](cases: Sequence[T], sample: int) -> list[T]:
    if len(cases) < STRIDE:
        return []
    return [case for number, case in enumerate(cases) if number % STRIDE != sample % STRIDE]


def sample_of_commit(checkout: Path) -> int:
    """Return the number of commits, modulo the stride. A copy without Git's history always gets 0."""
    if not (checkout / ".git").exists() or shutil.which("git") is None:
        return 0
    counted = subprocess.run(["git", "rev-list", "--count", "HEAD"], cwd=checkout, capture_output=True, check=False)
    return int(counted.stdout or 0) % STRIDE


def pytest_configure() -> None:
    """The workers inherit the variable, so a commit during the run cannot make them disagree."""
    if SAMPLE_VARIABLE not in os.environ:
        os.environ[SAMPLE_VARIABLE] = str(sample_of_commit(TESTS.parent))


@pytest.hookimpl(tryfirst=True)  # before `-m` selects
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    tables = defaultdict(list)
    for item in items:
        marks = {mark.name for mark in item.iter_markers()}
        if "slow" in marks and marks.isdisjoint(OTHER_TIERS):
            tables[item.path, item.nodeid.partition("[")[0]].append(item)
    for (path, _), cases in tables.items():
        if not any(path.is_relative_to(TESTS / place) for place in IN_FULL):
            for item in left_for_release(cases, int(os.environ[SAMPLE_VARIABLE])):
                item.add_marker(pytest.mark.release)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Say how to repeat each failed slow test, which the next commit may not choose."""
    reports = (*terminalreporter.stats.get("failed", ()), *terminalreporter.stats.get("error", ()))
    of_tests = (report for report in reports if report.when != "collect")
    failed_ids = dict.fromkeys(report.nodeid for report in of_tests if "slow" in report.keywords)
    if failed_ids:
        terminalreporter.section("to repeat")
        for test_id in failed_ids:
            terminalreporter.line(shlex.join(["python", "-m", "pytest", "-m", "", test_id]))
        terminalreporter.line(f"for the same choice of cases, set {SAMPLE_VARIABLE}={os.environ[SAMPLE_VARIABLE]}")
