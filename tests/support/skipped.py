"""A pytest plugin: `--save-skipped=FILE` lists the skipped tests, so that root can run them with `pytest @FILE`."""

from pathlib import Path

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--save-skipped", type=Path, metavar="FILE", help="write the IDs of the skipped tests to FILE")


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    is_worker = hasattr(config, "workerinput")
    file = config.getoption("--save-skipped")
    if file and not is_worker:
        reports = terminalreporter.stats.get("skipped", [])
        file.write_text("".join(f"{report.nodeid}\n" for report in reports))
