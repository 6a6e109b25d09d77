"""Decides when the demo tour turns a page or starts again."""

from __future__ import annotations

import enum

import attrs

from swarmtui.lessons.course import Page

CHARACTERS_PER_S = 22
PAGE_MIN_S = 2.0
IDLE_S = 120.0  # without input for this long, a looping tour assumes that its visitor has left


class Cue(enum.Enum):
    WAIT = enum.auto()
    TURN = enum.auto()
    REWIND = enum.auto()  # start again on the same cluster
    RESTART = enum.auto()  # start again on a new cluster


@attrs.define
class Autoplay:
    loops: bool = False
    is_playing: bool = True
    _page: Page | None = None
    _since: float = 0.0  # when the page appeared, or the time of the last user input

    def take_over(self, now: float) -> None:
        self.is_playing, self._since = False, now

    def cue(self, page: Page, now: float) -> Cue:
        """Return what to do while `page` is shown and no step is running."""
        if not self.is_playing:
            return Cue.RESTART if self.loops and now - self._since >= IDLE_S else Cue.WAIT
        if page is not self._page:
            self._page, self._since = page, now
        if page.is_last and not self.loops:
            self.take_over(now)
            return Cue.WAIT
        if page.is_last and not page.is_off_course:
            return Cue.REWIND
        if now - self._since < max(PAGE_MIN_S, len(page.text) / CHARACTERS_PER_S):
            return Cue.WAIT
        return Cue.RESTART if page.is_off_course else Cue.TURN
