"""Runs a lesson that turns its own pages until someone presses a key or clicks."""

import enum
from typing import Any

import attrs
from textual import events, on

from swarmtui.console.lesson_app import LessonApp
from swarmtui.console.share.app import HIDE_KEY
from swarmtui.lessons.course import Page

CUE_INTERVAL_S = 0.2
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
    """Decides when the tour turns a page or starts again."""

    loops: bool = False
    is_playing: bool = True
    _page: Page | None = None
    _since: float = 0.0  # when the page appeared, or the time of the last user input

    def stop_for_user(self, now: float) -> None:
        self.is_playing = False
        self._since = now

    def next_action(self, page: Page, now: float) -> Cue:
        """Return what to do while `page` is shown and no step is running."""
        if not self.is_playing:
            return Cue.RESTART if self.loops and now - self._since >= IDLE_S else Cue.WAIT
        if page is not self._page:
            self._page = page
            self._since = now
        if page.is_last and not self.loops:
            self.stop_for_user(now)
            return Cue.WAIT
        if page.is_last and not page.is_failure:
            return Cue.REWIND
        if now - self._since < max(PAGE_MIN_S, len(page.question + page.text) / CHARACTERS_PER_S):
            return Cue.WAIT
        return Cue.RESTART if page.is_failure else Cue.TURN


class TourApp(LessonApp):
    def __init__(self, *arguments: Any, loops: bool = False, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.autoplay = Autoplay(loops)
        self.panel.set_automatic(True)

    @on(events.Ready)
    def _begin_tour(self) -> None:
        self.set_interval(CUE_INTERVAL_S, self.run_autoplay)

    def run_autoplay(self) -> None:
        if (self.panel.is_busy and not self._player.needs) or not self.screen_stack:
            return
        match self.autoplay.next_action(self.course.page, self.state.now()):
            case Cue.TURN:
                self.action_turn_page(1)
            case Cue.REWIND:
                self.course.rewind()
            case Cue.RESTART:
                self.action_restart()
        self.panel.set_automatic(self.autoplay.is_playing)

    def intercept_input(self, event: events.Event) -> bool:
        """Detect the user taking over. The first key only stops the tour; otherwise K would also kill a node."""
        if isinstance(event, events.Key | events.MouseDown | events.Paste) and not event.is_forwarded:
            was_playing = self.autoplay.is_playing
            self.autoplay.stop_for_user(self.state.now())
            self.panel.set_automatic(False)
            if was_playing and isinstance(event, events.Key) and event.key not in self._offered_keys():
                return True
        return super().intercept_input(event)

    def _offered_keys(self) -> list[str]:
        """Return the keys that the screen offers while the tour plays. They act at once."""
        keys = ["q", "ctrl+c"]
        if self.share:
            keys.append(HIDE_KEY)
        return keys
