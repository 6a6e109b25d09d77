"""Provides the base class for the five list panes: title, header, rows, cursor, filter, search and text selection.

A row's *position* is its place in the filtered list, and changes as other rows come and go. Whatever must stay with a
row, such as a search hit or the start of a text selection, remembers its `row_key` instead.
"""

import textwrap
from collections.abc import Sequence
from typing import ClassVar, NamedTuple

from textual import events

from swarmtui.console.drawing.frame import FRAME_CELLS
from swarmtui.console.drawing.ink import LITERAL_INK, Line, Pen, Span, one_line
from swarmtui.console.facts import Placement
from swarmtui.console.model.cluster_snapshot import ConnectionState
from swarmtui.console.model.row_filter import row_filter
from swarmtui.console.panes.base.framed_pane import FramedPane
from swarmtui.console.panes.base.search import FORWARDS, Hit, Search, next_hit
from swarmtui.console.panes.base.sorting import Sorting
from swarmtui.console.view import View

WHEEL_ROWS = 3
SHIFT_LETTERS = 16
LEFT_BUTTON = 1
SELECTED_INK = f"{LITERAL_INK}reverse"
MARGIN = 1  # cells at the right edge


class Choice(NamedTuple):
    """The object that the cursor was put on, and whether it has since disappeared from the list."""

    object_id: str
    is_gone: bool = False


NO_CHOICE = Choice("")


