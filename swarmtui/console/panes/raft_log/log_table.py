"""Draws the header and the rows of the Log pane's list, which has a column for each manager.

A cell is filled once its own node knows that the entry is committed, which shows how a commit spreads. A row on which
all managers agree is dim, unless a filter has chosen it. An overwritten entry is struck out.
"""

from collections.abc import Collection, Sequence

import attrs

from swarmtui.console.drawing.ink import Line, Pen, Span, fit_to_width, last_digits, one_line, term_ink
from swarmtui.console.drawing.log_boxes import index_width
from swarmtui.console.model.log_cache import Cell, LogRow
from swarmtui.objects.membership import majority

ENTRY_WIDTH_MIN = 14
ENTRY_WIDTH_MAX = 90
ENTRY_WIDTH_FAIR = 20  # an entry's text is readable at this width; the node columns or the footer give way for it
INDEX_WIDTH = 8
STATE_WIDTH = 13
TERM_WIDTH_MIN = len("term")
COLUMN_SPACES = 5  # one after the index, the term, the entry and the nodes' columns, and one to spare
CELL_WIDTH = 3  # the usual width of a node's column
CELL_WIDTH_MIN = 2
CELL_PADDING = 2  # a space on each side of the term, if there is room
NAME_LETTERS_MAX = 5  # a node's column widens for its name only up to this
TERM_DIGITS_MAX = 4  # only the last digits are shown, because --force-new-cluster makes terms long


@attrs.frozen
class GridWidths:
    """The column widths for a pane of this `width`. Each node's column is `cell` wide, plus `gap` spaces."""

    width: int
    term: int
    entry: int
    cell: int
    gap: int
    has_state: bool
    index_digits: int


def column_widths(
    width: int,
    managers: Sequence[str],
    ordinary: Collection[LogRow] = (),
    conflicts: Collection[LogRow] = (),
    matches: Collection[LogRow] = (),
) -> GridWidths:
    """Return the widest columns that fit the visible ordinary rows and the conflicts, or else a filter's matches."""
    highest_term = max((cell.term or 0 for row in ordinary for cell in row.cells), default=0)
    term_digits = min(len(str(highest_term)), TERM_DIGITS_MAX)
    term = max(TERM_WIDTH_MIN, len("t") + term_digits)

    # Narrow the nodes' columns until the entry has enough room. If it never has, the narrowest ones are used.
    room = width - INDEX_WIDTH - term - STATE_WIDTH - COLUMN_SPACES
    for cell, gap in _cells_and_gaps(managers, term_digits):
        entry = room - max(1, len(managers)) * (cell + gap)
        if entry >= ENTRY_WIDTH_FAIR:
            break

    has_state = not _should_drop_state(matches, entry)
    if not has_state:
        entry += STATE_WIDTH + 1
    entry = min(ENTRY_WIDTH_MAX, max(ENTRY_WIDTH_MIN, entry))

    indexes = (row.index for row in (*ordinary, *conflicts, *matches))
    index_digits = min(INDEX_WIDTH - 1, index_width(indexes))
    return GridWidths(width, term, entry, cell, gap, has_state, index_digits)


def _cells_and_gaps(managers: Sequence[str], term_digits: int) -> list[tuple[int, int]]:
    """Return the possible widths of a node's column and of the gap after it, widest first."""
    longest_name = max(map(len, managers), default=0)
    roomy = max(CELL_WIDTH, term_digits + CELL_PADDING, min(NAME_LETTERS_MAX, longest_name))
    usual = max(CELL_WIDTH, term_digits)
    narrow = max(CELL_WIDTH_MIN, term_digits)
    return [(roomy, 1), (usual, 1), (usual, 0), (narrow, 0)]


def _should_drop_state(matches: Collection[LogRow], entry_width: int) -> bool:
    """Whether a filter's match would be cut for a column that only repeats that all are committed.

    The unfiltered list keeps its columns, which would otherwise jump with each new entry.
    """
    if entry_width >= ENTRY_WIDTH_MAX:
        return False
    is_cut = any(len(entry_text(row)) > entry_width for row in matches)
    return is_cut and all(row.committed for row in matches)


