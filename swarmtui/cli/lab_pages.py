"""Saves the report and the failing run of each file that `lab test` has tested as a web page."""

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import batched
from pathlib import Path

from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.console.drawing.ink import PLAIN, one_line
from swarmtui.console.share.saved_page import SavedPage, SavedStep
from swarmtui.console.theme_switcher import initial_theme
from swarmtui.lab.screen.saved import COLUMNS, ROWS, saved_steps
from swarmtui.lab.script import InvalidScript
from swarmtui.lab.student.records import Verdict
from swarmtui.lab.student.report import found_script, report_text, wrapped
from swarmtui.lab.student_run import StudentRun


def prepare_pages(files: Sequence[Path], directory: Path) -> list[Path]:
    """Create the directory, and return the path of each file's page. Raises CommandFailed if one exists.

    A class may hand in `ada/raft.py` and `bob/raft.py`, so a name has the part of the path in which the files differ.
    """
    paths = [Path(os.path.abspath(file)) for file in files]
    common = os.path.commonpath([path.parent for path in paths])
    pages = [directory / f"{'-'.join(path.relative_to(common).parts).removesuffix('.py')}.html" for path in paths]
    for page in pages:
        if pages.count(page) > 1:
            raise WrongUsage(f"two files would both be saved as {page.name}; rename one, or name it only once")
        if os.path.lexists(page):
            raise CommandFailed(f"{page} already exists; choose another directory or delete it")
    try:
        directory.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise CommandFailed(f"cannot create {directory}: {error.strerror}") from None
    return pages


def save_verdict(path: Path, file: Path, name: str, seed: int, verdict: Verdict) -> None:
    """Save the report, followed by the steps of its run. Raises CommandFailed."""
    steps: list[SavedStep] = []
    if len(verdict.played) > 1:
        # One student's code that fails differently this time must not cost the others their pages.
        with suppress(InvalidScript), StudentRun(file, name, found_script(name, verdict)) as run:
            steps = list(saved_steps(run))
    report = report_text(name, seed, verdict, has_moves=not steps)
    if steps:
        report += "\n\nThe next steps show the shortest run found."
    page = SavedPage(name, COLUMNS, initial_theme())
    for step in (*_report_steps(report), *steps):
        page.add(step)
    page.write(path)


def _report_steps(report: str) -> Iterator[SavedStep]:
    """Yield the report in frames. The first has all of it in words."""
    words = report.split("\n")
    for rows in batched(wrapped(report, COLUMNS - 2).split("\n"), ROWS, strict=False):
        lines = [((f" {one_line(row)}", PLAIN),) for row in rows]
        yield SavedStep([*lines, *[()] * (ROWS - len(lines))], words, 0, is_landmark=True)
        words = []
