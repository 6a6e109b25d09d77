"""Runs a lesson that turns its own pages until someone presses a key or clicks."""

from __future__ import annotations

from typing import Any

from textual import events, on

from swarmtui.console.lesson_app import LessonApp
from swarmtui.console.share.app import HIDE_KEY
from swarmtui.lessons.autoplay import Autoplay, Cue

CUE_INTERVAL_S = 0.2


class TourApp(LessonApp):
    def __init__(self, *arguments: Any, loops: bool = False, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.autoplay = Autoplay(loops)
        self.panel.is_automatic = True

    @on(events.Ready)
    def _begin_tour(self) -> None:
        self.set_interval(CUE_INTERVAL_S, self.follow_cue)

    def follow_cue(self) -> None:
        if self.panel.is_busy or not self.screen_stack:
            return
        match self.autoplay.cue(self.course.page, self.state.now()):
            case Cue.TURN:
                self.action_leaf(1)
            case Cue.REWIND:
                self.course.rewind()
            case Cue.RESTART:
                self.restart()
        self.panel.is_automatic = self.autoplay.is_playing

    async def on_event(self, event: events.Event) -> None:
        """Detect the user taking over. A key handler would be too late, because bindings run first."""
        if isinstance(event, events.Key | events.MouseDown) and not event.is_forwarded:
            was_playing = self.autoplay.is_playing
            self.autoplay.take_over(self.state.now())
            self.panel.is_automatic = False
            passed_on = ("q", "ctrl+c", HIDE_KEY) if self.share else ("q", "ctrl+c")
            if was_playing and isinstance(event, events.Key) and event.key not in passed_on:
                return  # this key only stops the tour; otherwise K would also kill a node
        await super().on_event(event)
