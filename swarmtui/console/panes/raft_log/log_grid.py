"""Shows the Raft log as a diagram of boxes or, while the user browses it, as a list, and says what to fetch for it.

`log_diagram` draws the diagram. For the list, `log_rows` decides which entry is where, and `log_table` draws the rows.
"""

from bisect import bisect_left
from typing import ClassVar

from swarmtui.console.drawing.ink import CHANGED, Line
from swarmtui.console.drawing.log_boxes import CHANGE_MARK
from swarmtui.console.model.log_cache import LogCache, LogRow
from swarmtui.console.panes.base.stream_pane import StreamPane
from swarmtui.console.panes.raft_log.log_diagram import LogDiagram, frame_edges
from swarmtui.console.panes.raft_log.log_rows import ROWS_READ_MAX, LogRows, ManagerLogs, matching_rows, rows_up_to
from swarmtui.console.panes.raft_log.log_table import column_widths, header_line, log_line, searchable_texts
from swarmtui.console.view import View

FOLLOWED_MARGIN = 60  # extra entries to fetch, so that the ranges fetched from different nodes overlap
FILTER_FETCHED_MAX = 200  # the number of newest entries that are fetched for a filter


class LogGrid(StreamPane):
    """The Log pane. It follows the newest entry until the user scrolls."""

    NEEDS_RECORDS = True
    NUMBER: ClassVar[int] = 1
    TITLE: ClassVar[str] = "Log"

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self._diagram = LogDiagram()
        self._rows = LogRows(ManagerLogs(LogCache()), length=0, placed={})  # set by `load`

        # Set by `draw_rows`, for `header` and `row`.
        self._visible_by_index: dict[int, LogRow] = {}
        self._widths = column_widths(0, managers=())

    @property
    def shows_list(self) -> bool:
        return self.is_current_pane or bool(self.filter or self.search) or not self.following

    def return_to_diagram(self) -> None:
        """Return to the newest entries, because a log that was scrolled stays a list."""
        if not self.following:
            self.follow(True)

    @property
    def title(self) -> str:
        return "Replicated log"

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        if self.shows_list or not view.log.last_index:
            self._diagram.hide()
            return super().draw(view, width, height)
        self.window = 0  # no row of the list is visible
        figure = self._diagram.draw(view, width, height)
        lines = [((" ", ""), *line) for line in figure.lines]
        edges = frame_edges(figure, self.title, width, height)
        size = width, height
        return self.draw_framed(lines, size, self.title, self.NUMBER, edges.legend, edges.footer, edges.rest_of_legend)

    def missing_ranges(self) -> list[tuple[str, int, int]]:
        """Return the (node, first, last) ranges that must be fetched for what was last drawn."""
        if self.view is None:
            return []
        log = self.view.log
        nodes = _responding_managers(self.view)
        if self._diagram.indexes:
            return log.ranges_to_fetch(nodes, FOLLOWED_MARGIN, self._diagram.indexes)
        if not self.window:
            return []
        if self.filter:
            return log.missing_ranges(nodes, log.last_index, FILTER_FETCHED_MAX)
        if not self.count:
            return []
        if self.following:
            return log.tail_ranges(nodes, self.window + FOLLOWED_MARGIN)
        return log.missing_ranges(nodes, self._bottom_index, self.window)

    # -------------------------------------------------------------------------------------------------- the list's rows

    def load(self, view: View) -> int:
        logs = ManagerLogs.of(view)
        if self.filter:
            self._rows = matching_rows(logs, self.filter)
        elif self.following and view.held_at is None:
            # A live log can grow faster than it is fetched, so stop at the last fetched entry.
            self._rows = rows_up_to(logs, view.log.last_index_to_show(_responding_managers(view)))
        else:
            self._rows = rows_up_to(logs, view.log.last_index)
        return self._rows.length

    def row_key(self, position: int) -> tuple[int, int]:
        """Return the row's index, and its term if it is a conflicting entry or else 0."""
        return self._rows.key_at(position)

    def position_of(self, key: object) -> int | None:
        """Find a row by bisection. In an unfiltered list, a row that is gone gives the position of the next one."""
        if self.filter or not isinstance(key, tuple):
            return super().position_of(key)
        return bisect_left(range(self.count), key, key=self.row_key)

    def row_fields(self, position: int) -> tuple[str, ...]:
        row = self._rows.row_at(position)
        return () if row is None else searchable_texts(row)

    def line_starts(self, rows: range) -> range:
        """Return only the last ROWS_READ_MAX of the `rows`. Entries are never wrapped, so each row is a line."""
        return rows[-ROWS_READ_MAX:]

    @property
    def selected_index(self) -> int | None:
        if self.chosen_row is None:
            return None
        index, _ = self.row_key(self.chosen_row)
        return index

    @property
    def _bottom_index(self) -> int:
        """The log index of the lowest visible ordinary row."""
        return self._rows.last_index_above(self.visible_rows.stop)

    # ------------------------------------------------------------------------------------------------- drawing the list

    def draw_rows(self, view: View, width: int) -> list[Line]:
        """Build the visible ordinary rows all at once, fit the columns to the rows, and then draw them."""
        logs = self._rows.logs
        placed = self._rows.placed.values()
        if self.filter:
            ordinary = []
            self._widths = column_widths(width, logs.managers, matches=placed)
        else:
            ordinary = logs.ordinary_rows(self._bottom_index, self.window)
            self._widths = column_widths(width, logs.managers, ordinary, conflicts=placed)
        self._visible_by_index = {row.index: row for row in ordinary}
        return super().draw_rows(view, width)

    def header(self, width: int) -> Line:
        logs = self._rows.logs
        return header_line(self._widths, logs.managers, logs.leader)

    def row(self, position: int, width: int) -> Line:
        index, _ = self.row_key(position)
        row = self._rows.placed.get(position) or self._visible_by_index.get(index)
        if row is None:
            return ()
        is_own = self._is_own_change(row)
        pointer = self.cursor_marker(position)
        if is_own and position != self.chosen_row:
            pointer = CHANGE_MARK, CHANGED
        return log_line(row, self._widths, self.shift, pointer, is_match=bool(self.filter) or is_own)

    def _is_own_change(self, row: LogRow) -> bool:
        """Whether the row is the last change made in this console. A change without a term means the ordinary row."""
        own = None if self.view is None else self.view.own_change
        if own is None or own.index != row.index:
            return False
        return own.term == row.term if own.term else not row.is_conflict

    def empty_text(self) -> str:
        return "no entries yet"


def _responding_managers(view: View) -> list[str]:
    return [node.name for node in view.snapshot.managers if node.condition.is_responding]
