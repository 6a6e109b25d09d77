"""Provides the base widget for panes, which repaints only the lines that changed."""

from __future__ import annotations

from itertools import zip_longest

from rich.segment import Segment
from rich.style import Style
from textual.geometry import Region, Size
from textual.strip import Strip
from textual.widget import Widget

from swarmtui.console.drawing.ink import LITERAL_INK, Line, spans_up_to, to_ascii
from swarmtui.console.drawing.styles import style_of
from swarmtui.console.theming import has_256_colours
from swarmtui.console.view import View


class LineWidget(Widget):
    """A widget whose content is `draw(view, width, height)`.

    `show(view)` is called by the one paint timer. It draws anew (cheap: text and names of inks), compares line by line
    and asks Textual to paint only what differs.
    """

    ALLOW_SELECT = False

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.view: View | None = None
        self.ascii = False
        self.is_place = False  # keys act here; unlike the focus it does not go away with the terminal's
        self._lines: list[Line] = []
        self._strips: dict[tuple[Line, bool], Strip] = {}
        self._inks: dict[str, Style] = {}
        self._base: Style | None = None
        self._drawn_size = Size()
        self._cursor: int | None = None
        self._was_place = False

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        """The lines to show, at most `height` of them. Overridden by each pane."""
        raise NotImplementedError

    def cursor_line(self) -> int | None:
        """The line that carries the cursor, shown on a ground of its own."""
        return None

    def show(self, view: View) -> None:
        """Show this view. Does nothing while hidden or without size."""
        self.view = view
        self.ascii = view.ascii
        width, height = self.size
        if not self.display or not width or not height:
            return
        self.show_lines(self.draw(view, width, height)[:height])

    def show_lines(self, lines: list[Line]) -> None:
        """Repaint the lines that differ from those on the screen."""
        old, old_cursor, was_place = self._lines, self._cursor, self._was_place
        self._keep(lines)
        changed = {y for y, (before, now) in enumerate(zip_longest(old, lines)) if before != now}
        if self._cursor != old_cursor or self.is_place != was_place:
            changed.update(y for y in (self._cursor, old_cursor) if y is not None)
        width, height = self._drawn_size
        if changed:
            self.refresh(*(Region(0, y, width, 1) for y in sorted(changed) if y < height))

    def _keep(self, lines: list[Line]) -> None:
        if (size := self.size) != self._drawn_size:
            self._strips.clear()
        self._lines, self._drawn_size = lines, size
        self._cursor, self._was_place = self.cursor_line(), self.is_place

    def redraw(self) -> None:
        """Show the last view again: after a key that changed what is selected or how it is shown."""
        if self.view is not None:
            self.show(self.view)

    def drawn_up_to(self, x: int, y: int) -> Line:
        """The spans of line `y`, ending with the one at `x`: what a click there has hit."""
        return spans_up_to(self._lines[y], x) if 0 <= y < len(self._lines) else ()

    def render_lines(self, crop: Region) -> list[Strip]:
        """Draw for a new size now: Textual's Resize message only comes after a frame has been painted."""
        size = self.size
        if size and size != self._drawn_size:
            self._keep(self._lines if self.view is None else self.draw(self.view, *size)[: size.height])
        return super().render_lines(crop)

    def render_line(self, y: int) -> Strip:
        width = self._drawn_size.width
        style = self._base
        if style is None:  # asking Textual costs more than drawing the line
            style = self._base = self.rich_style
        if y >= len(self._lines):
            return Strip.blank(width, style)
        cursor = y == self._cursor
        key = (self._lines[y], cursor and self.is_place)
        strip = self._strips.get(key) if not cursor else None
        if strip is None:
            strip = self._make_strip(self._lines[y], cursor, style).adjust_cell_length(
                width, self._ground(cursor, style)
            )
            if len(self._strips) > 2 * self._drawn_size.height:  # enough for lines that scroll
                self._strips.clear()
            if not cursor:
                self._strips[key] = strip
        return strip

    def _make_strip(self, line: Line, cursor: bool, style: Style) -> Strip:
        ground = self._ground(cursor, style)
        segments = []
        for text, ink in line:
            base = style if ink.startswith("frame") else ground  # the cursor ends at the frame
            segments.append(Segment(to_ascii(text) if self.ascii else text, base + self._ink(ink) if ink else base))
        return Strip(segments)

    def _ground(self, cursor: bool, style: Style) -> Style:
        return style + self._ink("cursor") if cursor and self.is_place else style

    def _ink(self, name: str) -> Style:
        style = self._inks.get(name)
        if style is None:
            style = style_of(name, self.app.theme_variables, has_256_colours=has_256_colours(self.app))
            if not name.startswith(LITERAL_INK):  # programs can print millions of colours
                self._inks[name] = style
        return style

    def notify_style_update(self) -> None:
        """Another theme: every ink is looked up again."""
        super().notify_style_update()
        self._inks.clear()
        self._strips.clear()
        self._base = None

    def on_resize(self) -> None:
        self.redraw()

    def get_content_width(self, container: Size, viewport: Size) -> int:
        return container.width
