"""Draws the steps of an election that is played again, each with the time since the first."""

from __future__ import annotations

import textwrap

from swarmtui.console.drawing.ink import Line, Pen, one_line
from swarmtui.console.view import Retelling

TEXT_COLUMN = len(" ▸ 12,345 ms  ")
TEXT_WIDTH_MIN = 9


def retelling_rows(retelling: Retelling, width: int, height: int) -> list[Line]:
    """Draw the steps so far. If they do not all fit, the oldest are left out."""
    lines: list[Line] = []
    for position, step in enumerate(retelling.steps[: retelling.position + 1]):
        is_current = position == retelling.position
        elapsed = f"{round(1000 * (step.time - retelling.steps[0].time)):,} ms"
        head = [(" ▸ " if is_current else "   ", "key"), (elapsed.rjust(len("12,345 ms")), "quiet")]
        for row in textwrap.wrap(one_line(step.text), max(TEXT_WIDTH_MIN, width - TEXT_COLUMN))[:height]:
            pen = Pen(width).write_spans(head).move_to(TEXT_COLUMN)
            lines.append(pen.write(row, "strong" if is_current else "quiet").line())
            head = []
    return lines[max(0, len(lines) - height) :]
