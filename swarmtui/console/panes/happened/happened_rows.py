"""Draws each kind of item of "What happened" into a given number of rows: a banner, a fault, a paragraph, a hint."""

import textwrap
from collections.abc import Sequence

from swarmtui.console.drawing.ink import Line, Pen, Span, line_width, one_line, shorten
from swarmtui.console.model.cluster_snapshot import Banner
from swarmtui.console.view import View
from swarmtui.health.faults import ActiveFault
from swarmtui.objects.faults.fault_kinds import traits_of
from swarmtui.util.durations import format_age

TIME_WIDTH = len(" 12:01:07  ")
GLYPH_MARGINS = len(" ! ") + 1  # a glyph before the text, and a free cell after it
WRAP_WIDTH_MIN = 9
FAULT_TEXT_WIDTH_MIN = 16  # the notes after a fault's text cannot shorten it further
BANNER_INKS = {"good": "", "warn": "warn", "bad": "error"}

WrappedStep = tuple[list[str], str]  # its rows and its style


def banner_rows(banner: Banner, view: View, width: int, room: int, *, is_over: bool = False) -> list[Line]:
    """Draw a banner's cause and first step, followed by as many of the other steps as fit.

    `is_over` marks an earlier banner, which is drawn dim and without its explanations.
    """
    steps = _styled_steps(banner, is_over=is_over)
    failure = one_line(banner.failure)
    urgent = [one_line(step) for step in (banner.failure, *banner.bad_news) if step]
    head = Pen(width).write(f" {view.format_time(banner.since)}  ", "quiet")
    head.write(one_line(banner.cause), "" if is_over else "strong")
    if room == 1 and urgent and not failure and not is_over:
        return [head.write(" → ", "quiet").write(urgent[0], "error").line()]

    # The first row continues with the first step and the failure, as far as they fit or no other row follows.
    head_steps = banner.steps.index(banner.failure) + 1 if failure else min(1, len(banner.steps))
    for text, ink in steps[:head_steps]:
        joint = ": " if text == failure else " → "  # an arrow leads only to a consequence
        if room > 1 and len(joint + text) >= head.room:
            break
        head.write(joint, "quiet").write(text, ink)
        del steps[0]

    lines = [head.line()]
    step_width = max(WRAP_WIDTH_MIN, width - TIME_WIDTH - len("├ ") - 1)
    wrapped_steps = _fit_steps(steps, urgent, step_width, room - 1)
    for number, (rows, step_ink) in enumerate(wrapped_steps, 1):
        branch, continuation = ("╰", " ") if number == len(wrapped_steps) else ("├", "│")
        for position, text in enumerate(rows):
            sign = branch if position == 0 else continuation
            lines.append(Pen(width).move_to(TIME_WIDTH).write(f"{sign} ", "frame").write(text, step_ink).line())
    return lines


def _styled_steps(banner: Banner, *, is_over: bool) -> list[Span]:
    """Return the steps and then the explanations. The first step and the failure have the banner's colour."""
    if is_over:
        return [(one_line(step), "quiet") for step in banner.steps]
    steps = []
    for position, step in enumerate(banner.steps):
        is_coloured = position == 0 or step == banner.failure
        steps.append((one_line(step), BANNER_INKS[banner.ink] if is_coloured else ""))
    return [*steps, *((one_line(reason), "quiet") for reason in banner.why)]


def _fit_steps(steps: Sequence[Span], urgent: Sequence[str], width: int, room: int) -> list[WrappedStep]:
    """Return the highest-ranking steps that fit into `room` rows. If not even one does, it is shortened.

    Those in `urgent` rank highest, in that order, and the others follow in their own.
    """
    if room <= 0 or not steps:
        return []

    def rank(position: int) -> int:
        text, _ = steps[position]
        return urgent.index(text) if text in urgent else len(urgent) + position

    ranked = sorted(range(len(steps)), key=rank)
    for count in range(len(ranked), 0, -1):
        kept = [steps[position] for position in sorted(ranked[:count])]
        wrapped_steps = _wrap_steps(kept, width, room)
        if _row_count(wrapped_steps) <= room:
            return wrapped_steps
    text, ink = steps[ranked[0]]
    return [(textwrap.wrap(text, width, max_lines=room, placeholder=" …"), ink)]


