"""Lets an application catch up with input that arrives faster than it can draw.

A frame costs much more than a key. So nothing is drawn while more input waits, except often enough to show progress.
"""

import asyncio
from collections import deque
from contextlib import ExitStack
from typing import Any

from textual import events
from textual.app import App
from textual.message import Message

# The current input and the frame itself follow this delay, and frames are to be at most 100 ms apart.
FRAME_DELAY_MAX_S = 0.05
WHEEL_STEPS_MAX = 30  # handled together, with no frame between them


class InputBacklog:
    """The keys, pastes and mouse events that are in the application's queue, oldest first."""

    def __init__(self) -> None:
        self._events: deque[Message] = deque()
        self._taken_early: set[Message] = set()

    def __bool__(self) -> bool:
        return bool(self._events)

    def add(self, event: Message) -> None:
        self._events.append(event)

    def take(self, event: Message) -> bool:
        """Remove an event whose turn has come. Return False if it was taken together with an earlier one."""
        if event in self._taken_early:
            self._taken_early.remove(event)
            return False
        if event in self._events:
            self._events.remove(event)
        return True

    def take_text(self) -> str:
        """Remove the printable keys at the front, and return their text."""
        text = ""
        while self._events and (character := typed_character(self._events[0])):
            text += character
            self._take_early()
        return text

    def take_wheel_steps(self, first: events.MouseEvent) -> list[events.Event]:
        """Remove and return the events at the front that repeat this step of the wheel, at the same place."""
        steps: list[events.Event] = []
        while self._events and len(steps) < WHEEL_STEPS_MAX:
            step = self._events[0]
            if not isinstance(step, type(first)) or step.screen_offset != first.screen_offset:
                break
            steps.append(step)
            self._take_early()
        return steps

    def _take_early(self) -> None:
        self._taken_early.add(self._events.popleft())


def typed_character(event: Message) -> str:
    """Return what the event would type into a text field, or "" if it is not a printable key."""
    if isinstance(event, events.Key) and event.is_printable:
        return event.character or ""
    return ""


class FrameDelay:
    """Delays the next frame by at most FRAME_DELAY_MAX_S. No further delay begins until a frame has been drawn."""

    def __init__(self, app: App[Any]) -> None:
        self._app = app
        self._delay = ExitStack()
        self._is_delaying = False
        self._is_frame_due = False

    def begin(self) -> None:
        if self._is_delaying or self._is_frame_due:
            return
        self._is_delaying = True
        self._delay.enter_context(self._app.batch_update())
        # Textual's own timers wait for the application, which may be busy with a key.
        timer = asyncio.get_running_loop().call_later(FRAME_DELAY_MAX_S, self.end)
        self._delay.callback(timer.cancel)

    def end(self) -> None:
        if not self._is_delaying:
            return
        self._is_delaying = False
        self._is_frame_due = True
        self._delay.close()
        for screen in self._app.screen_stack:
            screen.check_idle()  # a screen looks for changes only after a message

    def require_frame(self) -> None:
        """End the delay, or prevent the next one, so that what has changed so far is drawn."""
        self.end()
        self._is_frame_due = True

    def on_frame(self) -> None:
        """Let a rendered frame through. Even during a delay, Textual renders a new or resized screen."""
        self.end()
        self._is_frame_due = False
