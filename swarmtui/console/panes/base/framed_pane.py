"""Provides the base class for panes with a frame, whose bottom edge can show tabs for the hidden panes."""

from collections.abc import Sequence
from typing import ClassVar

from textual import events, on
from textual.message import Message

from swarmtui.console.drawing.frame import HEAVY, ROUND, framed
from swarmtui.console.drawing.ink import Line, Span, line_width, shorten
from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.panes.base.line_widget import LineWidget


class FramedPane(LineWidget):
    """A pane with a frame and a title. Its number identifies it, and is the key that shows it."""

    NUMBER: ClassVar[int]
    TITLE: ClassVar[str] = ""

    class Picked(Message):
        """The tab of a hidden pane was clicked."""

        def __init__(self, number: int) -> None:
            super().__init__()
            self.number = number

    @property
    def is_current_pane(self) -> bool:
        return self.facts.current_pane == self.NUMBER

    @property
    def target(self) -> KeyTarget | None:
        """The node, service or task that keys such as K act on in this pane, if any."""
        return None

    def draw_framed(
        self,
        rows: Sequence[Line],
        size: tuple[int, int],
        title: str,
        number: int | None = None,
        detail: Sequence[Span] = (),
        footer: Sequence[Span] = (),
        footer_detail: Sequence[Span] = (),
    ) -> list[Line]:
        """Draw the rows in a frame, with `detail` at its top right, and `footer` and `footer_detail` at its bottom."""
        if self.is_current_pane:
            heading = [(f" {title} ", "title-focus")]
        else:
            heading = [(f" {title} ", "title")]
            if number is not None:
                heading.append((f"<{number}> ", "key"))
        tabs: list[Span] = []
        for key, name in self.placement.hidden_tabs:
            tabs += [(f" {name} ", "quiet"), (f"<{key}> ", "key")]
        if self.placement.shows_echo and self.view is not None and self.view.echo:
            echo_width = max(1, size[0] - len("╰─ $  ─╯"))
            footer = [(f" $ {shorten(self.view.echo, echo_width)} ", self.view.echo_ink)]
            footer_detail = ()
        room = size[0] - len("╰───╯")  # a stroke remains before the footer, and on each side of the tabs
        while tabs and line_width([*footer, *footer_detail, *tabs]) > room:
            del tabs[-2:]  # the last tab's name and key
        right = [*footer_detail, *tabs]
        strokes, ink = (HEAVY, "frame-focus") if self.is_current_pane else (ROUND, "frame")
        return framed(rows, *size, heading, detail, footer=footer, footer_detail=right, strokes=strokes, ink=ink)

    @on(events.Click)
    def _pick_clicked_pane(self, event: events.Click) -> None:
        if event.y != self.size.height - 1:
            return
        spans = self.spans_before_click(event.x, event.y)
        if not spans:
            return
        clicked_text = spans[-1][0].strip()
        for number, name in self.placement.hidden_tabs:
            if clicked_text in (name, f"<{number}>"):
                self.post_message(self.Picked(number))
