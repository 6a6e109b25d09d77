"""Draws progress on standard error.

A terminal gets a block of lines at the bottom, which is redrawn in place. The block is cut to the terminal's current
size, because a line that has wrapped or scrolled away cannot be erased. A pipe gets one line for each change.
"""

import os
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import IO

from swarmtui.commands.framework.output import ProgressLine, ProjectProgress, WaitProgress
from swarmtui.health.slot_progress import SlotMark
from swarmtui.interpreter.formats import cell_width, table_lines, truncate
from swarmtui.util.screen_text import one_line

SLOTS_SHOWN_MAX = 20  # with more slots, only the total is shown, as in Docker
DEFAULT_COLUMNS = 80  # used if the terminal does not report its size
DEFAULT_ROWS = 24
SPINNER_STEP_S = 0.1

_UP = "\x1b[{count}F"
_CLEAR_LINE = "\x1b[K"
_CLEAR_BELOW = "\x1b[J"
_RESET = "\x1b[0m"
_COLOURS: Mapping[SlotMark, str] = {
    SlotMark.RUNNING: "\x1b[32m",
    SlotMark.FAILED: "\x1b[31m",
    SlotMark.MOVING: "\x1b[33m",
}
_SPINNER = "⠋⠙⠹⠸⠼⠴⠦⠧⠇⠏"
_SIGNS: Mapping[SlotMark, str] = {SlotMark.RUNNING: "✔", SlotMark.FAILED: "✘"}
_BY_URGENCY = (SlotMark.FAILED, SlotMark.MOVING, SlotMark.WAITING, SlotMark.RUNNING)

_Row = tuple[str, SlotMark | None]  # a line of text and the status that determines its colour


class PlainProgress:
    """Prints a line for each change of progress, for a pipe, a file or a terminal without cursor movement."""

    def __init__(self, stream: IO[str]) -> None:
        self._stream = stream
        self._summaries: dict[str, str] = {}  # by title, because several services may be awaited at once
        self._states: dict[str, str] = {}  # the last state printed for each line of a project, by name

    def show(self, progress: WaitProgress | ProjectProgress) -> None:
        if isinstance(progress, ProjectProgress):
            for line in progress.lines:
                if self._states.get(line.name) != line.state:
                    self._states[line.name] = line.state
                    detail = "" if line.mark is SlotMark.FAILED else line.detail  # the error follows in full
                    self._write_line(f"{line.name}: {line.state}{_in_parentheses(detail)}")
            return
        troubles = (f"{slot.name}: {slot.text}" for slot in progress.slots if slot.trouble)
        text = progress.text or next(troubles, "")
        summary = f"{progress.title}: {progress.running} of {progress.wanted} {progress.word}{_in_parentheses(text)}"
        if summary != self._summaries.get(progress.title):
            self._summaries[progress.title] = summary
            self._write_line(summary)

    def _write_line(self, text: str) -> None:
        self._stream.write(one_line(text) + "\n")
        self._stream.flush()


