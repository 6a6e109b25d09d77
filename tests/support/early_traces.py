"""A pytest plugin for long runs: with `-p tests.support.early_traces`, a failure is printed as soon as it happens.

It imports nothing of the tests, because the previous release's tests run with a copy of it.
"""

import pytest


class EarlyTraces:
    def __init__(self, config: pytest.Config) -> None:
        self._config = config

    @pytest.hookimpl(trylast=True)
    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if not report.failed:
            return
        terminal = self._config.get_terminal_writer()
        terminal.line()
        terminal.sep("_", f"FAILED in {report.when}: {report.nodeid}")
        terminal.line(report.longreprtext)
        for title, text in report.sections:
            terminal.sep("-", title)
            terminal.line(text)
        terminal.flush()


def pytest_configure(config: pytest.Config) -> None:
    is_worker = hasattr(config, "workerinput")
    if not is_worker:
        config.pluginmanager.register(EarlyTraces(config))
