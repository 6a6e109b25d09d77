"""Defines the pane "What happened": recent faults with their consequences, current problems, and locks."""

from collections.abc import Sequence

from textual import events

from swarmtui.console.arrangement import (
    SHORT_WHAT_HAPPENED_ROWS,
    TITLED_WHAT_HAPPENED_ROWS,
    WHAT_HAPPENED,
    WHAT_HAPPENED_ROWS_MIN,
)
from swarmtui.console.drawing.frame import FRAME_CELLS
from swarmtui.console.drawing.ink import Line, Span
from swarmtui.console.facts import SelectionFacts
from swarmtui.console.model.cluster_snapshot import Banner
from swarmtui.console.model.locks import LocksSeen
from swarmtui.console.panes.base.framed_pane import FramedPane
from swarmtui.console.panes.happened.happened_items import ADVICE_ROWS_MAX, hint_items, is_outdated, list_items
from swarmtui.console.panes.happened.happened_rows import banner_rows
from swarmtui.console.panes.happened.ranking import fit_items
from swarmtui.console.view import View

NOTHING_YET: Line = ((" nothing yet", "quiet"),)


class WhatHappenedPane(FramedPane, can_focus=True):
    """Shows the newest fault first. If it is too low for a title, it becomes a notice, which has no history.

    With the focus it lists only the banners, one of which is selected.
    """

    NUMBER = WHAT_HAPPENED

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.selection = SelectionFacts()  # `notice_height` is asked before the panes draw, and uses the last frame's
        self._dismissed_since = 0.0
        self._locks_dismissed_at = 0.0
        self._chosen_since = 0.0  # identifies the selected banner

    def show_with_selection(self, view: View, selection: SelectionFacts) -> None:
        self.selection = selection
        self.show(view)

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        is_selecting = self.is_current_pane and bool(self.banners)
        if height < TITLED_WHAT_HAPPENED_ROWS and is_selecting:
            return self._list_rows(view, width, height)
        if height < TITLED_WHAT_HAPPENED_ROWS:
            return self.rows(view, width, height, is_notice=True)
        framed_height = max(height, SHORT_WHAT_HAPPENED_ROWS)  # a lower pane loses its frame's bottom edge
        text_width = width - FRAME_CELLS
        room = framed_height - FRAME_CELLS
        place: Sequence[Span] = ()
        if is_selecting:
            rows = self._list_rows(view, text_width, room)
            place = [(f" {self._position + 1} of {len(self.banners)} ", "quiet")]
        else:
            earlier = [banner for banner in reversed(view.snapshot.earlier_banners) if self._is_shown(banner, view)]
            newest = self._newest_banner(view)
            items = list_items(view, newest, earlier, self.facts, self.selection, self._locks(view), text_width)
            rows = fit_items([*items, *hint_items(self.selection.hint, text_width)], room)
        number = WHAT_HAPPENED if self.banners else None
        return self.draw_framed(rows or [NOTHING_YET], (width, framed_height), "What happened", number, place)[:height]

    def rows(self, view: View, width: int, room: int, *, is_notice: bool = False) -> list[Line]:
        """Draw only the present state."""
        banner = self._newest_banner(view)
        if is_notice and banner is not None and is_outdated(banner, view.snapshot):
            banner = None
        return fit_items(list_items(view, banner, (), self.facts, self.selection, self._locks(view), width), room)

    def notice_height(self, view: View, width: int) -> int:
        """Return the height needed when shown as a notice above the other panes, including any frame."""
        if self.is_current_pane:
            return SHORT_WHAT_HAPPENED_ROWS
        if view.snapshot.has_warnings or any(task.waits_for_volume for task in view.snapshot.tasks):
            rows = self.rows(view, width - FRAME_CELLS, ADVICE_ROWS_MAX)
            return max(SHORT_WHAT_HAPPENED_ROWS, len(rows) + FRAME_CELLS)
        return len(self.rows(view, width, WHAT_HAPPENED_ROWS_MIN, is_notice=True))

    def _newest_banner(self, view: View) -> Banner | None:
        banner = view.snapshot.banner
        return banner if banner is not None and self._is_shown(banner, view) else None

    def _is_shown(self, banner: Banner, view: View) -> bool:
        """Whether the banner has not been dismissed with Esc."""
        return banner.since > self._dismissed_since or self._shows_dismissed(view)

    def _shows_dismissed(self, view: View) -> bool:
        return self.facts.shows_raft_layout or (view.time is not None and view.time.is_past)

    def _locks(self, view: View) -> LocksSeen:
        """Return the locks, without the free ones that have been dismissed."""
        locks = view.snapshot.locks
        if self._shows_dismissed(view):
            return locks
        rows = tuple(row for row in locks.rows if row.is_in_use or row.changed_at > self._locks_dismissed_at)
        return LocksSeen(rows, locks.omitted)

    def dismiss(self) -> None:
        """Hide the current banner, all earlier ones, and the locks that are free.

        This gives a notice's rows back to the other panes. In the Raft layout, the pane is a record, and stays.
        """
        if self.view is None or self.facts.shows_raft_layout:
            return
        self._locks_dismissed_at = self.view.now
        if (banner := self.view.snapshot.banner) is not None:
            self._dismissed_since = max(self._dismissed_since, banner.since)
        self.redraw()

    # -------------------------------------------------------------------------------------------------- selecting

    @property
    def banners(self) -> list[Banner]:
        """The banners that can be selected for a replay, newest first."""
        view = self.view
        if view is None or not view.snapshot.capabilities.shows_raft:
            return []
        banners = (view.snapshot.banner, *reversed(view.snapshot.earlier_banners))
        return [banner for banner in banners if banner is not None and self._is_shown(banner, view)]

    @property
    def _position(self) -> int:
        return next((position for position, banner in enumerate(self.banners) if banner.since == self._chosen_since), 0)

    def chosen(self) -> Banner | None:
        return self.banners[self._position] if self.banners else None

    def allow_focus(self) -> bool:
        return bool(self.banners)

    def _list_rows(self, view: View, width: int, room: int) -> list[Line]:
        """Draw one row for each banner. The selected one also gets the rows that remain."""
        chosen = self.chosen()
        top = max(0, self._position - room + 1)
        visible = self.banners[top : top + room]
        rows: list[Line] = []
        for banner in visible:
            if banner is chosen:
                head, *steps = banner_rows(banner, view, width, room - len(visible) + 1)
                marked_time = f"▸{view.format_time(banner.since)}  ", "key"
                rows += [(marked_time, *head[1:]), *steps]
            else:
                rows += banner_rows(banner, view, width, 1, is_over=True)
        return rows

    def on_mouse_down(self, event: events.MouseDown) -> None:
        """Select the banner that begins on the clicked line, or else nearest above it."""
        if self.view is None:
            return
        for line in reversed(self._lines[: event.y + 1]):
            text = "".join(text for text, _ in line)
            at_that_time = [banner for banner in self.banners if self.view.format_time(banner.since) in text]
            if at_that_time:
                clicked = next((banner for banner in at_that_time if banner.cause in text), at_that_time[0])
                self._choose(clicked)
                return

    def _choose(self, banner: Banner) -> None:
        self._chosen_since = banner.since
        self.redraw()

    def action_move(self, rows: int) -> None:
        if banners := self.banners:
            position = max(0, min(self._position + rows, len(banners) - 1))
            self._choose(banners[position])

    def action_page(self, pages: int) -> None:
        self.action_move(pages * max(1, self.planned_size.height - FRAME_CELLS))

    def action_home(self) -> None:
        self.action_move(-len(self.banners))

    def action_end(self) -> None:
        self.action_move(len(self.banners))
