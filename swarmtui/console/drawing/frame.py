"""Draws a border around lines, with titles in its top and bottom edges."""

from collections.abc import Sequence

from swarmtui.console.drawing.ink import Line, Pen, Span, fit_to_width, line_width

# Each style of frame has the four corners, the horizontal stroke and the vertical stroke.
ROUND = "╭╮╰╯─│"
HEAVY = "┏┓┗┛━┃"
DOUBLE = "╔╗╚╝═║"
DASHED = "╭╮╰╯╌╎"

FRAME_CELLS = 2  # cells that a frame adds to the width and to the height
PADDED_FRAME_CELLS = FRAME_CELLS + 2  # what it adds to the width with a space inside each side
DETAIL_STROKES = 2  # an edge keeps a stroke on each side of its detail


def framed(
    rows: Sequence[Line],
    width: int,
    height: int,
    title: Sequence[Span] = (),
    detail: Sequence[Span] = (),
    *,
    footer: Sequence[Span] = (),
    footer_detail: Sequence[Span] = (),
    strokes: str = ROUND,
    ink: str = "frame",
) -> list[Line]:
    """Return exactly `height` lines of `width` cells. The details are right-aligned and truncated to fit."""
    top_left, top_right, bottom_left, bottom_right, across, down = tuple(strokes)
    inner = max(0, width - FRAME_CELLS)
    side = (down, ink)
    lines = [((top_left, ink), *titled_edge(title, detail, inner, across, ink), (top_right, ink))]
    for position in range(height - FRAME_CELLS):
        row = rows[position] if position < len(rows) else ()
        lines.append((side, *padded(row, inner), side))
    return [
        *lines,
        ((bottom_left, ink), *titled_edge(footer, footer_detail, inner, across, ink), (bottom_right, ink)),
    ]


def padded(line: Line, width: int) -> Line:
    """Pad or truncate the line to exactly `width` cells."""
    spare = width - line_width(line)
    if spare < 0:
        return Pen(width).write_spans(line).line()
    return (*line, (" " * spare, "")) if spare else line


def titled_edge(
    title: Sequence[Span], detail: Sequence[Span], width: int, stroke: str, ink: str, *, indent: bool = True
) -> Line:
    pen = Pen(width).write(stroke if indent and line_width(title) < width else "", ink).write_spans(title)
    fitting = list(detail)
    detail_room = pen.room - DETAIL_STROKES
    while len(fitting) > 1 and line_width(fitting) > detail_room:
        fitting.pop()
    if fitting and line_width(fitting) > detail_room:  # even the first span is too long
        fitting = [(fit_to_width(fitting[0][0], detail_room), fitting[0][1])]
    pen.write(stroke * (pen.room - line_width(fitting) - 1), ink).write_spans(fitting)
    return pen.write(stroke * pen.room, ink).line()
