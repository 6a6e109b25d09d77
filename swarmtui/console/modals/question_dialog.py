"""Provides the base class for questions, which only a user who could see them can confirm."""

import math
from typing import ClassVar

from textual import events

from swarmtui.console.modals.dialog import Dialog


class QuestionDialog[T](Dialog[T]):
    """A dialog that ignores the keys and clicks that arrived before it was drawn, unless they decline it."""

    DECLINING_KEYS: ClassVar[tuple[str, ...]] = ()

    def __init__(self) -> None:
        super().__init__()
        self._drawn_at = math.inf
        self._has_ignored_input = False

    def mark_as_drawn(self, now: float) -> None:
        self._drawn_at = min(self._drawn_at, now)

    def mark_as_changed(self) -> None:
        """Treat the dialog as a new question, which has not been drawn yet."""
        self._drawn_at = math.inf

    def admit(self, event: events.Event) -> bool:
        key = event.key if isinstance(event, events.Key) else ""
        if event.time > self._drawn_at or key == "escape":
            return True
        # After an ignored key, an `n` may be part of a command, whose other letters must not trigger actions.
        if key in self.DECLINING_KEYS and not self._has_ignored_input:
            return True
        self._has_ignored_input = True
        return False
