"""Splits lines of task output into the rows of the Output pane.

A *line* is what a task printed. It takes several *rows* if it is wrapped, or if it is JSON that is shown formatted.
"""

from functools import lru_cache
from typing import NamedTuple

from rich.cells import chop_cells

from swarmtui.console.model.output_buffer import OUTPUT_LINES_MAX, OutputRow
from swarmtui.console.panes.output.json_line import format_json_line


class Splitting(NamedTuple):
    """The settings that decide how a line is split into rows."""

    width: int
    wraps: bool
    formats_json: bool


class Piece(NamedTuple):
    """What row `number` of a line shows: `text`, which begins at `start` in that line's `part`.

    Only a formatted line of JSON has several parts, such as the lines of a stack trace.
    """

    number: int
    part: int
    start: int
    text: str


class WrappedLines:
    """The rows of some lines. Call `set_lines` and then `split`, and read `rows`.

    Each of the two does nothing if nothing has changed, so that scrolling does not split thousands of lines again.
    """

    def __init__(self) -> None:
        self.rows: list[tuple[OutputRow, Piece]] = []
        self.oldest_time: float | None = None  # of the lines that have a time
        self._lines: list[OutputRow] = []
        self._splitting: Splitting | None = None  # how `rows` was made; None if it is out of date
        self._first_rows: dict[int, int] = {}  # the position of each line's first row, by the line's identity

    def set_lines(self, lines: list[OutputRow]) -> None:
        if lines == self._lines:
            return
        self._lines = lines
        self.oldest_time = min((line.time for line in lines if line.has_time), default=None)
        self._splitting = None

    def split(self, splitting: Splitting) -> None:
        if splitting == self._splitting:
            return
        self._splitting = splitting
        self.rows = []
        self._first_rows = {}
        for line in self._lines:
            self._first_rows[id(line)] = len(self.rows)
            for piece in _pieces(line.text, splitting):
                self.rows.append((line, piece))

    def line_at(self, position: int) -> OutputRow:
        line, _ = self.rows[position]
        return line

    def piece_at(self, position: int) -> Piece:
        _, piece = self.rows[position]
        return piece

    def first_row_of_line(self, position: int) -> int:
        return position - self.piece_at(position).number

    def rows_of_line(self, first_row: int) -> range:
        end = first_row + 1
        while end < len(self.rows) and self.piece_at(end).number > 0:
            end += 1
        return range(first_row, end)

    def key_at(self, position: int) -> tuple[int, int]:
        """Return a key with which `position_of` finds this row after the lines or their splitting have changed."""
        line, piece = self.rows[position]
        return id(line), piece.number  # by identity, because two lines can be equal

    def position_of(self, key: tuple[int, int]) -> int | None:
        """Find a row. If its line now has fewer rows, as after wrapping was turned off, find the last of them."""
        identity, number = key
        if identity not in self._first_rows:
            return None
        rows = self.rows_of_line(self._first_rows[identity])
        return min(rows.start + number, rows[-1])


@lru_cache(maxsize=OUTPUT_LINES_MAX)
def _pieces(text: str, splitting: Splitting) -> tuple[Piece, ...]:
    parts = [text]
    if splitting.formats_json and (formatted := format_json_line(text)):
        parts = ["".join(span_text for span_text, _ in line) for line in formatted]
    pieces: list[Piece] = []
    for part, part_text in enumerate(parts):
        row_texts = wrap_line(part_text, splitting.width) if splitting.wraps else (part_text,)
        start = 0
        for row_text in row_texts:
            pieces.append(Piece(len(pieces), part, start, row_text))
            start += len(row_text)
    return tuple(pieces)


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
