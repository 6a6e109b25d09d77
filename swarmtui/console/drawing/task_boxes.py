"""Fits a node's tasks into a card or a line: by name if there is room, else as counts.

The selected task and those that have changed are the last to lose their names. Every task on the node is named or
counted, and no mark stands without a name or a count.
"""

import enum
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from typing import NamedTuple

from rich.cells import cell_len

from swarmtui.console.drawing.ink import Line, fit_name, fit_to_width, spans_up_to

NAME_WIDTH_MIN = 5
TAG_INDENT_MAX = 2  # for a tag on a row of its own
EDGE_CHANGES_MAX = 9  # with more changed tasks left over, a row that counts their states says more than one more name
LAYOUTS_CACHED = 128


class Rank(enum.IntEnum):
    """How important it is to show a task's name, the most important first."""

    SELECTED = enum.auto()
    FAILING = enum.auto()
    MOVED = enum.auto()
    LEFT = enum.auto()
    CHANGED = enum.auto()
    NEW_VERSION = enum.auto()
    OLD_VERSION = enum.auto()
    STEADY = enum.auto()
    GLOBAL = enum.auto()


class TaskBox(NamedTuple):
    """One task as it is drawn. `id` is "" for a task that has left, which cannot be selected.

    `tags`, such as `new` and `from n2`, get rows of their own if they do not fit beside the name. If no rows are free,
    `brief` replaces them. `state` is the word for the `glyph`, shown if there is room.
    """

    id: str
    name: str
    service: str
    glyph: str
    ink: str
    rank: Rank
    tags: tuple[str, ...] = ()
    brief: str = ""
    state: str = ""
    is_global: bool = False

    @property
    def is_notable(self) -> bool:
        return self.rank < Rank.STEADY

    @property
    def is_counted(self) -> bool:
        """Whether a count includes it. A task that an update has moved away is shown only if there is room."""
        return bool(self.id) or self.is_notable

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


class CardTasks(NamedTuple):
    """The rows of a card, and the number of further tasks, which its bottom edge shows."""

    rows: tuple[Row, ...]
    more: int = 0


def line_of(row: Iterable[Piece]) -> Line:
    return tuple([(piece.text, piece.ink) for piece in row])


def row_width(row: Iterable[Piece]) -> int:
    return sum(cell_len(piece.text) for piece in row)


def task_at(row: Row, column: int) -> str:
    """Return the ID of the task in this column of the row, or ""."""
    spans = spans_up_to(line_of(row), column) if column >= 0 else ()
    return row[len(spans) - 1].task_id if spans else ""


@lru_cache(LAYOUTS_CACHED)
def boxes_on_card(boxes: tuple[TaskBox, ...], width: int, height: int) -> CardTasks:
    """Fill at most `height` rows. Global tasks, which come last in `boxes`, stay at the bottom of the card."""
    if height <= 0:
        return CardTasks(())
    if len(boxes) <= height:
        return CardTasks(_named_rows(boxes, width, height))
    by_rank = sorted(boxes, key=lambda box: box.rank)
    notable_count = sum(box.is_notable for box in boxes)

    def names_above(count: int, below: Sequence[Row] = ()) -> tuple[Row, ...]:
        named = sorted(by_rank[:count], key=boxes.index)
        return *_named_rows(named, width, height - len(below)), *below

    # A count never takes the row of one of a few notable tasks.
    more = len(_counted(by_rank[height:]))
    needs_every_row = notable_count >= height
    is_name_better = height == 1 or notable_count - height <= EDGE_CHANGES_MAX
    if not more or (needs_every_row and is_name_better):
        return CardTasks(names_above(height), more)

    # Of many steady tasks, the number for each service says more than a few names.
    steady = _counted(by_rank[notable_count:])
    if more >= height > notable_count:
        counts = _wrap(_counts_by_service(steady), width)
        if len(counts) <= height - notable_count and max(map(row_width, counts)) <= width:
            return CardTasks(names_above(notable_count, counts))

    last_row = _names_and_count(by_rank[height - 1 :], width, follows_names=height > 1)
    return CardTasks(names_above(height - 1, [last_row]))


@lru_cache(LAYOUTS_CACHED)
def boxes_on_line(boxes: tuple[TaskBox, ...], width: int) -> Row:
    """Return one row of at most `width` cells."""
    row = _join_with_spaces(_inline_piece(box, box.description) for box in boxes[:width])
    if row_width(row) <= width:
        return row
    return _names_and_count(sorted(boxes, key=lambda box: box.rank), width, follows_names=False)


