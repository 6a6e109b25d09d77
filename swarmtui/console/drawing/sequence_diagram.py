"""Draws exchanges as a sequence diagram: a lifeline for each node, and a row for each message or event.

The lifelines are either close together, with each row's text beside them, or as far apart as the nodes' cards, with the
text between them. The second form is called lanes. In both, `progress` is how far the messages have come, from 0 to 1.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import pairwise

import attrs
from rich.cells import cell_len

from swarmtui.console.drawing.ink import PLAIN, TERM_INK, Line, Pen, Span, fit_to_width, merge_spans, one_line
from swarmtui.console.model.exchange import Arrow, Delivery, Exchange

LANE_WIDTH_MIN = 4  # a lane reaches from one lifeline to the next
LANE_WIDTH_MAX = 14
LANES_SHARE = 3  # within those limits, the lanes together take a third of the width
TEXT_OFFSET = 3  # columns from the last lifeline to a row's text
LABEL_OFFSET = 2  # columns from a lifeline to a label beside it

STROKES = {Delivery.ARRIVED: "─▸◂", Delivery.UNKNOWN: "╌▹◃", Delivery.LOST: "┄✗✗"}  # the shaft and the two heads
LARGE_ENDS = str.maketrans("▸◂▹◃├┼┤", "▶◀▷◁●●●")  # for lanes, where an audience must see who sent what
HEADS = frozenset("▶◀▷◁✗")
MOVING_INKS = {"good": "good-fill", "bad": "bad-fill", "error": "bad-fill", "warn": "warn-fill", "quiet": "quiet-fill"}


@attrs.frozen
class Lifelines:
    """The column of each node's lifeline, in a diagram of this `width`. Those of the `silent` nodes are dashed."""

    columns: Mapping[str, int]
    width: int
    silent: Collection[str] = ()

    def cells(self) -> list[Span]:
        cells = [(" ", "frame")] * self.width
        for name, x in self.columns.items():
            if x < self.width:
                cells[x] = ("╎", "faint") if name in self.silent else ("│", "frame")
        return cells

    def line(self) -> Line:
        return merge_spans(self.cells())


# ---- with the text beside the lifelines ----


def narrow_lifelines(names: Sequence[str], width: int) -> tuple[Line, Lifelines]:
    """Return the line with the names, and the lifelines below them."""
    even_width = width // LANES_SHARE // max(1, len(names))
    lane_width = max(LANE_WIDTH_MIN, min(LANE_WIDTH_MAX, even_width))
    columns: dict[str, int] = {}
    heading = Pen(width).skip()
    for name in names:
        columns[name] = heading.column
        label = fit_to_width(one_line(name), LANE_WIDTH_MAX - 1).rstrip()
        heading.write(f"{label} ", "strong").move_to(columns[name] + lane_width)
    return heading.line(), Lifelines(columns, max(columns.values(), default=0) + TEXT_OFFSET)


def narrow_row(exchange: Exchange, lifelines: Lifelines, width: int, progress: float = 1.0) -> Line:
    pen = Pen(width).write_spans(merge_spans(marked_cells(exchange, lifelines, progress)))
    # The arrow shows the term. Some of the terms' colours are too dark for many rows of text.
    text_ink = PLAIN if exchange.ink.startswith(TERM_INK) else exchange.ink
    return pen.write(one_line(exchange.text), text_ink).skip().write(one_line(exchange.detail), "quiet").line()


# ---- as lanes ----


def lane_rows(exchange: Exchange, lifelines: Lifelines, progress: float = 1.0) -> list[Line]:
    """Draw an exchange with its name on it. The number of lines does not depend on `progress`."""
    arrows = tuple(_drawable(exchange.arrows, lifelines))
    if not exchange.arrows:
        return [merge_spans(_labelled_event(exchange, lifelines))]
    rows = _labelled_arrows(attrs.evolve(exchange, arrows=arrows), lifelines, progress) if arrows else []
    return [merge_spans(row) for row in rows]


def _label(exchange: Exchange) -> str:
    return one_line(f"{exchange.text} {exchange.detail}").strip()


