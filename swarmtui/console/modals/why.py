"""Shows the explanation for the `e` key, frozen so that it does not change while being read."""

from collections.abc import Sequence
from typing import ClassVar

from textual.binding import Binding, BindingType

from swarmtui.console.modals.text import PageKey, TextPage
from swarmtui.explain.explanation import Explanation

WIDTH_MIN = 30
WIDTH_MAX = 100
FRAME = 7  # columns of border, padding and scroll bar


class WhyPage(TextPage):
    """Shows the first explanation. `e` moves to the next one, and closes the page after the last."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("e", "next", "next", show=False, priority=True)]

    def __init__(self, explanations: Sequence[Explanation], columns: int, *, ascii_only: bool = False) -> None:
        first, *self._rest = explanations
        lines = first.lines(max(WIDTH_MIN, min(WIDTH_MAX, columns - FRAME)))
        super().__init__(f"Why? {first.title}", lines, ascii_only=ascii_only)
        self.more_keys = [PageKey(f"e {following.title}", "next") for following in self._rest[:1]]

    def action_next(self) -> None:
        if self._rest:
            self.replace_with(WhyPage(self._rest, self.app.size.width, ascii_only=self.ascii_only))
        else:
            self.dismiss(None)
