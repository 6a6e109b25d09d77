"""Draws the Output pane: the selected tasks' output, merged by time.

A faint `·` marks a line on standard error, where many programs write their ordinary log. A log line in JSON is shown
formatted, but filters, searches and copies use its raw text.
"""

from functools import lru_cache
from typing import ClassVar, NamedTuple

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
from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.model.output_buffer import OUTPUT_LINES_MAX, OutputBuffer, OutputRow
from swarmtui.console.model.row_filter import row_filter
from swarmtui.console.panes.base.list_pane import MARGIN, SHIFT_LETTERS
from swarmtui.console.panes.base.stream_pane import StreamPane
from swarmtui.console.panes.output.json_line import format_json_line
from swarmtui.console.panes.output.wrapped_lines import Piece, Splitting, WrappedLines
from swarmtui.console.view import View

LABEL_WIDTH_MAX = 20
LABEL_SHARE = 3  # a label takes at most a third of the pane
TARGET_SHOWN_MAX = 24
PREFIX_WIDTH = len("  ·")  # cells before the text, in addition to the label
TIME_FROM_WIDTH = 72
TEXT_WIDTH_MIN = 10
TIME_WIDTH = len("12:01:07")
RULE = "── "
LINES_CACHED = 256  # more lines than fit on a screen


class Prefix(NamedTuple):
    """The widths of the columns before a line's text. `time` is 0 in a pane that is too narrow for it."""

    time: int
    label: int

    @property
    def width(self) -> int:
        time_and_space = self.time + 1 if self.time else 0
        return PREFIX_WIDTH + time_and_space + self.label


