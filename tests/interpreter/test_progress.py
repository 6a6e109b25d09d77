"""The progress of `up` and `down` on a terminal and in a pipe."""

import io
import os
import re

import pytest

from swarmtui.commands.framework.output import Failure, Line, Note, ProgressLine, ProjectProgress, WaitProgress
from swarmtui.health.slot_progress import SlotMark
from swarmtui.interpreter.formats import parse_format
from swarmtui.interpreter.progress import LiveProgress
from swarmtui.interpreter.terminal import Terminal

STARTING = ProgressLine("db", SlotMark.MOVING, "starting", "not healthy yet")
HEALTHY = ProgressLine("db", SlotMark.RUNNING, "healthy")
WAITING = ProgressLine("web", SlotMark.WAITING, "waiting", "for db to be healthy")


class Screen(io.StringIO):
    """A terminal that wraps long lines, also when it is resized, and whose cursor cannot move above its top row."""

    def __init__(self) -> None:
        super().__init__()
        self.size = os.terminal_size((80, 24))
        self._lines, self._row = [""], 0

    def fileno(self) -> int:
        return -1

    def write(self, text: str) -> int:
        for number, code, plain in re.findall(r"\x1b\[(\d*)([FJKm])|(\n|[^\x1b\n]+)", text):
            if code == "F":
                self._row -= min(int(number), self.size.lines - 1)
            elif code == "J":
                self._lines[self._row :] = [""]
            elif plain == "\n":
                self._row += 1
                self._lines += [""] * (self._row + 1 - len(self._lines))
            elif plain:
                assert len(plain) < self.size.columns
                self._lines[self._row] = plain
        return super().write(text)

    def resize(self, columns: int, rows: int) -> None:
        self.size = os.terminal_size((columns, rows))
        self._lines = [line[at : at + columns] for line in self._lines for at in range(0, len(line) or 1, columns)]
        self._row = len(self._lines) - 1

    @property
    def lines(self) -> list[str]:
        """The screen's lines without the spinner, the times and the alignment."""
        return [" ".join(re.sub(r"[⠀-⣿]|\d+\.\ds", "", line).split()) for line in self._lines[:-1]]


@pytest.fixture
def screen(monkeypatch) -> Screen:
    screen = Screen()
    monkeypatch.setattr(os, "get_terminal_size", lambda descriptor=1: screen.size)
    return screen


def up(*lines: ProgressLine, done: bool = False) -> ProjectProgress:
    return ProjectProgress("up", lines, done)


def live(screen: Screen, **options) -> Terminal:
    return Terminal(screen, screen, width=80, error_is_terminal=True, redraws=True, **options)


def test_notes_and_errors_are_printed_above_the_progress(screen):
    terminal = live(screen)
    terminal.show(up(STARTING, WAITING))
    for item in (Line("created web"), Note("a note"), Failure("refused")):
        terminal.show(item)
    terminal.show(up(HEALTHY, WAITING, done=True))
    terminal.show(Line("shop is up"))
    assert screen.lines == [
        "created web",
        "a note",
        "swarmtui: refused",
        "[+] up 1/2",
        "✔ db healthy",
        "- web waiting for db to be healthy",
        "shop is up",
    ]


def test_the_lines_stay_after_an_interruption(screen):
    terminal = live(screen)
    terminal.show(up(STARTING))
    terminal.fail("interrupted")
    terminal.close()
    assert screen.lines == ["[+] up 0/1", "- db starting not healthy yet", "swarmtui: interrupted"]


def test_a_short_terminal_shows_the_unfinished_services_and_at_the_end_all(screen):
    screen.resize(80, 5)
    finished = [ProgressLine(f"app{number}", SlotMark.RUNNING, "running") for number in range(8)]
    terminal = live(screen)
    terminal.show(up(*finished, STARTING, WAITING))
    assert screen.lines == [
        "[+] up 8/10",
        "db starting not healthy yet",
        "web waiting for db to be healthy",
        "... 8 more",
    ]
    terminal.show(up(*finished, HEALTHY, WAITING, done=True))
    assert len(screen.lines) == 11


def test_nothing_is_left_over_when_the_terminal_becomes_narrower(screen):
    terminal = live(screen)
    terminal.show(Line("before"))
    terminal.show(up(STARTING, WAITING))
    screen.resize(17, 24)
    terminal.show(up(HEALTHY, WAITING))
    assert screen.lines == ["before", "[+] up 1/2", "✔ db healthy…", "web waiting…"]


def test_the_time_of_a_finished_service_stops(screen):
    now = 0.0
    progress = LiveProgress(screen, colours=False, clock=lambda: now)
    for now, line in ((0.0, STARTING), (2.0, HEALTHY), (5.0, HEALTHY)):  # noqa: B007  (the clock reads it)
        progress.show(up(line, WAITING))
    assert re.findall(r"\d\.\ds", screen.getvalue())[-2:] == ["2.0s", "5.0s"]


@pytest.mark.parametrize("colours", [True, False])
def test_colours_are_optional(screen, colours):
    live(screen, colours=colours).show(up(HEALTHY, WAITING))
    assert ("\x1b[32m" in screen.getvalue()) == colours


def test_a_pipe_gets_one_line_for_each_change_of_state():
    out, error = io.StringIO(), io.StringIO()
    terminal = Terminal(out, error)
    pulls = [ProgressLine("db", SlotMark.MOVING, "pulling", f"postgres: {size} of 90 MB") for size in (1, 40)]
    for line in (*pulls, HEALTHY, HEALTHY):
        terminal.show(up(line, WAITING))
    assert out.getvalue() == ""
    assert error.getvalue().splitlines() == [
        "db: pulling (postgres: 1 of 90 MB)",
        "web: waiting (for db to be healthy)",
        "db: healthy",
    ]


def test_json_in_a_pipe_has_no_progress():
    both = io.StringIO()
    Terminal(both, both, form=parse_format("json")).show(up(STARTING))
    assert both.getvalue() == ""


def test_alternating_services_do_not_repeat_their_progress_lines_in_a_pipe():
    error = io.StringIO()
    terminal = Terminal(io.StringIO(), error)
    for name in ("web", "db") * 3:
        terminal.show(WaitProgress(name, (), 0, 1))
    assert error.getvalue().splitlines() == ["web: 0 of 1 ready", "db: 0 of 1 ready"]


def test_a_truncated_line_ends_with_an_ellipsis(screen):
    live(screen).show(up(ProgressLine("db", SlotMark.FAILED, "failed", "word" * 40)))
    assert screen.lines[-1].endswith("…")
