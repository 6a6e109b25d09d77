"""A pytest plugin: `--cpu-over=SECONDS` lists the tests that used more CPU time than that. It fails none.

A test's time includes its fixtures, and the child processes that it has waited for.
"""

import os
from collections.abc import Generator

import pytest

STARTED = pytest.StashKey[float]()


def _cpu_s() -> float:
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--cpu-over", type=float, metavar="SECONDS", help="list the tests that used more CPU time")


def pytest_runtest_protocol(item: pytest.Item) -> None:
    item.stash[STARTED] = _cpu_s()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.when == "teardown":
        report.cpu_s = _cpu_s() - item.stash[STARTED]  # a worker sends all attributes of its reports
    return report


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    limit_s = config.getoption("--cpu-over")
    if limit_s is None:
        return
    reports = [report for group in terminalreporter.stats.values() for report in group if hasattr(report, "cpu_s")]
    costly = [report for report in reports if report.cpu_s > limit_s]
    if costly:
        terminalreporter.section(f"over {limit_s:g} s of CPU time")
    for report in sorted(costly, key=lambda report: report.cpu_s, reverse=True):
        terminalreporter.line(f"{report.cpu_s:6.2f} s  {report.nodeid}")
