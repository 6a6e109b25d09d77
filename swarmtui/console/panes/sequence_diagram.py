"""Draws a sequence diagram: a lifeline for each participant, and a row for each message or event."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Sequence
from itertools import groupby

import attrs

from swarmtui.console.drawing.ink import PLAIN, Line, Pen, fit_to_width, line_width, one_line

LANE_WIDTH_MIN = 4  # a lane reaches from one lifeline to the next
LANE_WIDTH_MAX = 14
LANES_SHARE = 3  # within those limits, the lanes together take a third of the width
TEXT_OFFSET = 3  # columns from the last lifeline to a row's text


@attrs.frozen
class DiagramRow:
    """A message from `source` to `target`, an event at `source` (no target), or plain text (neither)."""

    source: str
    target: str
    text: str
    detail: str = ""  # secondary text, drawn after the row's main text
    ink: str = PLAIN
    lost: bool = False  # the message never arrived
    in_flight: bool = False  # the message is not known to have arrived
    glyph: str = "●"  # marks an event on its lifeline
    more: tuple[tuple[str, str], ...] = ()  # the (source, target) of similar messages that share the row
    unanswered: tuple[tuple[str, str], ...] = ()  # further messages in the row, which are drawn as in flight
    group: Hashable = None  # rows of the same group may be folded into one


def sequence_diagram(names: Sequence[str], rows: Iterable[DiagramRow], width: int) -> list[Line]:
    even_width = width // LANES_SHARE // max(1, len(names))
    lane_width = max(LANE_WIDTH_MIN, min(LANE_WIDTH_MAX, even_width))
    columns: dict[str, int] = {}
    heading = Pen(width).skip()
    for name in names:
        columns[name] = heading.column
        label = fit_to_width(one_line(name), LANE_WIDTH_MAX - 1).rstrip()
        heading.write(f"{label} ", "strong").move_to(columns[name] + lane_width)
    return [heading.line(), *(_draw_row(row, columns, width) for row in rows)]


def text_width(names: Sequence[str], width: int) -> int:
    """Return the width that the lifelines leave for a row's text."""
    return width - line_width(sequence_diagram(names, [DiagramRow("", "", "")], width)[1])


def _draw_row(row: DiagramRow, columns: dict[str, int], width: int) -> Line:
    marks = _marks(row, columns)
    unanswered = DiagramRow("", "", "", in_flight=True, more=row.unanswered)
    for x, mark in _marks(unanswered, columns).items():
        if x not in marks or mark in "◃▹":
            marks[x] = mark
        elif mark in "├┼┤" and mark != marks[x]:
            marks[x] = "┼"
    lifelines = dict.fromkeys(columns.values(), "│")
    pen = Pen(width)
    for is_marked, cells in groupby(range(max(lifelines, default=0) + TEXT_OFFSET), marks.__contains__):
        pen.write("".join(marks.get(x) or lifelines.get(x, " ") for x in cells), row.ink if is_marked else "faint")
    return pen.write(one_line(row.text), row.ink).skip().write(one_line(row.detail), "quiet").line()


def _marks(row: DiagramRow, columns: dict[str, int]) -> dict[int, str]:
    """Return the characters of a row's arrows and glyphs, by column."""
    if row.lost:
        shaft, right_head, left_head = "┄", "✗", "✗"
    elif row.in_flight:
        shaft, right_head, left_head = "╌", "▹", "◃"
    else:
        shaft, right_head, left_head = "─", "▸", "◂"
    marks: dict[int, str] = {}
    pairs = ((row.source, row.target), *row.more)
    arrows = [(columns[source], columns.get(target, columns[source])) for source, target in pairs if source in columns]
    for source, target in arrows:
        marks |= dict.fromkeys(range(min(source, target) + 1, max(source, target)), shaft)
    for source, target in arrows:
        if source == target:
            marks[source] = row.glyph
        elif source < target:
            marks[source] = "┼" if source - 1 in marks else "├"
            marks[target - 1] = right_head
        else:
            marks[source] = "┼" if source + 1 in marks else "┤"
            marks[target + 1] = left_head
    return marks
