"""A pytest plugin that makes a failure say what went wrong.

Assertions in helper modules show their values. A failed test gets the events and the logs of its real clusters.
"""

import sys
import time
import weakref
from collections.abc import Generator
from pathlib import Path

import pytest

from swarmtui.client.journals import FetchedJournal
from swarmtui.datadir.output_link import find_output
from swarmtui.objects.events import Event
from swarmtui.storage.journal import NEWER, read_journal

TESTS = Path(__file__).parents[1]
EVENTS_SHOWN = 80
LOG_LINES_SHOWN = 20

real_clusters = weakref.WeakSet()  # each `RealCluster` adds itself


def _rewrite_assertions_of_helpers() -> None:
    helpers = [path for path in TESTS.rglob("*.py") if not path.name.startswith("test_")]
    names = [".".join(path.relative_to(TESTS.parent).with_suffix("").parts) for path in helpers]
    pytest.register_assert_rewrite(*[name for name in names if name not in sys.modules])


_rewrite_assertions_of_helpers()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup() -> None:
    real_clusters.difference_update([cluster for cluster in real_clusters if cluster.has_ended])


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed:
        for directory in sorted({cluster.data for cluster in real_clusters}):
            try:
                report.sections += _sections(directory)
            except OSError as error:
                report.sections.append((f"cannot read {directory}", str(error)))
    return report


def _sections(directory: Path) -> list[tuple[str, str]]:
    """Read the files, and not the running cluster, which may be what has failed."""
    sections = [(f"last events of {directory}", "\n".join(_event_lines(directory)[-EVENTS_SHOWN:]))]
    for log in [*directory.glob("host.log"), *sorted(directory.glob("nodes/*/node.log"))]:
        lines = log.read_text(errors="replace").splitlines()
        sections.append((f"end of {log.relative_to(directory)}", "\n".join(lines[-LOG_LINES_SHOWN:])))
    return [(title, text) for title, text in sections if text]


def _event_lines(directory: Path) -> list[str]:
    journal = FetchedJournal()
    for file in (find_output(directory) or directory).rglob(NEWER):
        for lines in read_journal(file.parent):
            journal.add(b"".join(lines))
    events = sorted((item for _, item in journal if isinstance(item, Event)), key=lambda event: event.time)
    now = time.time()
    return [f"{event.time - now:8.2f} s  {event.node:4} {event.text}" for event in events]
