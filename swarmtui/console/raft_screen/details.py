"""Draws the fields of the selected message, and the sentence about the step."""

import textwrap

from swarmtui.console.drawing.ink import Line, Pen, Span, one_line, term_ink
from swarmtui.console.raft_screen.picture import RaftPicture
from swarmtui.steps.words import fields_of

PADDING = 2
ROWS_WITH_FIELDS = 3  # with fewer rows, the fields give way to the sentence


def details_title(picture: RaftPicture) -> list[Span]:
    message = picture.message
    if message is None:
        return []
    return [(f" {message.kind} ", "title"), (one_line(f"{message.source} → {message.target} "), "strong")]


def draw_details(picture: RaftPicture, width: int, height: int) -> list[Line]:
    """Return `height` lines: one with as many whole fields as fit, and the sentence below it."""
    lines: list[Line] = []
    sentence_needs_all_rows = height < ROWS_WITH_FIELDS and len(picture.sentence) > (height - 1) * (width - PADDING)
    if picture.message is not None and not sentence_needs_all_rows:
        pen = Pen(width)
        for field in fields_of(picture.message):
            name, sign, value = one_line(field).partition("=")
            if len(f" {name}{sign}{value}") <= pen.room:
                ink = term_ink(picture.message.term) if name == "term" else "strong"
                pen.write(f" {name}{sign}", "quiet").write(value, ink)
        lines.append(pen.line())
    if (room := height - len(lines)) > 0:
        wrapped = textwrap.wrap(one_line(picture.sentence), max(1, width - PADDING), max_lines=room, placeholder=" …")
        lines += [((f" {text}", ""),) for text in wrapped]
    return [*lines, *[()] * height][:height]
