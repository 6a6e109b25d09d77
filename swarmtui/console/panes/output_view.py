"""Draws the Output pane: the selected tasks' output, merged by time.

A faint `·` marks a line on standard error, where many programs write their ordinary log. A log line in JSON is shown
formatted, but filters, searches and copies use its raw text.
"""

from __future__ import annotations

from functools import lru_cache
from typing import ClassVar, NamedTuple

from rich.cells import chop_cells
from rich.text import Text

from swarmtui.commands.framework.docker_text import counted
from swarmtui.console.drawing.frame import FRAME_CELLS
from swarmtui.console.drawing.ink import (
    LITERAL_INK,
    PLAIN,
    Line,
    Pen,
    Span,
    fit_name,
    line_width,
    one_line,
    service_ink,
    shorten,
)
from swarmtui.console.model.output_buffer import OUTPUT_LINES_MAX, OutputRow
from swarmtui.console.model.row_filter import row_filter
from swarmtui.console.panes.json_line import format_json_line
from swarmtui.console.panes.list_pane import MARGIN, SHIFT_LETTERS
from swarmtui.console.panes.stream_pane import StreamPane
from swarmtui.console.view import View
from swarmtui.util.durations import clock_text

LABEL_WIDTH_MAX = 20
LABEL_SHARE = 3  # a label takes at most a third of the pane
TARGET_SHOWN_MAX = 24
PREFIX_WIDTH = len("  ·")  # cells before the text, in addition to the label
TIME_FROM_WIDTH = 72
TEXT_WIDTH_MIN = 10
TIME_WIDTH = len("12:01:07")
RULE = "── "
LINES_CACHED = 256  # more lines than fit on a screen


class Piece(NamedTuple):
    """What one row shows of an output line: `text`, which begins at `start` in that line's `part`.

    Only a formatted line of JSON has several parts, such as the lines of a stack trace.
    """

    part: int
    start: int
    text: str


class _Splitting(NamedTuple):
    """The settings that decide how a line is split into rows."""

    width: int
    wraps: bool
    formats_json: bool


