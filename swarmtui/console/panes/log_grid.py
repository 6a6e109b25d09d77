"""Draws the Raft log as a diagram of boxes or, while the user browses it, as a list with one column per manager.

In the list, a cell is filled once its own node knows that the entry is committed, which shows how a commit spreads. A
row on which all managers agree is dim, unless a filter has chosen it. Conflicting entries get a row each, and an
overwritten one is struck out.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Sequence
from typing import ClassVar

import attrs

from swarmtui.console.drawing.frame import FRAME_CELLS, PADDED_FRAME_CELLS
from swarmtui.console.drawing.ink import (
    CHANGED,
    Line,
    Pen,
    Span,
    fit_to_width,
    last_digits,
    line_width,
    one_line,
    term_ink,
)
from swarmtui.console.drawing.log_boxes import CHANGE_MARK, index_width, legend, legend_of_signs
from swarmtui.console.model.log_cache import Cell, LogCache, LogRow
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.row_filter import row_filter
from swarmtui.console.panes.log_figure import LogFigure, log_figure
from swarmtui.console.panes.stream_pane import StreamPane
from swarmtui.console.view import View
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
FOLLOWED_MARGIN = 60  # extra entries to fetch, so that the ranges fetched from different nodes overlap
FILTER_FETCHED_MAX = 200  # the number of newest entries that are fetched for a filter
ROWS_READ_MAX = 1000  # a log can be very long, so filtering, searching and copying read only this many rows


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


class LogGrid(StreamPane):
    """The Log pane. It follows the newest entry until the user scrolls."""

    NEEDS_RECORDS = True
    NUMBER: ClassVar[int] = 1
    TITLE: ClassVar[str] = "Log"

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self._log_cache: LogCache | None = None
        self._managers: tuple[str, ...] = ()
        self._voters: tuple[str, ...] = ()
        self._responding: tuple[str, ...] = ()
        self._leader = ""
        self._first_index = 0  # the index at position 0
        self._conflicts: dict[int, LogRow] = {}  # by position, ascending
        self._matches: list[LogRow] = []
        self._rows: dict[int, LogRow] = {}
        self._widths: GridWidths | None = None
        # The indexes that the diagram has room for, even those that it omits until they are fetched. Empty for a list.
        self._figure_indexes: Sequence[int] = ()
        self._figure: tuple[object, LogFigure] | None = None

    @property
    def shows_list(self) -> bool:
        return self.is_current_pane or bool(self.filter or self.search) or not self.following

    @property
    def title(self) -> str:
        return "Replicated log"

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        if self.shows_list or not view.log.last_index:
            self._figure_indexes = ()
            return super().draw(view, width, height)
        snapshot = view.snapshot
        self._log_cache = view.log
        self._responding = tuple(node.name for node in snapshot.managers if node.condition.is_responding)
        nodes = [(node.name, node.condition, node.cut_off) for node in snapshot.managers]
        leader = snapshot.leadership.name
        log_state = view.log, view.log.version, view.own_change
        inputs = (log_state, nodes, snapshot.sides, snapshot.quorum, leader, width, height)
        if self._figure is None or self._figure[0] != inputs:
            previous_end = max(self._figure_indexes, default=0)
            self._figure = inputs, log_figure(view, width - PADDED_FRAME_CELLS, height - FRAME_CELLS, previous_end)
        figure = self._figure[1]
        self._figure_indexes = figure.indexes_to_fetch
        self.window = 0
        rows = [((" ", ""), *line) for line in figure.lines]
        top, footer = _split_legend(figure, width - len(f"╭─ {self.title} <1> ──╮"))
        room = width - line_width(footer) - len(f"╰─ {figure.label}:  ───╯")
        manager_rows = height - FRAME_CELLS - 1  # the first row has the indexes
        if (unseen := len(figure.rows) - manager_rows) > 0:
            noun = "managers" if unseen > 1 else "manager"
            footer.insert(0, (f" {unseen} more {noun} ", "warn"))
        elif figure.newest and room >= ENTRY_WIDTH_FAIR:
            footer = [
                (f" {figure.label}: ", "quiet"),
                *Pen(room).write_spans(figure.newest).line(),
                (" ", ""),
                ("──", "frame"),
                *footer,
            ]
        return self.draw_framed(rows, (width, height), self.title, self.NUMBER, top, footer)

    def load(self, view: View) -> int:
        snapshot = view.snapshot
        self._log_cache = view.log
        self._managers = tuple(node.name for node in snapshot.managers)
        self._responding = tuple(node.name for node in snapshot.managers if node.condition.is_responding)
        self._voters = snapshot.voters
        self._leader = snapshot.leadership.name or next(
            (node.name for node in snapshot.managers if node.condition is NodeCondition.LEADER), ""
        )
        self._rows = {}
        last = view.log.last_index
        first = view.log.first_index
        conflicts = view.log.conflicts(self._managers, self._leader)
        if self.filter:
            rows = view.log.rows(self._managers, self._voters, self._leader, last, ROWS_READ_MAX)
            rows = sorted([*rows, *conflicts], key=row_key)
            # If one entry at an index matches, also show those that conflict with it.
            indexes = {row.index for row in row_filter(self.filter).select(rows, _searchable_texts)}
            self._matches = [row for row in rows if row.index in indexes]
            return len(self._matches)
        # A live log can grow faster than it is fetched, so stop at the last fetched entry.
        end = view.log.last_index_to_show(self._responding) if self.following and view.held_at is None else last
        count = max(0, end - first + 1) if last else 0  # the ordinary rows, one for each index
        shows_whole_log = end == last
        self._first_index = first
        self._conflicts = {}
        for conflicts_before, row in enumerate(conflicts):
            # A conflicting entry follows the ordinary row of its index, and is hidden until that row is shown. But an
            # overwritten entry can lie beyond the end of every log. It has no such row, so it follows the last one.
            if row.index <= end or shows_whole_log:
                ordinary_rows_before = min(row.index - first + 1, count)
                self._conflicts[ordinary_rows_before + conflicts_before] = row
        return count + len(self._conflicts)

    def _listed_row(self, position: int) -> LogRow | None:
        """Return the filter's match or the conflicting entry at this position, or None for an ordinary row."""
        return self._matches[position] if self.filter else self._conflicts.get(position)

    def row_key(self, position: int) -> tuple[int, int]:
        row = self._listed_row(position)
        if row is not None:
            return row_key(row)
        return self._first_index + position - bisect_left(list(self._conflicts), position), 0

    def position_of(self, key: object) -> int | None:
        """Find a row by bisection. In an unfiltered list, a row that is gone gives the position of the next one."""
        if self.filter or not isinstance(key, tuple):
            return super().position_of(key)
        return bisect_left(range(self.count), key, key=self.row_key)

    def row_fields(self, position: int) -> tuple[str, ...]:
        assert self._log_cache is not None
        if row := self._listed_row(position):
            return _searchable_texts(row)
        rows = self._log_cache.rows(self._managers, self._voters, self._leader, self.row_key(position)[0], 1)
        return _searchable_texts(rows[0]) if rows else ()

    def line_starts(self, rows: range) -> range:
        """Return only the last ROWS_READ_MAX of the `rows`. Entries are never wrapped, so each row is a line."""
        return rows[-ROWS_READ_MAX:]

    @property
    def selected_index(self) -> int | None:
        return None if self.chosen_row is None else self.row_key(self.chosen_row)[0]

    @property
    def _bottom_index(self) -> int:
        """The log index of the lowest visible row. The rows of conflicting entries have no index of their own."""
        bottom = min(self.count, self.top + self.window)
        return self._first_index + bottom - 1 - bisect_left(list(self._conflicts), bottom)

    def _restore_position(self) -> None:
        super()._restore_position()
        if self._log_cache is not None and not self.filter and self.window:
            rows = self._log_cache.rows(self._managers, self._voters, self._leader, self._bottom_index, self.window)
            self._rows = {row.index: row for row in rows}
        self._widths = None

    def missing_ranges(self) -> list[tuple[str, int, int]]:
        """Return the (node, first, last) ranges that must be fetched for the visible rows."""
        if self._log_cache is not None and self._figure_indexes:
            return self._log_cache.ranges_to_fetch(self._responding, FOLLOWED_MARGIN, self._figure_indexes)
        if self._log_cache is None or not self.window or not (self.count or self.filter):
            return []
        if self.filter:
            return self._log_cache.missing_ranges(
                self._responding, self._log_cache.last_index, min(ROWS_READ_MAX, FILTER_FETCHED_MAX)
            )
        if self.following:
            return self._log_cache.tail_ranges(self._responding, self.window + FOLLOWED_MARGIN)
        return self._log_cache.missing_ranges(self._responding, self._bottom_index, self.window)

    def empty_text(self) -> str:
        return "no entries yet"

    # ------------------------------------------------------------------------------------------------------- draw

    def _column_widths(self, width: int) -> GridWidths:
        """Return the widest columns that fit. The result is cached until the next tick."""
        if self._widths is None or self._widths.width != width:
            count = max(1, len(self._managers))
            terms = (cell.term for row in self._rows.values() for cell in row.cells)
            longest = max((len(str(term)) for term in terms if term), default=1)
            digits = min(longest, TERM_DIGITS_MAX)
            term = max(TERM_WIDTH_MIN, len("t") + digits)
            longest_name = max((len(name) for name in self._managers), default=0)
            name_width = min(NAME_LETTERS_MAX, longest_name)
            roomy_cell = max(CELL_WIDTH, digits + CELL_PADDING, name_width)
            usual_cell = max(CELL_WIDTH, digits)
            narrow_cell = max(CELL_WIDTH_MIN, digits)
            room = width - INDEX_WIDTH - term - STATE_WIDTH - COLUMN_SPACES  # for the entry and the nodes' columns
            # Narrow the nodes' columns until the entry has enough room. If it never has, the last pair is used.
            for cell, gap in ((roomy_cell, 1), (usual_cell, 1), (usual_cell, 0), (narrow_cell, 0)):
                entry = room - count * (cell + gap)
                if entry >= ENTRY_WIDTH_FAIR:
                    break
            has_state = not self._should_drop_state(entry)
            if not has_state:
                entry += STATE_WIDTH + 1
            entry = min(ENTRY_WIDTH_MAX, max(ENTRY_WIDTH_MIN, entry))
            listed = self._matches if self.filter else (*self._rows.values(), *self._conflicts.values())
            index_digits = min(INDEX_WIDTH - 1, index_width(row.index for row in listed))
            self._widths = GridWidths(width, term, entry, cell, gap, has_state, index_digits)
        return self._widths

    def _should_drop_state(self, entry_width: int) -> bool:
        """Whether a filter's match would be cut for a column that only repeats that all are committed.

        The unfiltered list keeps its columns, which would otherwise jump with each new entry.
        """
        if not self.filter or entry_width >= ENTRY_WIDTH_MAX:
            return False
        is_cut = any(len(entry_text(row)) > entry_width for row in self._matches)
        return is_cut and all(row.committed for row in self._matches)

    def header(self, width: int) -> Line:
        widths = self._column_widths(width)
        pen = (
            Pen(width)
            .write_number("index", INDEX_WIDTH, "quiet")
            .skip()
            .write_padded("term", widths.term, "quiet")
            .skip()
        )
        pen.write_padded("entry", widths.entry, "quiet").skip()
        for name in self._managers:
            ink = "leader" if name == self._leader else "quiet"
            pen.write(name[: widths.cell].center(widths.cell), ink).skip(widths.gap)
        if widths.has_state:
            pen.skip().write_padded("state", STATE_WIDTH, "quiet")
        return pen.line()

    def row(self, position: int, width: int) -> Line:
        row = self._listed_row(position) or self._rows.get(self.row_key(position)[0])
        if row is None:
            return ()
        widths = self._column_widths(width)
        own = None if self.view is None else self.view.own_change
        is_own = own is not None and own.index == row.index and (own.term == row.term or row_key(row)[1] == own.term)
        pointer = (CHANGE_MARK, CHANGED) if is_own and position != self.chosen_row else self.cursor_marker(position)
        return log_line(row, widths, self.shift, pointer, is_match=bool(self.filter) or is_own)


def _split_legend(figure: LogFigure, top_width: int) -> tuple[list[Span], list[Span]]:
    """Return the part of the legend that fits in the frame's top edge, and the rest for its bottom edge."""
    top = legend(figure.rows)
    if line_width(top[:1]) > top_width:  # it would end in the middle of its first item
        top = []
    bottom: list[Span] = []
    for span in legend_of_signs(figure.indexes, figure.rows):
        if line_width([*top, span]) <= top_width:
            top.append(span)
        else:
            bottom.append(span)
    return top, bottom


def _searchable_texts(row: LogRow) -> tuple[str, ...]:
    return str(row.index), f"t{row.term}", one_line(entry_text(row)), state_text(row)


def row_key(row: LogRow) -> tuple[int, int]:
    """Return a row's identity and sort key. Conflicting entries come after the main row of their index."""
    return row.index, (row.term or 0) if row.is_conflict else 0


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
