"""Draws replicated logs as the Raft paper does: a row per node, a box per entry and a colour per term.

A committed entry is a filled `[3]` and an uncommitted one a hollow `(3)`, so that the two differ without colours too.
An entry of the key that the user follows also has its value, on that value's colour: `[3 red]`.
"""

import enum
from collections.abc import Iterable, Mapping, Sequence

import attrs
from rich.cells import cell_len

from swarmtui.console.drawing.ink import CHANGED, Line, Pen, Span, last_digits, line_width, term_ink

TERM_DIGITS_MAX = 4  # only the last digits are shown, because --force-new-cluster makes terms long
INDEX_DIGITS_MAX = 9  # only --force-new-cluster makes an index longer
SHORT_INDEX_DIGITS_MIN = 3
ELISION = "… "
CHANGE_MARK = "*"
BRACKET_CELLS = len("[]")


class EntryState(enum.Enum):
    """The state of one index in one node's log."""

    COMMITTED = enum.auto()
    UNCOMMITTED = enum.auto()
    CONFLICTING = enum.auto()  # another entry is committed at this index, so this one will be overwritten
    MISSING = enum.auto()
    UNKNOWN = enum.auto()  # the node has not reported it
    COMPACTED = enum.auto()  # replaced by a snapshot


SIGNS = {EntryState.MISSING: ("·", "frame"), EntryState.UNKNOWN: ("?", "quiet"), EntryState.COMPACTED: ("▤", "quiet")}
MEANINGS = {EntryState.COMPACTED: "in a snapshot", EntryState.MISSING: "missing", EntryState.UNKNOWN: "unknown"}


@attrs.frozen
class Box:
    """One entry of one log. `is_changed` puts a `*` before it, and `is_pale` gives it a paler background."""

    entry: EntryState
    term: int = 0
    is_changed: bool = False
    is_pale: bool = False
    is_own: bool = False  # the user's own change is filled even where the rows touch
    value: str = ""
    value_colour: str = ""


@attrs.frozen
class BoxRow:
    """One node's log, with a box for each index shown. `is_faded` marks a node that is down or an outdated row."""

    label: Line
    boxes: tuple[Box, ...]
    note: Line = ()
    is_faded: bool = False
    is_behind_wall: bool = False  # a network partition separates this node from the one above


def legend(rows: Sequence[BoxRow]) -> list[Span]:
    """Explain committed and uncommitted entries. The sample boxes use the highest term."""
    term = _highest_term([*row.boxes for row in rows])
    return [(f" [{term}] term {term}, committed ", "quiet"), (f" ({term}) uncommitted ", "quiet")]


def legend_of_signs(indexes: Sequence[int], rows: Sequence[BoxRow]) -> list[Span]:
    """Explain the other symbols that appear.

    The symbol for a missing entry is always explained, because it comes and goes with every write.
    """
    boxes = [*row.boxes for row in rows]
    shown = {EntryState.MISSING, *(box.entry for box in boxes)}
    texts = [f"{SIGNS[entry][0]} {meaning}" for entry, meaning in MEANINGS.items() if entry in shown]
    if conflicting := [box for box in boxes if box.entry is EntryState.CONFLICTING]:
        texts.insert(0, f"!{_highest_term(conflicting)}! conflicting")
    if indexes and indexes[-1] - indexes[0] >= len(indexes):
        texts.append(f"{ELISION}left out")
    return [(f" {text} ", "quiet") for text in texts]


def _highest_term(boxes: Sequence[Box]) -> str:
    return last_digits(max([1, *(box.term for box in boxes)]), TERM_DIGITS_MAX)


def box_width(highest_term: int, value: str = "") -> int:
    """Return the width of a box in cells, including the space before it."""
    digits = min(TERM_DIGITS_MAX, len(str(highest_term)))
    return len(" ") + BRACKET_CELLS + digits + (cell_len(f" {value}") if value else 0)


