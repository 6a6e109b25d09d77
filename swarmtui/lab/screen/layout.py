"""Arranges the panes for the window's size, and draws the title, the verdict and the scene's text."""

from __future__ import annotations

from swarmtui.console.drawing.ink import PLAIN, Pen, one_line, rule, shorten
from swarmtui.lab.rules import RULES
from swarmtui.lab.screen.keys import draw_keys
from swarmtui.lab.screen.messages import draw_client, draw_diagram, draw_in_flight
from swarmtui.lab.screen.nodes import draw_nodes
from swarmtui.lab.screen.view import Block, View

WIDTH_MIN, HEIGHT_MIN = 80, 23  # sharing takes one row of a 24-row window
WIDE, TALL = 140, 36
NAME_LETTERS_MAX = 23
WELCOME = (
    "Nothing happens until you make a move. Press t to expire n1's election timer and Enter to deliver "
    "each message, or m for guided scenes and challenges."
)


def draw_screen(view: View, width: int, height: int) -> Block:
    if width < WIDTH_MIN or height < HEIGHT_MIN:
        return Block(width).add(Pen(width).write("SIMULATED: the lab needs 80x24", "warn").line())
    wide, tall = width >= WIDE, height >= TALL
    top = _title(view, width).pad(1 + tall).above(draw_nodes(view, width, wide=wide, spaced=tall))
    bottom = _guide(view, width, tall).above(draw_keys(view, width))
    room = height - top.height - bottom.height
    if wide:
        side = width * 2 // 5
        left = draw_diagram(view, width - side - 1, room)
        right = draw_in_flight(view, side, room - room // 3).above(draw_client(view, side, room // 3))
        return top.above(left.beside(right), bottom)
    messages = len(view.run.cluster.in_flight)
    in_flight = draw_in_flight(view, width, min(messages + 2, max(3, room // 2))) if messages else Block(width)
    diagram = draw_diagram(view, width, room - 1 - in_flight.height)
    return top.above(draw_client(view, width, 1), diagram, in_flight, bottom)


def _title(view: View, width: int) -> Block:
    run = view.run
    pen = Pen(width).write(" SIMULATED ", "held-fill").skip()
    pen.write(shorten(one_line(run.script.name), NAME_LETTERS_MAX) or "Raft lab", "strong").skip(2)
    if without := run.script.without:
        pen.write(f" {without} OFF ", "warn-fill")
        if width >= WIDE:
            pen.write(f" {RULES[without].summary} ({RULES[without].source})", "quiet")
    else:
        pen.write("all rules on", "quiet")
    total = f"/{len(run.steps)}" if run.position < len(run.steps) else ""
    pen.right([("▸ " if view.is_running else "", "good"), (f"move {run.position}{total} ", "quiet")])
    return Block(width).add(pen.line())


def _guide(view: View, width: int, tall: bool) -> Block:
    """Draw the verdict and the current faults, then what just happened, then the caption."""
    run, cluster = view.run, view.run.cluster
    sentence = run.played[-1].sentence if run.played else ""
    stalled = [id for id, node in cluster.nodes.items() if node.is_stalled]
    faults = {"cut off": sorted(cluster.separated), "disk stalled": stalled}
    details = [(f" {fault}: {' '.join(ids)} ", "warn") for fault, ids in faults.items() if ids]
    names = ", ".join(violation.name for violation in run.violations)
    verdict = (f" ✗ VIOLATION: {names} ", "bad-fill") if names else (" ✓ no violation ", "good")
    block = Block(width).add(rule([verdict], width, details))
    # A small window has room for only one of the two. A violation takes it when it is new, and during a scene.
    is_prominent = bool(names) and (run.move_of(run.violations[-1]) == run.position or run.followed == run.position)
    if names and (tall or (is_prominent and not view.notice)):
        block.paragraph(run.violations[0].detail, 2, "bad")
    if view.notice:
        block.paragraph(view.notice, 2, "warn")
    elif tall or not is_prominent:
        block.paragraph(sentence, 3 if tall else 2, "strong")
    block.pad(3 + tall if run.played else 1)
    ink = "good" if run.solved_in else PLAIN
    block.paragraph(_caption(view), 4 if tall or block.height == 1 else 3, ink)
    return block.pad(block.height + tall)


def _caption(view: View) -> str:
    run = view.run
    if challenge := run.challenge:
        if run.solved_in:
            return f"{challenge.grade(run.solved_in)} Press s to save your answer."
        if view.hint:
            return f"Hint {view.hint}/{len(challenge.hints)}: {challenge.hints[view.hint - 1]}"
        off = f"This rule is off: {RULES[challenge.rule].summary}."
        return f"{off} {challenge.goal} in as few moves as you can (par {challenge.par})."
    starts = run.page_starts
    if not starts:
        return "" if run.position else run.script.introduction or WELCOME
    if run.followed < run.position:
        return "PgDn undoes your own moves and continues the scene." if run.followed < len(run.script.steps) else ""
    begun = [at for at in starts if at < run.position]
    if not begun:
        return f"{run.script.introduction} Press PgDn to begin."
    return f"{len(begun)}/{len(starts)} · {run.script.steps[begun[-1]].caption}"
