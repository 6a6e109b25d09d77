"""Fits a node's tasks into a card or a line: by name if there is room, else as one cell each, else as counts.

The selected task and those that have changed are the last to lose their names. Every task is drawn or counted.
"""

from __future__ import annotations

import enum
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from typing import NamedTuple

from rich.cells import cell_len

from swarmtui.console.drawing.ink import Line, fit_name, fit_to_width, spans_up_to

NAME_WIDTH_MIN = 5
TAG_INDENT_MAX = 2  # for a tag on a row of its own
LAYOUTS_CACHED = 128


class Rank(enum.IntEnum):
    """How important it is to show a task's name, the most important first."""

    SELECTED = enum.auto()
    FAILING = enum.auto()
    MOVED = enum.auto()
    CHANGED = enum.auto()
    STEADY = enum.auto()
    GLOBAL = enum.auto()


class TaskBox(NamedTuple):
    """One task as it is drawn. `id` is "" for a task that has left, which cannot be selected.

    `tags`, such as `new` and `from n2`, get rows of their own if they do not fit beside the name. If no rows are free,
    `brief` replaces them. `state` is the word for the `glyph`, shown if there is room. `cell` is the one character that
    is drawn if there is no room for the name.
    """

    id: str
    name: str
    service: str
    glyph: str
    cell: str
    ink: str
    rank: Rank
    tags: tuple[str, ...] = ()
    brief: str = ""
    state: str = ""
    is_global: bool = False

    @property
    def description(self) -> str:
        return ", ".join(filter(None, (self.state, *self.tags)))


class Piece(NamedTuple):
    """A span, and the task that a click on it selects."""

    text: str
    ink: str = ""
    task_id: str = ""


Row = tuple[Piece, ...]
SPACE = Piece(" ")


def line_of(row: Iterable[Piece]) -> Line:
    return tuple([(piece.text, piece.ink) for piece in row])


def row_width(row: Iterable[Piece]) -> int:
    return sum(cell_len(piece.text) for piece in row)


def task_at(row: Row, column: int) -> str:
    """Return the ID of the task in this column of the row, or ""."""
    spans = spans_up_to(line_of(row), column) if column >= 0 else ()
    return row[len(spans) - 1].task_id if spans else ""


@lru_cache(LAYOUTS_CACHED)
def boxes_on_card(boxes: tuple[TaskBox, ...], width: int, height: int) -> tuple[Row, ...]:
    """Return at most `height` rows. Global tasks, which come last in `boxes`, stay at the bottom of the card."""
    if height <= 0:
        return ()
    if len(boxes) <= height:
        return _named_rows(boxes, width, height)
    if height == 1:
        return (boxes_on_line(boxes, width),)
    by_rank = sorted(boxes, key=lambda box: box.rank)
    named_count = height - 1
    if len(boxes) - named_count > height:  # with so many unnamed tasks, a few more names would be of little use
        named_count = min(named_count, sum(box.rank < Rank.STEADY for box in boxes))
    if named_count == height - 1:
        rest = [boxes_on_line(tuple(by_rank[named_count:]), width)]
    else:
        rest = _unnamed_rows(by_rank[named_count:], width, height - named_count)
    return *_named_rows(sorted(by_rank[:named_count], key=boxes.index), width, height - len(rest)), *rest


@lru_cache(LAYOUTS_CACHED)
def boxes_on_line(boxes: tuple[TaskBox, ...], width: int) -> Row:
    """Return one row of at most `width` cells."""
    row = _join_with_spaces(_inline_piece(box, box.description) for box in boxes[:width])
    if row_width(row) <= width:
        return row
    rest = sorted(boxes, key=lambda box: box.rank)
    named: list[Piece] = []
    while rest and (rest[0].rank < Rank.STEADY or len(boxes) * NAME_WIDTH_MIN <= width):
        piece = _inline_piece(rest[0], rest[0].brief)
        rest_width = min(len(rest) - 1, len(f"+{len(rest)}"))
        gap = 1 if rest_width else 0
        if row_width([*named, piece]) + gap + rest_width > width:
            if rest[0].rank is not Rank.SELECTED:
                break
            piece = piece._replace(text=fit_to_width(piece.text, max(1, width - rest_width - 1)))
        del rest[0]
        named += [piece, SPACE]
    if not rest:
        return tuple(named[:-1])
    return *named, *_unnamed_rows(rest, width - row_width(named), 1)[0]