def header_line(widths: GridWidths, managers: Sequence[str], leader: str) -> Line:
    pen = Pen(widths.width)
    pen.write_number("index", INDEX_WIDTH, "quiet").skip()
    pen.write_padded("term", widths.term, "quiet").skip()
    pen.write_padded("entry", widths.entry, "quiet").skip()
    for name in managers:
        ink = "leader" if name == leader else "quiet"
        pen.write(name[: widths.cell].center(widths.cell), ink).skip(widths.gap)
    if widths.has_state:
        pen.skip().write_padded("state", STATE_WIDTH, "quiet")
    return pen.line()


def log_line(
    row: LogRow, widths: GridWidths, shift: int = 0, pointer: Span = (" ", ""), *, is_match: bool = False
) -> Line:
    """Draw one index across all nodes. `shift` scrolls the entry's text by that many characters."""
    is_agreed = is_committed_everywhere(row)
    ink = "quiet" if is_agreed and not is_match else ""
    pen = (
        Pen(widths.width)
        .write(*pointer)
        .write_number(last_digits(row.index, widths.index_digits), INDEX_WIDTH - 1, ink)
        .skip()
    )
    if row.term is None:
        pen.write_padded("", widths.term)
    else:
        pen.write_padded(f"t{last_digits(row.term, widths.term - 1)}", widths.term, term_ink(row.term))
    entry = fit_to_width(entry_text(row)[shift:], widths.entry)
    if row.is_overwritten:
        pen.skip().write(entry.rstrip(), "struck").skip(len(entry) - len(entry.rstrip()) + 1)
    else:
        pen.skip().write(entry, ink).skip()
    for cell in row.cells:
        text, cell_ink = cell_span(cell, widths.cell)
        pen.write(text, "quiet" if is_agreed else cell_ink).skip(widths.gap)
    if not widths.has_state:
        return pen.line()
    pen.skip()
    if row.note:
        return pen.write_padded(row.note, pen.room, "bad").line()
    return pen.write(state_text(row), ink if row.committed else "strong").line()


def searchable_texts(row: LogRow) -> tuple[str, ...]:
    return str(row.index), f"t{row.term}", one_line(entry_text(row)), state_text(row)


def is_committed_everywhere(row: LogRow) -> bool:
    return all(cell.state == "compacted" or (cell.committed and cell.term == row.term) for cell in row.cells)


def entry_text(row: LogRow) -> str:
    """Return the entry's text, or `…` if it has not been fetched yet."""
    if row.text:
        return one_line(row.text)
    return "…" if row.term is None else row.kind


def state_text(row: LogRow) -> str:
    """Return the state column's text: how many voters have the entry, or which nodes have a conflicting one."""
    if row.term is None and not row.committed:  # no node's entry has been fetched yet
        return "waiting"
    if row.committed and not row.note and row.holders < majority(row.voters):
        return "committed"  # omit the count: some nodes that have the entry have not reported it yet
    state = "committed" if row.committed else "waiting"
    return row.note or f"{state} {row.holders}/{row.voters}"


def cell_span(node_cell: Cell, width: int) -> Span:
    """Draw one node's cell: its entry's term, filled if the node knows of the commit, or struck out if deleted.

    `·` means that the node lacks this row's entry: it has none at this index, or one of another term. `▤` means that
    the entry was compacted, and `…` that it has not been fetched yet.
    """
    if node_cell.state == "absent" or node_cell.differs:
        return "·".center(width), "faint"
    if node_cell.state == "compacted":
        return "▤".center(width), "quiet"
    if node_cell.term is None:
        return "…".center(width), "quiet"
    text = last_digits(node_cell.term, min(width, TERM_DIGITS_MAX)).center(width)
    if node_cell.state == "deleted":
        return text, "struck"
    if node_cell.committed:
        return text, term_ink(node_cell.term, cell=True)
    return text, term_ink(node_cell.term)