class ListPane(FramedPane, can_focus=True):
    """A scrollable list. Subclasses implement `load`, `row` and `row_fields`.

    Each frame loads the rows, puts the cursor back on its row, scrolls, and then draws the visible rows.

    A pane with `HAS_CURSOR` keeps the cursor on the chosen object. If that object disappears, no row is chosen until
    the user moves the cursor, so that a key such as K cannot act on the wrong row. The others derive from `StreamPane`.
    """

    FADES_WHEN_STALE = True
    HAS_CURSOR: ClassVar[bool] = False
    HAS_HEADER: ClassVar[bool] = True
    SORTS: ClassVar[bool] = False  # whether `load` applies `sorting`
    NEEDS_RECORDS: ClassVar[bool] = False  # whether the rows are unknown until the store's records have arrived
    SEARCH_DIRECTION: ClassVar[int] = FORWARDS  # where a new search looks first

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)

        # Which rows are listed.
        self.filter = ""
        self.sorting = Sorting()
        self.count = 0

        # Which part of them is visible.
        self.top = 0  # the position of the first visible row
        self.window = 0  # the number of rows that fit
        self.shift = 0  # the horizontal scroll offset of each row's last field, in characters
        self._lines_above_rows = 0

        # Where the user is.
        self.cursor = 0
        self.choice = NO_CHOICE
        self.search: Search | None = None
        self._selection_start: object = None  # the `row_key` where the text selection starts; it ends at the cursor
        self._drag_start: object = None  # the `row_key` where the mouse button went down, until it is released

    # ----------------------------------------------------------------------------------------- what a subclass provides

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

    @property
    def title(self) -> str:
        return self.TITLE

    @property
    def has_header(self) -> bool:
        return self.HAS_HEADER

    # ---------------------------------------------------------------------------------------------------------- drawing

    def place(self, placement: Placement) -> None:
        is_resized = placement.region.size != self.planned_size
        super().place(placement)
        if is_resized:
            self.redraw()  # the next key may scroll by the new height

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        self.count = self.load(view)
        self._lines_above_rows = 1 + self.has_header  # the frame's top edge, and any header
        self.window = max(0, height - self._lines_above_rows - 1)  # less the frame's bottom edge
        self._restore_position()
        lines = self.draw_rows(view, width - FRAME_CELLS - MARGIN)
        return self.draw_framed(lines, (width, height), self.title, self.NUMBER, self.title_detail())

    def draw_rows(self, view: View, width: int) -> list[Line]:
        """Draw what is inside the frame: the header, and the visible rows or the reason why there are none."""
        lines = [self.header(width)] if self.has_header else []
        if not self.count:
            placeholder = textwrap.wrap(self._placeholder_text(view), width - 1)
            lines += [Pen(width).skip().write(text, "quiet").line() for text in placeholder]
        selected_rows = self.selected_rows()
        for position in self.visible_rows:
            line = self.row(position, width)
            if position in selected_rows:
                line = tuple((text, SELECTED_INK) for text, _ in line)
            lines.append(line)
        return lines

    def is_awaiting_data(self, view: View) -> bool:
        snapshot = view.snapshot
        return self.NEEDS_RECORDS and (snapshot.connection is ConnectionState.CONNECTING or not snapshot.has_records)

    def _placeholder_text(self, view: View) -> str:
        if self.is_awaiting_data(view):
            return "not known yet"
        return f"nothing matches /{self.filter}   esc shows all" if self.filter else self.empty_text()

    def title_detail(self) -> list[Span]:
        """Return the text for the frame's top right: the selection, search, filter, scrolling and sorting."""
        spans: list[Span] = []
        if self.has_selection:
            spans.append((self.facts.key_hint("text.copy", " {} copies the selection "), "warn"))
        if self.search is not None:
            cursor_key = None if self.chosen_row is None else self.row_key(self.chosen_row)
            spans.append(self.search.label(cursor_key))
        if self.filter:
            spans.append((f" /{self.filter} · {self.line_count:,} ", "warn"))
        elif self.HAS_CURSOR and self.count > self.window > 0:
            spans.append((f" {self.top + 1:,}–{self.visible_rows.stop:,} of {self.count:,} ", "quiet"))
        if problem := row_filter(self.filter).problem or row_filter(self.search_words).problem:
            spans.append((f" {problem} ", "warn"))
        if self.shift:
            spans.append((f" ←{self.shift} ", "warn"))
        return spans + self.sorting.label_spans()

    def cursor_line(self) -> int | None:
        if self.chosen_row is None:
            return None
        return self._lines_above_rows + self.cursor - self.top

    def cursor_marker(self, position: int) -> Span:
        """Return the `▸` for the chosen row of the current pane. A highlight alone is invisible on a projector."""
        return ("▸" if position == self.chosen_row and self.is_current_pane else " "), "key"

    # ------------------------------------------------------------------------------------------------------- the cursor

    @property
    def chosen_row(self) -> int | None:
        """The position of the row that keys act on, or None if no object is chosen or it has disappeared."""
        if not self.choice.object_id or self.choice.is_gone or self.cursor >= self.count:
            return None
        return self.cursor

    def activate(self, view: View) -> None:
        """Load the rows when the user enters the pane, so that a row is chosen even before it is drawn."""
        self.count = self.load(view)
        if self.HAS_CURSOR:
            self._follow_choice()
            if self.choice.is_gone:
                self._choose(self.cursor)

    def ensure_cursor(self) -> None:
        """Choose a row if none is chosen."""
        if self.view is not None:
            self.activate(self.view)

    def _choose(self, position: int) -> None:
        self.cursor = self._nearest_row(position)
        self.choice = Choice(self.object_id(self.cursor)) if self.count else NO_CHOICE

    def _nearest_row(self, position: int) -> int:
        return max(0, min(position, self.count - 1))

    def _restore_position(self) -> None:
        """Put the cursor back on its row after a `load`, and scroll to it."""
        self.cursor = self._nearest_row(self.cursor)
        self._follow_choice()
        self._scroll_into_view(self.cursor)

    def _follow_choice(self) -> None:
        """Move the cursor to the chosen object's row, or note that the object has disappeared."""
        object_id = self.choice.object_id
        has_stayed = self.cursor < self.count and self.object_id(self.cursor) == object_id
        if has_stayed or not object_id:
            self._choose(self.cursor)
        elif (position := self.position_of(object_id)) is not None:
            self._choose(position)
        else:
            self.choice = Choice(object_id, is_gone=True)

    def action_move(self, rows: int) -> None:
        self._choose(self.cursor + rows)
        self.redraw()

    def action_page(self, pages: int) -> None:
        self.action_move(pages * max(1, self.window - 1))

    def action_home(self) -> None:
        self.action_move(-self.count)

    def action_end(self) -> None:
        self.action_move(self.count)

    def select_row(self, position: int) -> None:
        self.action_move(position - self.cursor)

    def jump_to(self, position: int) -> None:
        """Move the cursor to `position` and centre it in the window."""
        self.top = max(0, position - self.window // 2)
        self.action_move(position - self.cursor)

    # -------------------------------------------------------------------------------------------------------- scrolling

    @property
    def visible_rows(self) -> range:
        return range(self.top, min(self.count, self.top + self.window))

    def _scroll_into_view(self, row: int | None) -> None:
        """Scroll as little as possible to show `row` and keep the window full."""
        if row is not None:
            top_with_row_last = row - max(1, self.window) + 1
            self.top = max(min(self.top, row), top_with_row_last)
        top_of_last_page = self.count - self.window
        self.top = max(0, min(self.top, top_of_last_page))

    def action_move_sideways(self, steps: int) -> None:
        self.shift = max(0, self.shift + steps * SHIFT_LETTERS)
        self.redraw()

    def scrolled_text(self, text: str) -> str:
        return text[self.shift :]

    # -------------------------------------------------------------------------------------------- filtering and sorting

    def set_filter(self, words: str) -> None:
        """Show only the rows that match the filter. If that hides the chosen row, choose the first one."""
        self.filter = words.strip()
        self.clear_selection()
        if self.view is not None and self.HAS_CURSOR:
            self.count = self.load(self.view)
            if self.position_of(self.choice.object_id) is None:
                self._choose(0)
        self.redraw()

    def sort_by_next_column(self, step: int) -> None:
        """Sort by the next or previous visible column. Each column takes two steps, one for each direction."""
        titles = [text.strip() for text, _ in self.header(self.planned_size.width - FRAME_CELLS - MARGIN)]
        self.sorting.cycle_order([title for title in titles if title.isalpha()], step)
        self._after_sort()

    def _after_sort(self) -> None:
        self.redraw()
        if self.count > self.window:  # show the first rows instead of following the cursor
            self.action_home()

    # -------------------------------------------------------------------------------------------------------- searching

    @property
    def search_words(self) -> str:
        return "" if self.search is None else self.search.words

    def start_search(self, words: str) -> None:
        self.search = Search(words)
        self.go_to_hit(self.SEARCH_DIRECTION, include_cursor=True)

    def end_search(self) -> None:
        self.search = None

    def go_to_hit(self, direction: int, *, include_cursor: bool = False) -> bool:
        """Go to the search's next hit, which with `include_cursor` can be the cursor's line. Return False if none."""
        words = self.search_words
        self.ensure_cursor()
        hits = row_filter(words).select(self.line_starts(range(self.count)), self.searched_fields)
        if not hits:
            self.search = Search(words, hit=None)
            return False
        start = self.line_starts(range(self.cursor, self.cursor + 1))[0]
        if include_cursor:
            start -= direction
        index = next_hit(hits, start, direction)
        self.show_match(hits[index])
        self.search = Search(words, Hit(self.row_key(self.cursor), number=index + 1, total=len(hits)))
        return True

    def show_match(self, position: int) -> None:
        self.jump_to(position)

    # --------------------------------------------------------------------------------------- selecting and copying text

    @property
    def has_selection(self) -> bool:
        return self._selection_start is not None

    def toggle_selection(self) -> None:
        self.ensure_cursor()
        if self.has_selection:
            self.clear_selection()
        elif self.count:
            self._selection_start = self.row_key(self.cursor)
        self.redraw()

    def clear_selection(self) -> None:
        self._selection_start = None

    def selected_rows(self) -> range:
        """Return the positions from the start of the selection to the cursor, or an empty range if there is none."""
        start = self.position_of(self._selection_start) if self.has_selection else None
        if start is None:
            return range(0)
        first, last = sorted((start, self.cursor))
        return range(first, min(self.count, last + 1))

    def lines_to_copy(self) -> list[str]:
        return [self.selected_text(position) for position in self.line_starts(self._rows_to_copy())]

    def _rows_to_copy(self) -> range:
        """Return the selected rows, or else the chosen row. A pane that has no cursor copies its last visible row."""
        if selected_rows := self.selected_rows():
            return selected_rows
        if self.chosen_row is not None:
            return range(self.chosen_row, self.chosen_row + 1)
        if self.HAS_CURSOR:
            return range(0)
        end = self.visible_rows.stop
        return range(max(0, end - 1), end)

    def all_lines(self) -> list[str]:
        return [self.full_text(position) for position in self.line_starts(range(self.count))]

    # -------------------------------------------------------------------------------------------------------- the mouse

    def _position_under(self, event: events.MouseEvent) -> int:
        return self.top + event.y - self._lines_above_rows

    def on_mouse_scroll_up(self, event: events.MouseScrollUp) -> None:
        event.stop()
        self.action_move(-WHEEL_ROWS)

    def on_mouse_scroll_down(self, event: events.MouseScrollDown) -> None:
        event.stop()
        self.action_move(WHEEL_ROWS)

    def on_mouse_down(self, event: events.MouseDown) -> None:
        position = self._position_under(event)
        self.clear_selection()
        self._drag_start = self.row_key(position) if self.top <= position < self.count else None

    def on_mouse_move(self, event: events.MouseMove) -> None:
        position = self._position_under(event)
        if event.button != LEFT_BUTTON:
            self._drag_start = None
        elif self._drag_start is not None and 0 <= position < self.count:
            self._selection_start = self._drag_start
            self.select_row(position)

    def on_mouse_up(self) -> None:
        self._drag_start = None

    def on_click(self, event: events.Click) -> None:
        if self.has_selection:
            return  # this click ends a drag
        position = self._position_under(event)
        is_on_header = self.has_header and event.y == self._lines_above_rows - 1
        if position in self.visible_rows:
            self.select_row(position)
        elif is_on_header and self.SORTS:
            self._sort_by_clicked_column(event)

    def _sort_by_clicked_column(self, event: events.Click) -> None:
        spans = self.spans_before_click(event.x, event.y)
        title = spans[-1][0].strip() if spans else ""
        if title.isalpha():  # ignore spaces and truncated titles
            self.sorting.choose_column(title)
            self._after_sort()