def _inline_piece(box: TaskBox, tag: str) -> Piece:
    return Piece(" ".join(filter(None, (box.glyph, box.name, tag))), box.ink, box.id)


def _join_with_spaces(pieces: Iterable[Piece]) -> Row:
    return tuple(part for piece in pieces for part in (SPACE, piece))[1:]


def _named_rows(boxes: Sequence[TaskBox], width: int, height: int) -> tuple[Row, ...]:
    """Give each task a row. Spare rows go to the tags of the most important tasks, and then above the global tasks."""
    spare = height - len(boxes)
    texts = {}
    for box in sorted(boxes, key=lambda box: box.rank):
        texts[box] = _box_texts(box, width, spare)
        spare -= len(texts[box]) - 1
    rows: list[Row] = []
    for box in boxes:
        if box.is_global:
            rows += [()] * spare
            spare = 0
        rows += [(Piece(text, box.ink, box.id),) for text in texts[box]]
    return tuple(rows)


def _box_texts(box: TaskBox, width: int, spare_rows: int) -> list[str]:
    """Return the rows of a task, each `width` cells wide."""
    for tag in (box.description, " ".join(box.tags)):
        if _fits(box, tag, width):
            return [_box_text(box, tag, width)]
    below = list(box.tags)
    beside = below.pop(0) if below and _fits(box, below[0], width) else ""
    if 0 < len(below) <= spare_rows and all(cell_len(tag) <= width for tag in below):
        indented = (" " * min(TAG_INDENT_MAX, width - cell_len(tag)) + tag for tag in below)
        return [_box_text(box, beside, width), *(fit_to_width(text, width) for text in indented)]
    return [_box_text(box, box.brief, width)]


def _fits(box: TaskBox, tag: str, width: int) -> bool:
    return cell_len(f"{box.glyph} {box.name} {tag}".rstrip()) <= width


def _box_text(box: TaskBox, tag: str, width: int) -> str:
    """Return the task's first row. If space is short, the tag is left out before a name or a number is truncated."""
    ending = f" {tag}" if tag[:1].isalpha() else tag  # an arrow or a count needs no space to stand apart
    for start, end in ((f"{box.glyph} ", f" {tag}".rstrip()), (box.glyph, ending), (f"{box.glyph} ", "")):
        if cell_len(start + box.name + end) <= width:
            return start + fit_to_width(box.name, width - cell_len(start + end)) + end
    return fit_to_width(box.glyph + fit_name(box.name, max(1, width - cell_len(box.glyph))), width)


def _unnamed_rows(boxes: Sequence[TaskBox], width: int, height: int) -> list[Row]:
    """Draw the tasks as one cell each or, if they are too many for that, as counts."""
    if len(boxes) <= width * height:
        cells = [Piece(box.cell, box.ink, box.id) for box in boxes]
        if len(spaced := _wrap(cells, width)) <= height:
            return spaced
        return [tuple(cells[start : start + width]) for start in range(0, len(cells), width)]
    for counts in _counts(boxes):
        rows = _wrap(counts, width)
        if len(rows) <= height and max(map(row_width, rows)) <= width:
            return rows
    return [(Piece(fit_to_width(f"+{len(boxes)}", width), "quiet"),)]


def _counts(boxes: Sequence[TaskBox]) -> Iterator[list[Piece]]:
    """Yield ever shorter counts: by service and state, by state, and then of the first states only."""
    by_service = Counter((box.cell, box.service, box.ink) for box in boxes)
    yield [Piece(f"{cell} {service}×{count}", ink) for (cell, service, ink), count in by_service.items()]
    by_state = Counter(box.cell for box in boxes)
    pieces = [Piece(f"{cell}{count}", "strong") for cell, count in by_state.items()]
    yield pieces
    for shown_count in range(len(pieces) - 1, 0, -1):
        yield [*pieces[:shown_count], Piece(f"+{sum(list(by_state.values())[shown_count:])}", "quiet")]


def _wrap(pieces: Iterable[Piece], width: int) -> list[Row]:
    rows: list[Row] = []
    for piece in pieces:
        extended = (*rows[-1], SPACE, piece) if rows else ()
        if extended and row_width(extended) <= width:
            rows[-1] = extended
        else:
            rows.append((piece,))
    return rows