class LiveProgress:
    """Redraws progress in place on a terminal. Call `erase` before writing anything else to the terminal."""

    def __init__(
        self,
        stream: IO[str],
        *,
        colours: bool,
        columns: int | None = None,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._stream = stream
        self._colours = colours
        self._clock = clock
        self._default_size = os.terminal_size((columns or DEFAULT_COLUMNS, DEFAULT_ROWS))
        self._drawn: list[_Row] = []  # the rows on the screen that the next drawing replaces
        self._project: ProjectProgress | None = None  # the latest project progress, until it is done
        self._began = 0.0
        self._took_s: dict[str, float] = {}  # duration of each finished line, by name

    def show(self, progress: WaitProgress | ProjectProgress) -> None:
        size = self._size()
        if isinstance(progress, ProjectProgress):
            self._record_durations(progress)
            rows = self._project_rows(progress, size.lines)
            self._project = None if progress.done else progress
        else:
            rows = _slot_rows(progress, size.lines)
        rows = [(truncate(text, size.columns - 1), mark) for text, mark in rows]
        if not self._drawn:
            self._write("".join(f"{self._colourise(row)}\n" for row in rows))
        elif rows != self._drawn:
            # Overwrite instead of clearing first, which would flicker and could fill tmux's history with frames.
            lines = "".join(f"{self._colourise(row)}{_CLEAR_LINE}\n" for row in rows)
            self._write(f"{self._cursor_to_top_sequence()}{lines}{_CLEAR_BELOW}")
        self._drawn = [] if progress.done else rows

    def erase(self) -> None:
        if self._drawn:
            self._write(self._cursor_to_top_sequence() + _CLEAR_BELOW)
            self._drawn = []

    def redraw(self) -> None:
        """Draw the project's progress again, below whatever was written since `erase`."""
        if self._project is not None:
            self.show(self._project)

    def close(self) -> None:
        """End the display. A project's lines stay on the screen, so that they show how far a failed command got."""
        if self._project is not None:
            self.show(ProjectProgress(self._project.title, self._project.lines, done=True))
        self.erase()

    def _record_durations(self, progress: ProjectProgress) -> None:
        if self._project is None or self._project.title != progress.title:
            self._began = self._clock()
            self._took_s = {}
        elapsed_s = self._clock() - self._began
        finished = (line.name for line in progress.lines if line.mark in _SIGNS)
        self._took_s = {name: self._took_s.get(name, elapsed_s) for name in finished}

    def _project_rows(self, progress: ProjectProgress, height: int) -> list[_Row]:
        lines = progress.lines
        elapsed_s = self._clock() - self._began
        rows_available = len(lines) if progress.done else height - 2  # the heading and the cursor take a row each
        shown_lines = lines if len(lines) <= rows_available else _most_urgent_lines(lines, max(0, rows_available - 1))
        spinner = "-" if progress.done else _SPINNER[int(elapsed_s / SPINNER_STEP_S) % len(_SPINNER)]
        name_width = max((len(line.name) for line in lines), default=0)
        state_width = max((len(line.state) for line in lines), default=0)
        running_count = sum(line.mark is SlotMark.RUNNING for line in lines)
        rows: list[_Row] = [(f"[+] {progress.title} {running_count}/{len(lines)}", None)]
        for line in shown_lines:
            sign = _SIGNS.get(line.mark, spinner)
            took_s = self._took_s.get(line.name, elapsed_s)
            text = f"{line.name:<{name_width}}  {line.state:<{state_width}} {took_s:5.1f}s  {line.detail}"
            rows.append((f" {sign} {one_line(text).rstrip()}", line.mark))
        if len(shown_lines) < len(lines) and rows_available > 0:
            rows.append((f"   ... {len(lines) - len(shown_lines)} more", None))
        return rows

    def _colourise(self, row: _Row) -> str:
        text, mark = row
        colour = _COLOURS.get(mark, "") if self._colours and mark is not None else ""
        return f"{colour}{text}{_RESET}" if colour else text

    def _cursor_to_top_sequence(self) -> str:
        """Return the escape sequence that moves the cursor to the top of the block, allowing for rewrapped lines."""
        columns = self._size().columns
        row_count = 0
        for text, _ in self._drawn:
            width = cell_width(text)
            row_count += max(1, (width + columns - 1) // columns)
        return _UP.format(count=row_count)

    def _size(self) -> os.terminal_size:
        with suppress(OSError, ValueError):
            size = os.get_terminal_size(self._stream.fileno())
            if size.columns and size.lines:
                return size
        return self._default_size

    def _write(self, text: str) -> None:
        self._stream.write(text)
        self._stream.flush()


def _slot_rows(progress: WaitProgress, height: int) -> list[_Row]:
    total = f"overall progress: {progress.running} out of {progress.wanted} {progress.unit}"
    rows: list[_Row] = [(total + _in_parentheses(one_line(progress.text)), None)]
    if len(progress.slots) <= min(SLOTS_SHOWN_MAX, height - 2):
        texts = table_lines([(f"{slot.name}:", one_line(slot.text)) for slot in progress.slots], (), None)
        rows += zip(texts, (slot.mark for slot in progress.slots), strict=True)
    return rows


def _most_urgent_lines(lines: Sequence[ProgressLine], count: int) -> list[ProgressLine]:
    """Return the `count` most urgent lines, in their original order."""
    urgent_lines = set(sorted(lines, key=lambda line: _BY_URGENCY.index(line.mark))[:count])
    return [line for line in lines if line in urgent_lines]


def _in_parentheses(text: str) -> str:
    return f" ({text})" if text else ""
