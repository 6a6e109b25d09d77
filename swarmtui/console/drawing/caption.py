"""Draws the two parts that the lab and the lessons add: a caption above the cluster, and client requests below it."""

import textwrap
from collections.abc import Sequence

from swarmtui.console.drawing.frame import FRAME_CELLS, PADDED_FRAME_CELLS, framed
from swarmtui.console.drawing.ink import PLAIN, Line, Pen, Span, line_width, one_line

CAPTION_ROWS_MIN = 3  # a minimum height keeps the drawing from jumping between pages
TEXT_WIDTH_MAX = 110
LABEL_WIDTH = 6


def wrap_paragraph(text: str, width: int, ink: str = PLAIN, prefix: Span = ("", PLAIN)) -> list[Line]:
    """Wrap text for a caption of this width. The text is preceded by `prefix`, which has its own style."""
    lines = []
    prefix_length = len(prefix[0])
    room = max(1, min(width - PADDED_FRAME_CELLS, TEXT_WIDTH_MAX))
    for row in textwrap.wrap(one_line(" ".join(f"{prefix[0]} {text}".split())), room, break_on_hyphens=False):
        lines.append(Pen(width).skip().write(row[:prefix_length], prefix[1]).write(row[prefix_length:], ink).line())
        prefix_length = max(0, prefix_length - len(row) - 1)
    return lines


def caption_frame(
    rows: Sequence[Line],
    width: int,
    title: str,
    detail: Sequence[Span] = (),
    footer: Sequence[Span] = (),
    footer_detail: Sequence[Span] = (),
) -> list[Line]:
    height = max(CAPTION_ROWS_MIN, len(rows)) + FRAME_CELLS
    heading = [(f" {one_line(title)} ", "key")]
    return framed(rows, width, height, heading, detail, footer=footer, footer_detail=footer_detail, ink="frame-focus")


def start_labelled_line(label: str, width: int) -> Pen:
    return Pen(width).write(f" {label:{LABEL_WIDTH}}  ", "quiet")


def client_row(requests: Sequence[Line], width: int) -> Line:
    """Return a row with the newest request, preceded by as many earlier ones as fit."""
    pen = start_labelled_line("client", width)
    spans = requests[-1]
    for request in reversed(requests[:-1]):
        longer = (*request, (" · ", "quiet"), *spans)
        if line_width(longer) > pen.room:
            break
        spans = longer
    return pen.write_spans(spans).line()
