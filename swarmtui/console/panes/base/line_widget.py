"""Provides the base widget for panes, which repaints only the lines that changed."""

from itertools import zip_longest
from typing import ClassVar

from rich.segment import Segment
from rich.style import Style
from textual.color import Color
from textual.geometry import Region, Size
from textual.strip import Strip
from textual.widget import Widget

from swarmtui.console.drawing.contrast import faded, readable
from swarmtui.console.drawing.ink import LITERAL_INK, Line, spans_up_to, to_ascii
from swarmtui.console.drawing.styles import is_themed_text, resolve_style
from swarmtui.console.facts import Placement, ScreenFacts
from swarmtui.console.model.cluster_snapshot import ConnectionState
from swarmtui.console.theming import has_256_colours
from swarmtui.console.view import View


class LineWidget(Widget):
    """A widget whose content is `draw(view, width, height)`.

    Each repaint calls `show(view)`. Drawing is cheap, as it produces only text and style names, so `show` draws
    everything and asks Textual to repaint just the lines that changed.
    """

    ALLOW_SELECT = False
    FADES_WHEN_STALE: ClassVar[bool] = False  # whether it is paler while the console is disconnected

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.view: View | None = None
        self.ascii = False
        self.facts = ScreenFacts()
        self.placement = Placement()
        self._lines: list[Line] = []
        self._strips: dict[tuple[Line, bool], Strip] = {}
        self._styles_by_ink: dict[tuple[str, Style], Style] = {}  # by the ink and the style below it
        self._is_faded = False
        self._base_style: Style | None = None
        self._drawn_size = Size()
        self._is_outdated = False  # whether `_lines` must be drawn again for the next frame
        self._cursor: int | None = None
        self._was_current = False

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        """Return the lines to show. Lines beyond `height` are dropped."""
        raise NotImplementedError

    def cursor_line(self) -> int | None:
        """Return the number of the line to highlight as the cursor, if any."""
        return None

    def use_facts(self, facts: ScreenFacts) -> None:
        self.facts = facts

    @property
    def is_current_pane(self) -> bool:
        """Whether keys act on this widget."""
        return False

    def place(self, placement: Placement) -> None:
        self.placement = placement
        self.styles.offset = placement.region.offset
        self.styles.width = placement.region.width
        self.styles.height = placement.region.height

    @property
    def planned_size(self) -> Size:
        """The size in the next frame. Textual's `size` changes only with that frame, but a key may come before it."""
        return self.placement.region.size or self.size

    def show(self, view: View) -> None:
        self.view = view
        self.ascii = view.ascii
        is_faded = self.FADES_WHEN_STALE and view.snapshot.connection is ConnectionState.STALE
        if is_faded != self._is_faded:
            self._is_faded = is_faded
            self._forget_styles()
            self.refresh()
        if not self.display:
            return
        width, height = self.planned_size
        if width and height:
            self.show_lines(self.draw(view, width, height)[:height])

    def show_lines(self, lines: list[Line]) -> None:
        old = self._lines
        old_cursor = self._cursor
        was_current = self._was_current
        self._store_lines(lines)
        changed = {y for y, (before, after) in enumerate(zip_longest(old, lines)) if before != after}
        if self._cursor != old_cursor or self.is_current_pane != was_current:
            changed.update(y for y in (self._cursor, old_cursor) if y is not None)
        width, height = self._drawn_size
        if changed:
            self.refresh(*(Region(0, y, width, 1) for y in sorted(changed) if y < height))

    def _store_lines(self, lines: list[Line]) -> None:
        if (size := self.size) != self._drawn_size:
            self._strips.clear()
        self._lines = lines
        self._is_outdated = False
        self._drawn_size = size
        self._cursor = self.cursor_line()
        self._was_current = self.is_current_pane

    def redraw(self) -> None:
        """Draw the last view again, after a change to the selection or a display setting."""
        if self.view is not None:
            self.show(self.view)

    def redraw_with_next_frame(self) -> None:
        """Like `redraw`, for a change to every line. Any number of calls before that frame cost one `draw`."""
        if not self._is_outdated:
            self._is_outdated = True
            self.refresh()

    def spans_before_click(self, x: int, y: int) -> Line:
        """Return the spans of line `y` up to and including the one at `x`, to find what a click hit."""
        return spans_up_to(self._lines[y], x) if 0 <= y < len(self._lines) else ()

    def render_lines(self, crop: Region) -> list[Strip]:
        """Redraw first if the size has changed, because Textual sends Resize only after painting a frame."""
        size = self.size
        if size and (size != self._drawn_size or self._is_outdated):
            self._store_lines(self._lines if self.view is None else self.draw(self.view, *size)[: size.height])
        return super().render_lines(crop)

    def render_line(self, y: int) -> Strip:
        width = self._drawn_size.width
        style = self._base_style
        if style is None:  # cached, because the lookup costs more than drawing the line
            style = self._base_style = self.rich_style
        if y >= len(self._lines):
            return Strip.blank(width, style)
        is_cursor = y == self._cursor
        key = (self._lines[y], is_cursor and self.is_current_pane)
        strip = self._strips.get(key) if not is_cursor else None
        if strip is None:
            line_style = self._line_style(is_cursor, style)
            strip = self._make_strip(self._lines[y], is_cursor, style).adjust_cell_length(width, line_style)
            # Cache two screens of lines, so that scrolling can reuse them.
            if len(self._strips) > 2 * self._drawn_size.height:
                self._strips.clear()
            if not is_cursor:
                self._strips[key] = strip
        return strip

    def _make_strip(self, line: Line, is_cursor: bool, style: Style) -> Strip:
        line_style = self._line_style(is_cursor, style)
        segments = []
        for text, ink in line:
            base = style if ink.startswith("frame") else line_style  # the cursor's highlight excludes the frame
            segments.append(Segment(to_ascii(text) if self.ascii else text, self._style_for(ink, base)))
        return Strip(segments)

    def _line_style(self, is_cursor: bool, style: Style) -> Style:
        return self._style_for("cursor", style) if is_cursor and self.is_current_pane else style

    def _style_for(self, ink: str, base: Style) -> Style:
        style = self._styles_by_ink.get((ink, base))
        if style is None:
            style = self._make_style(ink, base)
            if not ink.startswith(LITERAL_INK):  # not cached, because task output can use millions of colours
                self._styles_by_ink[ink, base] = style
        return style

    def _make_style(self, ink: str, base: Style) -> Style:
        variables = self.app.theme_variables
        is_256 = has_256_colours(self.app)
        style = base
        if ink:
            style += resolve_style(ink, variables, has_256_colours=is_256)
        if self._is_faded and ink != "cursor":  # the cursor's row fades with each span on it
            style = faded(style, Color.parse(variables["background"]), has_256_colours=is_256)
        return readable(style, has_256_colours=is_256) if is_themed_text(ink) else style

    def notify_style_update(self) -> None:
        """Drop the cached styles, because the theme may have changed."""
        super().notify_style_update()
        self._forget_styles()

    def _forget_styles(self) -> None:
        self._styles_by_ink.clear()
        self._strips.clear()
        self._base_style = None

    def on_resize(self) -> None:
        self.redraw()

    def get_content_width(self, container: Size, viewport: Size) -> int:
        return container.width