def _labelled_event(exchange: Exchange, lifelines: Lifelines) -> list[Span]:
    cells = marked_cells(exchange, lifelines)
    label = _label(exchange)
    columns = sorted(lifelines.columns[name] for name in exchange.nodes if name in lifelines.columns)
    if not columns:
        _write(cells, *_centred(lifelines.width // 2, f" {label} " if label else "", lifelines.width), exchange.ink)
    for x in columns:
        right_room = lifelines.width - x - LABEL_OFFSET
        if cell_len(label) <= right_room or right_room > x:
            _write(cells, x + 1, f" {label}", exchange.ink)
        elif len(columns) > 1:  # on the left, it would run into its neighbour's label
            _write(cells, x + 1, label, exchange.ink)
        else:
            text = fit_to_width(label, x - 1).rstrip()
            _write(cells, x - 1 - cell_len(text), text, exchange.ink)
        cells[x] = exchange.glyph, exchange.ink
    return cells


def _labelled_arrows(exchange: Exchange, lifelines: Lifelines, progress: float) -> list[list[Span]]:
    """Draw arrows with their name: at their heads while they move, and then on a shaft, beside them or above them."""
    cells = [(mark.translate(LARGE_ENDS), ink) for mark, ink in marked_cells(exchange, lifelines, progress)]
    label = _label(exchange)
    ends = sorted({lifelines.columns[arrow.target] for arrow in exchange.arrows})
    ends = sorted({*ends, *(lifelines.columns[arrow.source] for arrow in exchange.arrows)})
    place = _place_for_label(label, ends, cells)
    rows = [cells] if place else [lifelines.cells(), cells]
    if progress < 1:
        _write_moving_names(cells, exchange, lifelines, progress)
        return rows
    start, text = place or _centred((ends[0] + ends[-1]) // 2, f" {label} ", lifelines.width)
    _write(rows[0], start, text, exchange.ink)
    return rows


def _place_for_label(label: str, ends: Sequence[int], cells: Sequence[Span]) -> tuple[int, str] | None:
    """Return the column and the text of a label in the row of the arrows that have these ends, if it fits."""
    if not label:
        return 0, ""
    length = cell_len(label)
    for left, right in sorted(pairwise(ends), key=lambda pair: pair[1] - pair[0]):  # a short one crosses no lifeline
        first = left + 2 if cells[left + 1][0] in HEADS else left + 1
        last = right - 2 if cells[right - 1][0] in HEADS else right - 1
        if first + length + 1 <= last:  # with a space on each side
            centred = (left + right - length + 1) // 2 - 1
            return max(first, min(centred, last - length - 1)), f" {label} "
    if ends[-1] + LABEL_OFFSET + length <= len(cells):
        return ends[-1] + LABEL_OFFSET, label
    if length < ends[0]:
        return ends[0] - 1 - length, label
    return None


def _write_moving_names(cells: list[Span], exchange: Exchange, lifelines: Lifelines, progress: float) -> None:
    """Write the name behind each arrow's head, unless it would cover that of another message."""
    name = one_line(exchange.text)
    if not name:
        return
    ink = MOVING_INKS.get(exchange.ink, "title-focus")
    taken: set[int] = set()
    for arrow in exchange.arrows:
        source, head = _extent(arrow, lifelines, progress)
        text = f" {name} ▶" if source < head else f"◀ {name} "
        start = head + 1 - cell_len(text) if source < head else head
        start = max(0, min(start, len(cells) - cell_len(text)))
        if taken.isdisjoint(range(start - 1, start + cell_len(text) + 1)):
            taken.update(range(start, start + cell_len(text)))
            _write(cells, start, text, ink)


def _centred(middle: int, text: str, width: int) -> tuple[int, str]:
    """Return the first column of a text around `middle`, and the text."""
    return max(0, min(middle - cell_len(text) // 2, width - cell_len(text))), text


def _write(cells: list[Span], start: int, text: str, ink: str) -> None:
    """Write as much of the text as fits. A wide character's second cell is left empty."""
    x = start
    for letter in fit_to_width(text, min(cell_len(text), len(cells) - start)):
        width = cell_len(letter)
        cells[x : x + width] = [(letter, ink), ("", ink)][:width]
        x += width


# ---- arrows ----


def _drawable(arrows: Iterable[Arrow], lifelines: Lifelines) -> list[Arrow]:
    return [arrow for arrow in arrows if arrow.source in lifelines.columns and arrow.target in lifelines.columns]


def _extent(arrow: Arrow, lifelines: Lifelines, progress: float) -> tuple[int, int]:
    """Return the columns of an arrow's source and of its head, which ends up next to the target's lifeline."""
    source = lifelines.columns[arrow.source]
    distance = lifelines.columns[arrow.target] - source
    length = max(1, round(min(progress, arrow.progress) * (abs(distance) - 1)))
    direction = 1 if distance > 0 else -1
    head = source + direction * length
    if arrow.progress < 1 and head in lifelines.columns.values():  # it would cover the dot of another sender
        head -= direction
    return source, head


def marked_cells(exchange: Exchange, lifelines: Lifelines, progress: float = 1.0) -> list[Span]:
    """Return the lifelines with the exchange's arrows and glyphs. Where shafts overlap, a solid one is on top."""
    marks = {lifelines.columns[name]: exchange.glyph for name in exchange.nodes if name in lifelines.columns}
    arrows = sorted(_drawable(exchange.arrows, lifelines), key=lambda arrow: arrow.delivery is Delivery.ARRIVED)
    extents = [(*_extent(arrow, lifelines, progress), tuple(STROKES[arrow.delivery])) for arrow in arrows]
    for source, head, (shaft, _, _) in extents:
        marks |= dict.fromkeys(range(min(source, head), max(source, head) + 1), shaft)
    for source, head, (_, right_head, left_head) in extents:
        if source < head:
            marks[source] = "┼" if source - 1 in marks else "├"
            marks[head] = right_head
        else:
            marks[source] = "┼" if source + 1 in marks else "┤"
            marks[head] = left_head
    cells = lifelines.cells()
    for x, mark in marks.items():
        cells[x] = mark, exchange.ink
    return cells
