"""Draws the two rows that enclose every screen: the header and the keys."""

from collections.abc import Sequence

from swarmtui.console.drawing.frame import padded
from swarmtui.console.drawing.ink import Line, Pen, Span, line_width

ROOMY_WIDTH = 100
KEY_PADDING = 2  # a space on each side of a key

Clause = Sequence[Sequence[Span]]
"""Alternative wordings of one statement, the longest first."""

KeyHint = tuple[str, str]
"""A key as it is displayed, and its label."""


def header_row(left: Sequence[Span], clauses: Sequence[Clause], right: Sequence[Span], width: int) -> Line:
    """Draw the header: the `left` spans, as many `clauses` as fit, and the `right` spans at the edge."""
    pen = Pen(width).write_spans(left)
    for position, wordings in enumerate(clauses):
        gap = (" · " if position else "  "), "quiet"
        clause = next((form for form in wordings if line_width([gap, *form, *right]) <= pen.room), None)
        if clause is None:
            break
        pen.write(*gap).write_spans(clause)
    return (*padded(pen.line(), width - line_width(right)), *right)


def key_row(
    hints: Sequence[KeyHint], right_hints: Sequence[KeyHint], width: int, suggested: KeyHint | None = None
) -> Line:
    """Return as many `hints` as fit, then all of `right_hints` at the right edge.

    The hint that equals `suggested` is highlighted.
    """
    hints = list(hints)

    def fits(gap: int) -> bool:
        all_hints = [*hints, *right_hints]
        highlight_width = 1 if suggested in hints else 0
        return _hints_width(all_hints) + gap * len(all_hints) + highlight_width <= width

    while hints and not fits(1):
        hints.pop()
    pen = Pen(width)
    gap = 2 if width >= ROOMY_WIDTH and fits(2) else 1
    for key_text, label in hints:
        if (key_text, label) == suggested:
            pen.write(f" {key_text} ", "key-fill").write(f"{label} ", "good-fill").skip(gap)
        else:
            pen.write(f" {key_text} ", "key").write(label).skip(gap)
    pen.move_to(width - _hints_width(right_hints) - gap * len(right_hints))
    for key_text, label in right_hints:
        pen.write(f" {key_text} ", "key").write(label, "quiet").skip(gap)
    return pen.line()


def clicked_key(spans_up_to_click: Line) -> str:
    """Return the key that was clicked in a `key_row`, or "". `spans_up_to_click` is the row up to the mouse pointer."""
    # A hint is two spans, its key and its label, and a click on either counts.
    return next((text.strip() for text, ink in spans_up_to_click[-2:] if ink in ("key", "key-fill")), "")


def _hints_width(hints: Sequence[KeyHint]) -> int:
    return sum(len(key_text) + KEY_PADDING + len(label) for key_text, label in hints)