def _counted(boxes: Iterable[TaskBox]) -> list[TaskBox]:
    return [box for box in boxes if box.is_counted]


def _names_and_count(by_rank: Sequence[TaskBox], width: int, *, follows_names: bool) -> Row:
    """Return a row that names the first tasks, and counts the others."""
    names_steady = len(by_rank) * NAME_WIDTH_MIN <= width
    unnamed_count = len(_counted(by_rank))
    pieces: list[Piece] = []
    room = width
    for box in by_rank:
        if box.is_counted:
            unnamed_count -= 1
        name_room = room - len(f" +{unnamed_count}") if unnamed_count else room
        piece = _inline_piece(box, box.brief)
        if cell_len(piece.text) > name_room:
            is_first_notable = box.is_notable and not pieces and not follows_names
            if box.rank is not Rank.SELECTED and not (is_first_notable and _fits(box, "", name_room)):
                break
            piece = piece._replace(text=_box_text(box, box.brief, max(1, name_room)).rstrip())
        elif not box.is_notable and not names_steady:
            break
        pieces.append(piece)
        room -= row_width([piece, SPACE])
    if unnamed := _counted(by_rank[len(pieces) :]):
        forms = _counts(unnamed, follows_names=follows_names or bool(pieces))
        shortest = [Piece(fit_to_width(f"+{len(unnamed)}", room).rstrip(), "quiet")]
        pieces += next((form for form in forms if row_width(_join_with_spaces(form)) <= room), shortest)
    return _join_with_spaces(pieces)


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
    if _fits(box, box.description, width):
        return [_box_text(box, box.description, width)]
    beside = " ".join(box.tags)
    if _fits(box, beside, width):
        if not (box.rank is Rank.CHANGED and box.tags and spare_rows):
            return [_box_text(box, beside, width)]
        below = [box.state]  # without it, a task that is `new` seems to be running
    else:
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
    forms = [(f"{box.glyph} ", f" {tag}".rstrip()), (box.glyph, ending)]
    if tag and not box.state and box.rank > Rank.FAILING:  # the tag says more than the mark of a task that is well
        forms.append(("", ending))
    forms.append((f"{box.glyph} ", ""))
    for start, end in forms:
        if cell_len(start + box.name + end) <= width:
            return start + fit_to_width(box.name, width - cell_len(start + end)) + end
    return fit_to_width(box.glyph + fit_name(box.name, max(1, width - cell_len(box.glyph))), width)


def _counts_by_service(boxes: Sequence[TaskBox]) -> list[Piece]:
    """Count the tasks of each service that look alike. A single one gets its name instead."""
    groups: dict[tuple[str, str, str], list[TaskBox]] = defaultdict(list)
    for box in boxes:
        groups[box.glyph, box.service, box.ink].append(box)
    pieces = []
    for (glyph, service, ink), group in groups.items():
        if len(group) == 1:
            pieces.append(_inline_piece(group[0], group[0].brief))
        else:
            pieces.append(Piece(f"{glyph} {service}×{len(group)}".lstrip(), ink))
    return pieces


def _counts(boxes: Sequence[TaskBox], *, follows_names: bool) -> Iterator[list[Piece]]:
    """Yield ever shorter counts: by service, by state if any task is notable, and then of all tasks together."""
    yield _counts_by_service(boxes)
    if any(box.is_notable and box.glyph for box in boxes):
        by_state = Counter(box.glyph for box in boxes)
        pieces = [Piece(f"{glyph}{count}", "strong") for glyph, count in by_state.items()]
        yield pieces
        for shown_count in range(len(pieces) - 1, 0, -1):
            yield [*pieces[:shown_count], Piece(f"+{sum(list(by_state.values())[shown_count:])}", "quiet")]
    noun = "task" if len(boxes) == 1 else "tasks"
    yield [Piece(f"+{len(boxes)} more" if follows_names else f"{len(boxes)} {noun}", "quiet")]


def _wrap(pieces: Iterable[Piece], width: int) -> list[Row]:
    rows: list[Row] = []
    for piece in pieces:
        extended = (*rows[-1], SPACE, piece) if rows else ()
        if extended and row_width(extended) <= width:
            rows[-1] = extended
        else:
            rows.append((piece,))
    return rows