class OutputView(StreamPane):
    """The Output pane. It follows the newest line until the user scrolls up."""

    HAS_HEADER: ClassVar[bool] = False
    ALWAYS_HAS_CURSOR: ClassVar[bool] = False
    NUMBER: ClassVar[int] = 4
    TITLE: ClassVar[str] = "Output"

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.wraps = True
        self.formats_json = True
        self._target: KeyTarget | None = None

        # What `load` has made of the view.
        self._line_count = 0
        self._prefix = Prefix(time=0, label=0)
        self._wrapped = WrappedLines()

    # ---------------------------------------------------------------------------------------------------------- loading

    def load(self, view: View) -> int:
        """Choose the lines, measure the prefix that they need, and split them to fit beside it."""
        lines = row_filter(self.filter).select(view.output.rows, _searchable_texts)
        self._line_count = len(lines)
        if self.following and not self.filter:  # only the last lines can be visible
            lines = lines[max(0, len(lines) - self.planned_size.height) :]
        self._wrapped.set_lines(lines)
        self._prefix = self._measure_prefix(view)
        self._wrapped.split(Splitting(self._text_width, self.wraps, self.formats_json))
        return len(self._wrapped.rows)

    def _measure_prefix(self, view: View) -> Prefix:
        pane_width = self.planned_size.width
        label_width = min(LABEL_WIDTH_MAX, view.output.label_width, pane_width // LABEL_SHARE)
        if pane_width < TIME_FROM_WIDTH:
            return Prefix(time=0, label=label_width)
        # If any time is shown with its day, then the oldest one is.
        oldest = view.now if self._wrapped.oldest_time is None else self._wrapped.oldest_time
        return Prefix(time=len(view.format_time(oldest)), label=label_width)

    @property
    def _text_width(self) -> int:
        return max(TEXT_WIDTH_MIN, self.planned_size.width - FRAME_CELLS - MARGIN - self._prefix.width)

    # ----------------------------------------------------------------------------------------- finding and copying rows

    @property
    def line_count(self) -> int:
        return self._line_count

    def row_key(self, position: int) -> object:
        return self._wrapped.key_at(position)

    def position_of(self, key: object) -> int | None:
        return self._wrapped.position_of(key) if isinstance(key, tuple) else None

    def line_starts(self, rows: range) -> list[int]:
        return list(dict.fromkeys(map(self._wrapped.first_row_of_line, rows)))

    def row_fields(self, position: int) -> tuple[str, ...]:
        line = self._wrapped.line_at(position)
        return self._time_text(line), line.label, line.text

    def searched_fields(self, position: int) -> tuple[str, ...]:
        return _searchable_texts(self._wrapped.line_at(position))

    def selected_text(self, position: int) -> str:
        """Return the whole line as the task printed it, without its time and label."""
        return self._wrapped.line_at(position).text

    def show_match(self, position: int) -> None:
        """Jump to the row of this line that has the match, and scroll sideways to it if lines are not wrapped."""
        texts = [self._wrapped.piece_at(row).text for row in self._wrapped.rows_of_line(position)]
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

    # --------------------------------------------------------------------------------------------------------- settings

    @property
    def target(self) -> KeyTarget | None:
        return self._target

    def switch_target(self, target: KeyTarget | None) -> None:
        """Expect the output of another target in the next view, and show its newest lines."""
        self._target = target
        self.following = True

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

    # ---------------------------------------------------------------------------------------------------------- drawing

    @property
    def _output(self) -> OutputBuffer:
        assert self.view is not None
        return self.view.output

    @property
    def title(self) -> str:
        target = self._output.target
        return f"Output: {shorten(target, TARGET_SHOWN_MAX)}" if target else self.TITLE

    def title_detail(self) -> list[Span]:
        output = self._output
        spans = super().title_detail()
        query_count = bool(self.filter) + bool(self.search)
        is_at_oldest = not self.following and self.top == 0
        may_have_dropped_lines = len(output.rows) == OUTPUT_LINES_MAX
        if may_have_dropped_lines and (query_count or is_at_oldest):
            spans.insert(query_count, (" older: swarmtui logs ", "warn"))  # a narrow frame drops the last spans
        if output.left_out:
            spans.insert(0, (f" {counted(output.left_out, 'task')} not shown ", "warn"))
        if output.skipped:
            spans.append((f" {counted(output.skipped, 'line')} skipped ", "warn"))
        if not spans:
            spans = self._key_hints()
        return spans + self._json_hint()

    def _key_hints(self) -> list[Span]:
        """Name the keys that act on this pane while the list of services has the focus."""
        if not self.facts.is_list_beside_output:
            return []
        spans = [(" pgup", "key"), (" scroll ", "quiet")]
        if key := self.facts.key_hint.shown["output.clear"]:
            spans += [(f" {key}", "key"), (" clear ", "quiet")]
        return spans

    def _json_hint(self) -> list[Span]:
        key = self.facts.key_hint.shown["output.raw"]
        visible_lines = map(self._wrapped.line_at, self.visible_rows)
        if not key or not any(format_json_line(line.text) for line in visible_lines):
            return []
        return [(f" {key}", "key"), (" raw " if self.formats_json else " formatted ", "quiet")]

    def empty_text(self) -> str:
        assert self.view is not None
        is_replay = self.view.time is not None and self.view.time.speed is not None
        if is_replay:
            return "recordings do not include task output"
        reasons = [f"{label}: {why}" for label, why in self._output.missing.items()]
        return one_line(reasons[0]) if reasons else "no output yet"

    def row(self, position: int, width: int) -> Line:
        """Draw a row. Only a line's first row, and the pane's top row, have the time and the label."""
        line, piece = self._wrapped.rows[position]
        pen = Pen(width)
        if position == self.chosen_row:
            pen.write(*self.cursor_marker(position))
        if piece.number == 0 or position == self.top:
            self._write_prefix(pen, line)
        else:
            pen.move_to(self._prefix.width)
        return pen.write_spans(self._text_spans(line, piece)).line()

    def _write_prefix(self, pen: Pen, line: OutputRow) -> None:
        pen.move_to(1)
        if self._prefix.time:
            pen.write(f"{self._time_text(line):>{self._prefix.time}} ", "quiet")
        pen.write(fit_name(line.label, self._prefix.label), service_ink(line.ink))
        pen.write("· " if line.error else "  ", "faint")

    def _time_text(self, line: OutputRow) -> str:
        assert self.view is not None
        return self.view.format_time(line.time) if line.has_time else " " * TIME_WIDTH

    def _text_spans(self, line: OutputRow, piece: Piece) -> list[Span]:
        text = self.scrolled_text(piece.text)
        if line.mark_ink:
            return _ruled(text, line.mark_ink, self._text_width)
        start = piece.start + self.shift
        end = start + len(text)
        if self.formats_json and (parts := format_json_line(line.text)):
            return _sliced(parts[piece.part], start, end)
        return coloured_spans(line, start, end)


def _searchable_texts(line: OutputRow) -> tuple[str, str]:
    return line.label, line.text


def _ruled(text: str, ink: str, width: int) -> list[Span]:
    """Draw the mark of an exit or a restart, within a rule that fills the width."""
    if len(RULE) + len(text) <= width:
        text = RULE + text
    room = width - line_width([(text, ink)])
    return [(text, ink), (" ".ljust(room, "─"), ink)]


def _sliced(line: Line, start: int, end: int) -> list[Span]:
    """Return the line's characters from `start` to `end`."""
    spans = []
    for text, ink in line:
        spans.append((text[max(0, start) : max(0, end)], ink))
        start -= len(text)
        end -= len(text)
    return spans


def coloured_spans(line: OutputRow, start: int, end: int) -> list[Span]:
    """Return the line's text from `start` to `end`, in the colours that the task gave it."""
    spans = []
    for first, last, ink in _colour_runs(line.coloured):
        first = max(first, start)
        last = min(last, end)
        if first < last:
            spans += [(line.text[start:first], PLAIN), (line.text[first:last], ink)]
            start = last
    return [*spans, (line.text[start:end], PLAIN)]


@lru_cache(maxsize=LINES_CACHED)
def _colour_runs(text: str) -> tuple[tuple[int, int, str], ...]:
    try:
        return tuple((span.start, span.end, f"{LITERAL_INK}{span.style}") for span in Text.from_ansi(text).spans)
    except ValueError:  # an escape sequence has a number with too many digits
        return ()
