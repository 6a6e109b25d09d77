"""Provides the base class for the five list panes: title, header, rows, cursor and filter."""

from __future__ import annotations

import textwrap
from collections.abc import Sequence
from itertools import chain
from typing import ClassVar

from textual import events
from textual.geometry import Region

from swarmtui.console.drawing.frame import FRAME_CELLS
from swarmtui.console.drawing.ink import LITERAL_INK, Line, Pen, Span, one_line, shorten
from swarmtui.console.keys.table import DEFAULT_HINTS
from swarmtui.console.model.cluster_snapshot import ConnectionState
from swarmtui.console.model.row_filter import row_filter
from swarmtui.console.panes.framed_pane import FramedPane
from swarmtui.console.panes.sorting import Sorting
from swarmtui.console.view import View

WHEEL_ROWS = 3
SHIFT_LETTERS = 16
SEARCH_SHOWN_MAX = 20
LEFT_BUTTON = 1
SELECTED_INK = f"{LITERAL_INK}reverse"
MARGIN = 1  # cells at the right edge


class ListPane(FramedPane, can_focus=True):
    """A scrollable list whose first visible row is `top`. Subclasses implement `load`, `row` and `row_fields`.

    A pane with `HAS_CURSOR` has one selected row and scrolls to keep it visible. Other panes derive from `StreamPane`.

    The cursor stays on the same object (`object_id`) as other rows come and go. If that object disappears, nothing is
    selected until the user selects again, so that a key such as K cannot act on the wrong row.
    """

    HAS_CURSOR: ClassVar[bool] = False
    HAS_HEADER: ClassVar[bool] = True
    SORTS: ClassVar[bool] = False  # whether `load` applies `sorting`
    NEEDS_RECORDS: ClassVar[bool] = False  # whether the rows are unknown until the store's records have arrived
    NUMBER: ClassVar[int] = 0
    TITLE: ClassVar[str] = ""

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.key_hint = DEFAULT_HINTS
        self.top = 0
        self.cursor = 0
        self.chosen_id = ""  # the selected row's `object_id`; "" until there is a row
        self.is_gone = False  # whether the selected object has disappeared
        self.filter = ""
        self.search = ""
        self.hit_text = ""  # the position among the search hits, such as `2 of 5`
        self.hit_key: object = None  # the `row_key` of the row that the last jump found
        self.selection_start: object = None  # the `row_key` where the selection starts; it ends at the cursor
        self._pressed_key: object = None  # the `row_key` of the row on which a drag began
        self.sorting = Sorting()
        self._head = 0  # the number of lines above the rows
        self.count = 0
        self.window = 0  # the number of visible rows
        self.shift = 0  # the horizontal scroll offset of each row's last field, in characters

    # ------------------------------------------------------------------------------------ what a subclass provides

    def load(self, view: View) -> int:
        """Read the rows from the view and return their number after filtering."""
        raise NotImplementedError

    def object_id(self, position: int) -> str:
        """Return the ID of the row's object. Only panes with `HAS_CURSOR` need this."""
        raise NotImplementedError

    def row_key(self, position: int) -> object:
        """Return a value that identifies the row even if its position changes."""
        return self.object_id(position)

    def position_of(self, key: object) -> int | None:
        return next((position for position in range(self.count) if self.row_key(position) == key), None)

    def row_fields(self, position: int) -> tuple[str, ...]:
        """Return the row's untruncated fields, for copying and, by default, searching."""
        raise NotImplementedError

    def searched_fields(self, position: int) -> tuple[str, ...]:
        return self.row_fields(position)

    @property
    def line_count(self) -> int:
        """The number of lines before wrapping, which may be less than `count`."""
        return self.count

    def line_starts(self, rows: range) -> Sequence[int]:
        """Return the position of each line in `rows` to search or copy.

        A wrapped line is given by its first row, even if that is before `rows`. A pane may return only the last lines.
        """
        return rows

    def selected_text(self, position: int) -> str:
        """Return the row's text for the clipboard, which may have fewer fields than its `full_text`."""
        return self.full_text(position)

    def full_text(self, position: int) -> str:
        return "  ".join(one_line(field) for field in self.row_fields(position) if field)

    def header(self, width: int) -> Line:
        """Draw the column titles. Only panes with a header need this."""
        raise NotImplementedError

    def row(self, position: int, width: int) -> Line:
        raise NotImplementedError

    def empty_text(self) -> str:
        """Return the text to show when there are no rows."""
        return "nothing here yet"

    def title_detail(self) -> list[Span]:
        """Return the text for the frame's top right: the selection, search, filter, scrolling and sorting."""
        spans: list[Span] = []
        if self.filter:
            spans.append((f" /{self.filter} · {self.line_count:,} ", "warn"))
        elif self.HAS_CURSOR and self.count > self.window > 0:
            spans.append((f" {self.top + 1:,}–{min(self.count, self.top + self.window):,} of {self.count:,} ", "quiet"))
        if self.search:
            is_current = self.hit_key is None
            if not is_current and self.chosen_row is not None:
                is_current = self.row_key(self.cursor) == self.hit_key
            result = f": {self.hit_text}" if is_current else ""
            spans.insert(0, (f" {shorten(self.search, SEARCH_SHOWN_MAX)}{result} ", "warn"))
        if self.selection_start is not None:
            spans.insert(0, (self.key_hint("text.copy", " {} copies the selection "), "warn"))
        if problem := row_filter(self.filter).problem or row_filter(self.search).problem:
            spans.append((f" {problem} ", "warn"))
        if self.shift:
            spans.append((f" ←{self.shift} ", "warn"))
        return spans + self.sorting.label_spans()

    def activate(self, view: View) -> None:
        """Load the rows when the user enters the pane, so that a row is selected even before it is drawn."""
        self.count = self.load(view)
        if self.HAS_CURSOR:
            self._track_selection()
            if self.is_gone:
                self._choose(self.cursor)

    # ---------------------------------------------------------------------------------------------------- drawing

    def place(self, region: Region) -> None:
        is_resized = region.size != self.planned_size
        super().place(region)
        if is_resized:
            self.redraw()  # the next key may scroll by the new height

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        self.count = self.load(view)
        self._head = 1 + self.has_header  # the frame's top edge, and any header
        self.window = max(0, height - self._head - 1)  # less the frame's bottom edge
        self._clamp_position()
        inner = width - FRAME_CELLS - MARGIN
        lines = [self.header(inner)] if self.has_header else []
        if not self.count:
            empty_rows = textwrap.wrap(self._placeholder_text(view), inner - 1)
            lines += [Pen(inner).skip().write(row, "quiet").line() for row in empty_rows]
        selected = self.selection()
        for position in range(self.top, min(self.count, self.top + self.window)):
            line = self.row(position, inner)
            lines.append(tuple((text, SELECTED_INK) for text, _ in line) if position in selected else line)
        return self.draw_framed(lines, (width, height), self.title, self.NUMBER, self.title_detail())

    @property
    def title(self) -> str:
        return self.TITLE

    @property
    def has_header(self) -> bool:
        return self.HAS_HEADER

    def is_awaiting_data(self, view: View) -> bool:
        snapshot = view.snapshot
        return self.NEEDS_RECORDS and (snapshot.connection is ConnectionState.CONNECTING or not snapshot.has_records)

    def _placeholder_text(self, view: View) -> str:
        if self.is_awaiting_data(view):
            return "not known yet"
        return f"nothing matches /{self.filter}   esc shows all" if self.filter else self.empty_text()

    def _clamp_position(self) -> None:
        self.cursor = max(0, min(self.cursor, self.count - 1))
        self._track_selection()
        self._scroll_into_view(self.cursor)

    def _scroll_into_view(self, row: int | None) -> None:
        """Scroll as little as possible to show `row` and keep the window full."""
        if row is not None:
            top_with_row_last = row - max(1, self.window) + 1
            self.top = max(min(self.top, row), top_with_row_last)
        top_of_last_page = self.count - self.window
        self.top = max(0, min(self.top, top_of_last_page))

    def _track_selection(self) -> None:
        """Move the cursor to the selected object's row, or note that the object has disappeared."""
        if not self.chosen_id:
            self._choose(self.cursor)
            return
        # the object has usually not moved, so look there first
        likeliest = [self.cursor] if self.cursor < self.count else []
        chosen_position = next(
            (
                position
                for position in chain(likeliest, range(self.count))
                if self.object_id(position) == self.chosen_id
            ),
            None,
        )
        self.is_gone = chosen_position is None
        if chosen_position is not None:
            self.cursor = chosen_position

    def _choose(self, position: int) -> None:
        self.cursor = max(0, min(position, self.count - 1))
        self.chosen_id = self.object_id(self.cursor) if self.count else ""
        self.is_gone = False

    @property
    def chosen_row(self) -> int | None:
        """The position of the selected row, or None if nothing is selected or the selected object has disappeared."""
        return self.cursor if self.chosen_id and not self.is_gone and self.cursor < self.count else None

    def cursor_line(self) -> int | None:
        if self.chosen_row is None:
            return None
        return self._head + self.cursor - self.top

    def cursor_marker(self, position: int) -> Span:
        """Return the `▸` for the selected row of the current pane. A highlight alone is invisible on a projector."""
        return ("▸" if position == self.chosen_row and self.is_current_pane else " "), "key"

    # ----------------------------------------------------------------------------------------------------- moving

    def action_move(self, rows: int) -> None:
        self._choose(self.cursor + rows)
        self.redraw()

    def action_page(self, pages: int) -> None:
        self.action_move(pages * max(1, self.window - 1))

    def action_move_sideways(self, steps: int) -> None:
        self.shift = max(0, self.shift + steps * SHIFT_LETTERS)
        self.redraw()

    def scrolled_text(self, text: str) -> str:
        return text[self.shift :]

    def action_home(self) -> None:
        self.action_move(-self.count)

    def action_end(self) -> None:
        self.action_move(self.count)

    def on_mouse_scroll_up(self, event: events.MouseScrollUp) -> None:
        event.stop()
        self.action_move(-WHEEL_ROWS)

    def on_mouse_scroll_down(self, event: events.MouseScrollDown) -> None:
        event.stop()
        self.action_move(WHEEL_ROWS)

    def on_click(self, event: events.Click) -> None:
        position = self.top + event.y - self._head
        if self.selection_start is not None:
            return  # this click ends a drag
        if self.top <= position < min(self.count, self.top + self.window):
            self.select_row(position)
        elif self.SORTS and self.has_header and event.y == self._head - 1:
            spans = self.spans_before_click(event.x, event.y)
            title = spans[-1][0].strip() if spans else ""
            if title.isalpha():  # ignore spaces and truncated titles
                self.sorting.choose_column(title)
                self._after_sort()

    def sort_by_next_column(self, step: int) -> None:
        """Sort by the next or previous visible column. Each column takes two steps, one for each direction."""
        titles = [text.strip() for text, _ in self.header(self.planned_size.width - FRAME_CELLS - MARGIN)]
        self.sorting.cycle_order([title for title in titles if title.isalpha()], step)
        self._after_sort()

    def _after_sort(self) -> None:
        self.redraw()
        if self.count > self.window:  # show the first rows instead of following the cursor
            self.action_home()

    def select_row(self, position: int) -> None:
        self.action_move(position - self.cursor)

    def set_filter(self, words: str) -> None:
        """Show only the rows that match the filter. If that hides the selected row, select the first one."""
        self.filter = words.strip()
        self.selection_start = None
        if self.view is not None and self.HAS_CURSOR:
            self.count = self.load(self.view)
            if self.chosen_id not in map(self.object_id, range(self.count)):
                self._choose(0)
        self.redraw()

    # -------------------------------------------------------------------------------------------------- selecting

    def ensure_cursor(self) -> None:
        """Select a row if none is selected."""
        if self.view is not None:
            self.activate(self.view)

    def jump_to(self, position: int) -> None:
        """Move the cursor to `position` and centre it in the window."""
        self.top = max(0, position - self.window // 2)
        self.action_move(position - self.cursor)

    def show_match(self, position: int) -> None:
        self.jump_to(position)

    def toggle_selection(self) -> None:
        self.ensure_cursor()
        self.selection_start = self.row_key(self.cursor) if self.selection_start is None and self.count else None
        self.redraw()

    def selection(self) -> range:
        """Return the positions from the start of the selection to the cursor, or an empty range if there is none."""
        start = None if self.selection_start is None else self.position_of(self.selection_start)
        if start is None:
            return range(0)
        first, last = sorted((start, self.cursor))
        return range(first, min(self.count, last + 1))

    def lines_to_copy(self) -> list[str]:
        """Return the text of the selection, or of the row at the cursor, or else of the last visible row."""
        row = self.chosen_row
        if row is None:
            row = -1 if self.HAS_CURSOR else min(self.count, self.top + self.window) - 1
        rows = self.selection() or range(max(0, row), row + 1)
        return [self.selected_text(position) for position in self.line_starts(rows)]

    def all_lines(self) -> list[str]:
        return list(map(self.full_text, self.line_starts(range(self.count))))

    def on_mouse_down(self, event: events.MouseDown) -> None:
        position = self.top + event.y - self._head
        self.selection_start = None
        self._pressed_key = self.row_key(position) if self.top <= position < self.count else None

    def on_mouse_up(self) -> None:
        self._pressed_key = None

    def on_mouse_move(self, event: events.MouseMove) -> None:
        position = self.top + event.y - self._head
        if event.button != LEFT_BUTTON:
            self._pressed_key = None
        elif self._pressed_key is not None and 0 <= position < self.count:
            self.selection_start = self._pressed_key
            self.select_row(position)