def log_boxes(indexes: Sequence[int], rows: Sequence[BoxRow], width: int, *, spaced: bool = False) -> list[Line]:
    """Draw a line of indexes and a line for each row. `spaced` puts an empty line between the rows.

    `indexes` must be ascending. `…` is drawn where indexes are skipped.
    """
    highest_term = max((box.term for row in rows for box in row.boxes), default=0)
    cell_width = box_width(highest_term)
    widths = [
        max((box_width(highest_term, row.boxes[position].value) for row in rows), default=cell_width)
        for position in range(len(indexes))
    ]
    label_width = max([len("index"), *(line_width(row.label) for row in rows)])
    skips = [position > 0 and index > indexes[position - 1] + 1 for position, index in enumerate(indexes)]
    own = next((index for row in rows for index, box in zip(indexes, row.boxes, strict=True) if box.is_own), None)
    heading = Pen(width).write_padded("index", label_width, "quiet")
    lines = [_index_row(heading, dict(zip(indexes, widths, strict=True)), skips, cell_width, own)]
    for row in rows:
        pen = Pen(width).write_spans(row.label).move_to(label_width)
        for box, skip, column_width in zip(row.boxes, skips, widths, strict=True):
            if skip:
                pen.write(ELISION[::-1], "quiet")
            if box.is_changed:
                pen.write(CHANGE_MARK, CHANGED)
            else:
                pen.skip()
            is_solid = box.is_own or (spaced and not box.is_pale)
            spans = _with_value(box, box_span(box, cell_width - 1, is_faded=row.is_faded, is_solid=is_solid))
            spare = column_width - 1 - line_width(spans)
            pen.skip(spare // 2).write_spans(spans).skip(spare - spare // 2)
        if spaced and len(lines) > 1:
            lines.append((("╳" * pen.column, "error"),) if row.is_behind_wall else ())
        lines.append(pen.skip(2).write_spans(row.note).line())
    return lines


def _with_value(box: Box, plain: Span) -> Line:
    if not box.value:
        return (plain,)
    text, ink = plain
    value_ink = f"value-{box.value_colour}-fill" if box.value_colour else ink
    return (f"{text[:-1]} ", ink), (box.value, value_ink), (text[-1], ink)


def index_width(indexes: Iterable[int]) -> int:
    """Return the width in which `last_digits` shows these indexes. Very long ones keep only the digits that differ."""
    texts = [str(index) for index in indexes]
    widths = [len(text) for text in texts if len(text) <= INDEX_DIGITS_MAX]
    if long_texts := [text for text in texts if len(text) > INDEX_DIGITS_MAX]:
        digits = SHORT_INDEX_DIGITS_MIN
        while len({text[:-digits] for text in long_texts}) > 1:
            digits += 1
        widths.append(len("…") + digits)
    return min(INDEX_DIGITS_MAX, max(widths, default=1))


def _index_row(
    pen: Pen, widths: Mapping[int, int], has_elision_before: Sequence[bool], cell_width: int, own: int | None
) -> Line:
    """Draw the indexes. If they are wider than a box, label only some boxes.

    The labelled boxes are counted from the end of each run, so that the labels keep their places as the log grows.
    The user's `own` entry always has a label, so its run is counted from there. So has an entry with a value.
    """
    indexes = list(widths)
    always_labelled = [index for index in indexes if index == own or widths[index] > cell_width]
    digits = index_width(indexes)
    label_interval = digits // cell_width + 1
    shown = set(indexes)
    run_ends = [index for index in indexes if index + 1 not in shown]
    run_end_of = {index: next(end for end in run_ends if end >= index) for index in indexes}
    columns = {}
    column = pen.column
    for index, skip in zip(indexes, has_elision_before, strict=True):
        if skip:
            column += len(ELISION)
        columns[index] = column
        column += widths[index]
    for index, column in columns.items():
        label = last_digits(index, digits).center(widths[index] - 1)
        anchor = own if own is not None and run_end_of[own] == run_end_of[index] else run_end_of[index]
        hides_other = any(index < other and column + len(label) >= columns[other] for other in always_labelled)
        is_due = (anchor - index) % label_interval == 0 or index in always_labelled
        if is_due and pen.column <= column and not hides_other:
            pen.move_to(column + 1).write(label, "quiet")
    return pen.line()


def box_span(box: Box, width: int, *, is_faded: bool = False, is_solid: bool = True) -> Span:
    """Draw one box. Without `is_solid` its background is paler, so that boxes in adjacent rows stay distinct."""
    if box.entry in SIGNS:
        sign, ink = SIGNS[box.entry]
        return sign.center(width), ink
    term = last_digits(box.term, width - BRACKET_CELLS).rjust(width - BRACKET_CELLS)
    ink = term_ink(box.term)
    if box.entry is EntryState.CONFLICTING:
        return f"!{term}!", "bad"
    if box.entry is EntryState.UNCOMMITTED:
        return f"({term})", ink
    if is_faded:
        return f"[{term}]", f"{ink}-faded"
    return f"[{term}]", f"{ink}-fill" if is_solid else f"{ink}-tint"