def _wrap_steps(steps: Sequence[Span], width: int, room: int) -> list[WrappedStep]:
    """Wrap each step. Steps share a row if they would otherwise need more than `room` rows."""
    wrapped_steps = [(textwrap.wrap(text, width), ink) for text, ink in steps]
    position = 0
    while _row_count(wrapped_steps) > room and position + 1 < len(wrapped_steps):
        (first, ink), (second, other_ink) = wrapped_steps[position : position + 2]
        joined = "; ".join([*first, *second])
        if ink == other_ink and len(first) == len(second) == 1 and len(joined) <= width:
            wrapped_steps[position : position + 2] = [([joined], ink)]
        else:
            position += 1
    return wrapped_steps


def _row_count(steps: Sequence[WrappedStep]) -> int:
    return sum(len(rows) for rows, _ in steps)


def fault_rows(fault: ActiveFault, view: View, width: int, room: int) -> list[Line]:
    """Draw an active fault, and those of its warnings that fit in full."""
    wrap_width = max(WRAP_WIDTH_MIN, width - GLYPH_MARGINS)
    wrapped = [textwrap.wrap(one_line(warning), wrap_width) for warning in fault.warnings]
    while sum(map(len, wrapped)) > room - 1:
        wrapped.pop()
    lines = [_fault_row(fault, view, width, len(fault.warnings) - len(wrapped))]
    for rows in wrapped:
        for number, row in enumerate(rows):
            glyph = "!" if number == 0 else " "
            lines.append(((f" {glyph} {row}", "warn"),))
    return lines


def _fault_row(fault: ActiveFault, view: View, width: int, unshown_warnings: int) -> Line:
    notes = []
    if fault.held:
        noun = "connections" if fault.held > 1 else "connection"
        notes.append((f"; {fault.held} {noun} held", "quiet"))
    if fault.until:
        notes.append((f"; ends in {format_age(fault.until - view.now)}", "quiet"))
    if unshown_warnings:
        noun = "warnings" if unshown_warnings > 1 else "warning"
        notes.append((f"; +{unshown_warnings} {noun} (enter)", "warn"))
    glyph = traits_of(fault.kind).glyph
    pen = Pen(width).write(f" {view.format_time(fault.since)}  ", "quiet").write(f"{glyph} ", "warn")
    text = shorten(one_line(fault.text), max(FAULT_TEXT_WIDTH_MIN, pen.room - line_width(notes)))
    return pen.write(text, "strong").write_spans(notes).line()


def paragraph_rows(glyph: str, parts: Sequence[str], ink: str, width: int, room: int) -> list[Line]:
    """Draw each part on its own row or, if that does not fit, all parts as running text."""
    rows = [one_line(part) for part in parts]
    text_width = width - GLYPH_MARGINS
    if len(rows) > room or any(len(row) > text_width for row in rows):
        rows = textwrap.wrap("; ".join(rows), max(text_width, WRAP_WIDTH_MIN), max_lines=room, placeholder=" …")
    lines = []
    for number, row in enumerate(rows):
        sign = glyph if number == 0 else " "
        lines.append(Pen(width).write(f" {sign} {row}", ink).line())
    return lines


def hint_rows(hint: Line, width: int) -> list[Line]:
    pens: list[Pen] = []
    for text, ink in hint:
        for word in text.split():
            if not pens or len(word) >= pens[-1].room:
                pens.append(Pen(width))
            pens[-1].skip().write(word, ink)
    return [pen.line() for pen in pens]
