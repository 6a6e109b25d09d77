"""A pytest plugin: with CI=true, a test that would be skipped for a missing program or privilege fails instead."""

import os
from collections.abc import Generator

import pytest

MISSING = ("not installed", "needs root")  # phrases in the reason for such a skip


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if os.environ.get("CI") == "true" and report.skipped and isinstance(report.longrepr, tuple):
        reason = report.longrepr[2].removeprefix("Skipped: ")
        if any(words in reason for words in MISSING):
            report.outcome, report.longrepr = "failed", f"with CI=true this test must run: {reason}"
    return report
