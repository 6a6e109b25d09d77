"""Provides the base class for panes that follow new rows until the user scrolls up."""

from typing import ClassVar

from swarmtui.console.drawing.ink import Span
from swarmtui.console.panes.base.list_pane import ListPane
from swarmtui.console.panes.base.search import BACKWARDS
from swarmtui.console.view import View


class StreamPane(ListPane):
    """A list that grows at the end. It scrolls to follow the newest row, or else keeps showing the same rows.

    While it follows, nothing is selected and `load` only needs the visible rows.
    """

    ALWAYS_HAS_CURSOR: ClassVar[bool] = True  # without a cursor, the arrow keys scroll
    SEARCH_DIRECTION: ClassVar[int] = BACKWARDS  # from the newest row

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.following = True
        self._wants_cursor = False
        self._top_key: object = None
        self._cursor_key: object = None

    @property
    def _has_cursor(self) -> bool:
        return self.ALWAYS_HAS_CURSOR or self._wants_cursor or bool(self.filter)

    @property
    def chosen_row(self) -> int | None:
        return self.cursor if self._has_cursor and not self.following and self.cursor < self.count else None

    def title_detail(self) -> list[Span]:
        if self.following:
            return super().title_detail()
        newer = max(0, self.count - self.top - self.window)
        return [*super().title_detail(), (f" {newer:,} newer ", "strong"), ("G", "key"), (" follow ", "quiet")]

    def activate(self, view: View) -> None:
        super().activate(view)
        self._restore_position()  # an arrow key may arrive before the pane is drawn

    def _restore_position(self) -> None:
        if self.following:
            self.top = self.count
            self.cursor = self.count
            self._wants_cursor = False
            self.clear_selection()
        else:
            top = self.position_of(self._top_key)
            cursor = self.position_of(self._cursor_key)
            self.top = self.top if top is None else top
            self.cursor = self.cursor if cursor is None else cursor
        self._remember_position()

    def _remember_position(self) -> None:
        self.cursor = self._nearest_row(self.cursor)
        self._scroll_into_view(self.cursor if self._has_cursor else None)
        if self.count:
            self._top_key = self.row_key(min(self.top, self.count - 1))
            self._cursor_key = self.row_key(self.cursor)

    def follow(self, following: bool) -> None:
        self.following = following
        if self.view is not None:
            self.count = self.load(self.view)
            self._restore_position()
        self.redraw()

    def action_move(self, rows: int) -> None:
        if self.following:
            if rows >= 0 or not self.count:
                return
            self.follow(False)
            self.cursor += 1  # so that the first step up selects the newest row
        if self._has_cursor:
            self.cursor += rows
            self.following = self.cursor >= self.count and not self.has_selection
        else:
            self.top += rows
            self.following = self.top >= self.count - self.window
        self._remember_position()
        if self._has_cursor or self.following:
            self.redraw()
        else:
            self.redraw_with_next_frame()

    def action_home(self) -> None:
        self.follow(False)
        self.action_move(-self.count)

    def select_row(self, position: int) -> None:
        # If the pane is following new rows and has no cursor, a click focuses it but selects nothing.
        if self._has_cursor or not self.following or self.has_selection:
            self._wants_cursor = True
            self._cursor_key = self.row_key(position)
            self.follow(False)

    def ensure_cursor(self) -> None:
        if self.chosen_row is None and self.count:
            self._wants_cursor = True
            self._cursor_key = self.row_key(self.visible_rows.stop - 1)
            self.follow(False)

    def go_to_hit(self, direction: int, *, include_cursor: bool = False) -> bool:
        was_following = self.following
        is_found = super().go_to_hit(direction, include_cursor=include_cursor)
        if not is_found:
            self.follow(was_following)
        return is_found

    def all_lines(self) -> list[str]:
        was_following = self.following
        self.follow(False)
        lines = super().all_lines()
        self.follow(was_following)
        return lines

    def set_filter(self, words: str) -> None:
        """Set the filter. Clearing it keeps the selected row, and shows the rows around it."""
        keeps_row = bool(self.filter) and not words.strip() and self.chosen_row is not None
        self.following = not keeps_row
        self._wants_cursor = keeps_row
        super().set_filter(words)
        if keeps_row:
            self.jump_to(self.cursor)