class OutputView(StreamPane):
    """The Output pane. It follows the newest line until the user scrolls up."""

    HAS_HEADER: ClassVar[bool] = False
    ALWAYS_HAS_CURSOR: ClassVar[bool] = False
    NUMBER: ClassVar[int] = 4
    TITLE: ClassVar[str] = "Output"

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.rows: list[tuple[OutputRow, int, Piece]] = []  # (line, piece number, piece) after wrapping
        self.wraps = True
        self.formats_json = True
        self.key_hints: list[Span] = []  # shown in the frame while it has nothing else to say
        self._target = ""
        self._unfollowed_task_count = 0
        self._skipped_line_count = 0
        self._label_width = 0
        self._line_count = 0
        self._is_buffer_full = False  # whether older lines may have been dropped
        self._missing: list[str] = []
        self._utc = False
        self._now = 0.0
        self._loaded: list[OutputRow] = []  # the lines that `rows` was made of
        self._split_for: _Splitting | None = None  # how `rows` was made
        self._first_rows: dict[int, int] = {}  # the position of each line's first row, by the line's identity
        self._oldest_time: float | None = None
        self._time_width = TIME_WIDTH

    def load(self, view: View) -> int:
        output = view.output
        self._target = output.target
        self._unfollowed_task_count = output.left_out
        self._skipped_line_count = output.skipped
        self._utc = view.utc
        self._missing = [f"{label}: {why}" for label, why in output.missing.items()]
        self._label_width = min(LABEL_WIDTH_MAX, output.label_width, self.planned_size.width // LABEL_SHARE)
        matching = row_filter(self.filter).select(output.rows, _searchable_texts)
        self._line_count = len(matching)
        self._is_buffer_full = len(output.rows) == OUTPUT_LINES_MAX
        newest = matching
        if self.following and not self.filter:
            newest = matching[max(0, len(matching) - self.planned_size.height) :]
        if newest != self._loaded:
            self._loaded = newest
            self._oldest_time = min((row.time for row in newest if row.has_time), default=None)
            self._split_for = None
        self._now = view.now
        oldest = view.now if self._oldest_time is None else self._oldest_time
        self._time_width = len(view.format_time(oldest))  # all rows make room for a day if one needs it
        splitting = _Splitting(self._text_width, self.wraps, self.formats_json)
        if splitting != self._split_for:  # scrolling must not split thousands of lines again at each step
            self._split_lines(splitting)
        return len(self.rows)

    def _split_lines(self, splitting: _Splitting) -> None:
        self._split_for = splitting
        self.rows = []
        self._first_rows = {}
        for row in self._loaded:
            self._first_rows[id(row)] = len(self.rows)
            for number, piece in enumerate(_pieces(row.text, splitting)):
                self.rows.append((row, number, piece))

    def row_key(self, position: int) -> object:
        row, number, _ = self.rows[position]
        return id(row), number  # by identity, because two lines can be equal

    def position_of(self, key: object) -> int | None:
        """Find a row. If its line now has fewer rows, as after wrapping was turned off, find the last of them."""
        if not isinstance(key, tuple) or key[0] not in self._first_rows:
            return None
        identity, number = key
        rows = self._rows_of_line(self._first_rows[identity])
        return min(rows.start + int(number), rows[-1])

    def _rows_of_line(self, first: int) -> range:
        end = first + 1
        while end < len(self.rows) and self.rows[end][1]:
            end += 1
        return range(first, end)

    def row_fields(self, position: int) -> tuple[str, ...]:
        row = self.rows[position][0]
        return self._time_text(row), row.label, row.text

    def _time_text(self, row: OutputRow) -> str:
        return clock_text(row.time, self._now, utc=self._utc) if row.has_time else " " * TIME_WIDTH

    def searched_fields(self, position: int) -> tuple[str, ...]:
        return _searchable_texts(self.rows[position][0])

    @property
    def line_count(self) -> int:
        return self._line_count

    def show_match(self, position: int) -> None:
        """Jump to a matching row, and scroll the matching part of a long line into view."""
        texts = [self.rows[row][2].text for row in self._rows_of_line(position)]
        offset = row_filter(self.search_words).match_offset("".join(texts))
        for text in texts[:-1]:
            if offset < len(text):
                break
            offset -= len(text)
            position += 1
        if not self.wraps:
            is_near_start = offset < self._text_width - SHIFT_LETTERS  # then the match is visible without scrolling
            centring_shift = max(0, offset - self._text_width // 2)
            self.shift = 0 if is_near_start else centring_shift
        self.jump_to(position)

    @property
    def _text_width(self) -> int:
        return max(TEXT_WIDTH_MIN, self.planned_size.width - FRAME_CELLS - MARGIN - self._prefix_width)

    @property
    def _shows_time(self) -> bool:
        return self.planned_size.width >= TIME_FROM_WIDTH

    @property
    def _prefix_width(self) -> int:
        time_width = self._time_width + 1 if self._shows_time else 0
        return PREFIX_WIDTH + time_width + self._label_width

    @property
    def title(self) -> str:
        return f"Output: {shorten(self._target, TARGET_SHOWN_MAX)}" if self._target else self.TITLE

    def selected_text(self, position: int) -> str:
        """Return the whole line as the task printed it, without its time and label."""
        return self.rows[position][0].text

    def line_starts(self, rows: range) -> list[int]:
        return list(dict.fromkeys(position - self.rows[position][1] for position in rows))

    def toggle_wrap(self) -> None:
        self.wraps = not self.wraps
        self.shift = 0
        self.redraw()

    def toggle_json(self) -> None:
        self.formats_json = not self.formats_json
        self.shift = 0
        self.redraw()

    def action_move_sideways(self, steps: int) -> None:
        if not self.wraps:
            super().action_move_sideways(steps)

    def title_detail(self) -> list[Span]:
        left_out: list[Span] = []
        if self._unfollowed_task_count:
            left_out.append((f" {counted(self._unfollowed_task_count, 'task')} not shown ", "warn"))
        detail = super().title_detail()
        query_count = len([text for text in (self.filter, self.search) if text])
        is_at_oldest = not self.following and self.top == 0
        if self._is_buffer_full and (query_count or is_at_oldest):
            detail.insert(query_count, (" older: swarmtui logs ", "warn"))  # a narrow frame drops the last spans
        if self._skipped_line_count:
            detail.append((f" {counted(self._skipped_line_count, 'line')} skipped ", "warn"))
        return [*([*left_out, *detail] or self.key_hints), *self._json_hint()]

    def _json_hint(self) -> list[Span]:
        key = self.key_hint.shown["output.raw"]
        visible = self.rows[self.top : self.top + self.window]
        if not key or not any(format_json_line(row.text) for row, _, _ in visible):
            return []
        return [(f" {key}", "key"), (" raw " if self.formats_json else " formatted ", "quiet")]

    def empty_text(self) -> str:
        time = self.view.time if self.view is not None else None
        is_replay = time is not None and time.speed is not None
        if is_replay:
            return "recordings do not include task output"
        return one_line(self._missing[0]) if self._missing else "no output yet"

    def row(self, position: int, width: int) -> Line:
        row, number, piece = self.rows[position]
        text = self.scrolled_text(piece.text)
        start = piece.start + self.shift
        pen = Pen(width)
        if self.formats_json and (parts := format_json_line(row.text)):
            spans = _sliced(parts[piece.part], start, start + len(text))
        else:
            spans = coloured_spans(row, start, start + len(text))
        if row.mark_ink:
            spans = [(text if len(text) + len(RULE) > self._text_width else f"{RULE}{text}", row.mark_ink)]
            spans.append((" ".ljust(self._text_width - line_width(spans), "─"), row.mark_ink))
        if position == self.chosen_row:
            pen.write(*self.cursor_marker(position))
        if number and position != self.top:
            return pen.move_to(self._prefix_width).write_spans(spans).line()
        pen.move_to(1)
        if self._shows_time:
            pen.write(f"{self._time_text(row):>{self._time_width}} ", "quiet")
        pen.write(fit_name(row.label, self._label_width), service_ink(row.ink))
        return pen.write("· " if row.error else "  ", "faint").write_spans(spans).line()


def _searchable_texts(row: OutputRow) -> tuple[str, str]:
    return row.label, row.text


@lru_cache(maxsize=OUTPUT_LINES_MAX)
def _pieces(text: str, splitting: _Splitting) -> tuple[Piece, ...]:
    parts = [text]
    if splitting.formats_json and (formatted := format_json_line(text)):
        parts = ["".join(span_text for span_text, _ in line) for line in formatted]
    pieces = []
    for number, part in enumerate(parts):
        start = 0
        for piece_text in wrap_line(part, splitting.width) if splitting.wraps else (part,):
            pieces.append(Piece(number, start, piece_text))
            start += len(piece_text)
    return tuple(pieces)


def _sliced(line: Line, start: int, end: int) -> list[Span]:
    """Return the line's characters from `start` to `end`."""
    spans = []
    for text, ink in line:
        spans.append((text[max(0, start) : max(0, end)], ink))
        start -= len(text)
        end -= len(text)
    return spans


def wrap_line(text: str, width: int) -> tuple[str, ...]:
    """Split a line into pieces of at most `width` cells. Break at a space if there is one past a piece's middle."""
    pieces: list[str] = []
    start = 0
    while start < len(text):
        piece = next(filter(None, chop_cells(text[start : start + width], width)))
        if start + len(piece) < len(text):
            space = piece.rfind(" ", len(piece) // 2)
            if space >= 0:
                piece = piece[: space + 1]
        pieces.append(piece)
        start += len(piece)
    return tuple(pieces) or ("",)


def coloured_spans(row: OutputRow, start: int, end: int) -> list[Span]:
    """Return the row's text from `start` to `end`, in the colours that the task gave it."""
    spans = []
    for first, last, ink in _colour_runs(row.coloured):
        first = max(first, start)
        last = min(last, end)
        if first < last:
            spans += [(row.text[start:first], PLAIN), (row.text[first:last], ink)]
            start = last
    return [*spans, (row.text[start:end], PLAIN)]


@lru_cache(maxsize=LINES_CACHED)
def _colour_runs(line: str) -> tuple[tuple[int, int, str], ...]:
    try:
        return tuple((span.start, span.end, f"{LITERAL_INK}{span.style}") for span in Text.from_ansi(line).spans)
    except ValueError:  # an escape sequence has a number with too many digits
        return ()
