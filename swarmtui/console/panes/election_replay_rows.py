"""Draws the replay of an election. Each step has the time since the first one, its messages and a sentence."""

from __future__ import annotations

import textwrap
from collections.abc import Sequence

from swarmtui.console.drawing.ink import Line, Pen, one_line
from swarmtui.console.model.election_steps import Act, ElectionStep
from swarmtui.console.panes.sequence_diagram import DiagramRow, sequence_diagram, text_width
from swarmtui.console.view import ElectionReplay

TIME_WIDTH = len(" ▸ 12,345 ms ")
TEXT_WIDTH_MIN = 9
DIAGRAM_TEXT_WIDTH_MIN = 36
DIAGRAM_ROWS_MIN = 5
LOOKS = {
    Act.OTHER: ("●", "follower"),
    Act.WAIT: ("▯", "follower"),
    Act.ASK: ("△", "candidate"),
    Act.GRANT: ("●", "good"),
    Act.REFUSE: ("●", "bad"),
    Act.LEAD: ("◆", "leader"),
}


def election_replay_rows(
    election_replay: ElectionReplay, managers: Sequence[str], width: int, height: int
) -> list[Line]:
    """Draw the steps so far. If space is short, the diagram and the oldest steps are left out."""
    room = width - TIME_WIDTH
    has_diagram = height >= DIAGRAM_ROWS_MIN and text_width(managers, room) >= DIAGRAM_TEXT_WIDTH_MIN
    names = managers if has_diagram else ()
    steps = election_replay.steps[: election_replay.position + 1]
    heading, lifelines, *arrows = sequence_diagram(names, [DiagramRow("", "", ""), *map(_arrows, steps)], room)
    text_room = max(TEXT_WIDTH_MIN, text_width(names, room))
    lines: list[Line] = []
    for step, drawing in zip(steps, arrows, strict=True):
        is_current = step is election_replay.step
        elapsed = f"{round(1000 * (step.time - steps[0].time)):,} ms"
        pen = Pen(width).write(" ▸ " if is_current else "   ", "key").write(elapsed.rjust(len("12,345 ms")), "quiet")
        pen.move_to(TIME_WIDTH).write_spans(drawing)
        for text in textwrap.wrap(one_line(step.text), text_room)[:height]:
            lines.append(pen.write(text, "strong" if is_current else "quiet").line())
            pen = Pen(width).move_to(TIME_WIDTH).write_spans(lifelines)
    if not has_diagram:
        return lines[max(0, len(lines) - height) :]
    top, empty = (Pen(width).move_to(TIME_WIDTH).write_spans(line).line() for line in (heading, lifelines))
    return [top, *lines[1 - height :], *[empty] * (height - 1 - len(lines))]


def _arrows(step: ElectionStep) -> DiagramRow:
    glyph, ink = LOOKS[step.act]
    pairs = tuple((node, target) for node in step.nodes for target in step.targets or ("",))
    return DiagramRow("", "", "", ink=ink, glyph=glyph, more=pairs)
