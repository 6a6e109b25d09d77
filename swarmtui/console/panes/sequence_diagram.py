"""Draws a sequence diagram: a lifeline for each participant, and a row for each message or event."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import attrs

from swarmtui.console.drawing.ink import PLAIN, Line, Pen, fit_to_width, one_line

LANE_WIDTH_MIN, LANE_WIDTH_MAX = 4, 14


@attrs.frozen
class Row:
    """A message from `source` to `target`, an event at `source` (no target), or plain text (neither)."""

    source: str
    target: str
    text: str
    detail: str = ""  # secondary text, drawn after the row's main text
    ink: str = PLAIN
    lost: bool = False  # the message never arrived
    in_flight: bool = False  # the message is not known to have arrived
    glyph: str = "●"  # marks an event on its lifeline


def sequence_diagram(names: Sequence[str], rows: Iterable[Row], width: int) -> list[Line]:
    lane = max(LANE_WIDTH_MIN, min(LANE_WIDTH_MAX, width // 3 // max(1, len(names))))
    columns: dict[str, int] = {}
    heading = Pen(width).skip()
    for name in names:
        columns[name] = heading.column
        heading.write(fit_to_width(one_line(name), LANE_WIDTH_MAX - 1).rstrip() + " ", "strong").move_to(
            columns[name] + lane
        )
    return [heading.line(), *(_draw_row(row, columns, width) for row in rows)]


def _draw_row(row: Row, columns: dict[str, int], width: int) -> Line:
    lifelines = "".join("│" if x in columns.values() else " " for x in range(max(columns.values(), default=0) + 3))
    source, target = columns.get(row.source), columns.get(row.target)
    if source is None:
        left, mark = 0, ""
    elif target is None or target == source:
        left, mark = source, row.glyph
    else:
        shaft = ("┄" if row.lost else "╌" if row.in_flight else "─") * (abs(target - source) - 2)
        right_head, left_head = ("✗", "✗") if row.lost else ("▹", "◃") if row.in_flight else ("▸", "◂")
        if source < target:
            left, mark = source, "├" + shaft + right_head
        else:
            left, mark = target + 1, left_head + shaft + "┤"
    pen = Pen(width).write(lifelines[:left], "faint").write(mark, row.ink).write(lifelines[left + len(mark) :], "faint")
    return pen.write(one_line(row.text), row.ink).skip().write(one_line(row.detail), "quiet").line()
