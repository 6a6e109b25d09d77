"""Provides the base class for dialogs, which dim the screen below them."""

from functools import lru_cache

from rich.segment import Segment
from rich.style import Style
from textual.await_complete import AwaitComplete
from textual.color import Color
from textual.filter import LineFilter
from textual.geometry import Region
from textual.renderables.background_screen import BackgroundScreen
from textual.strip import Strip

from swarmtui.console.terminal.textual_internals import BaseModalScreen, laid_out_size, render_screen_strips


class Dialog[T](BaseModalScreen[T]):
    """A modal screen that caches the dimmed background. Textual's own dimming takes half of a key press's time."""

    def dismiss(self, result: T | None = None) -> AwaitComplete:
        """Close the dialog, unless it is closed already. A second key or click may have been queued for it."""
        return super().dismiss(result) if self.is_active else AwaitComplete()

    def replace_with(self, dialog: Dialog[T]) -> None:
        """Show another dialog instead, unless this one is closed already. Textual would replace the screen below."""
        if self.is_active:
            self.app.switch_screen(dialog)

    def render_lines(self, crop: Region) -> list[Strip]:
        shade = self.styles.background
        stack = self.app.screen_stack
        below = stack[stack.index(self) - 1] if self in stack else None
        if below is None or shade.a == 1 or laid_out_size(below) != self.size:
            return super().render_lines(crop)
        filters = tuple(self.get_line_filters())
        lines = render_screen_strips(below)[crop.y : crop.bottom]
        return [_shaded_line(tuple(line), shade, filters).crop(crop.x, crop.right) for line in lines]


@lru_cache(maxsize=128)  # cached, because a dialog is painted several times as it opens
def _shaded_line(line: tuple[Segment, ...], shade: Color, filters: tuple[LineFilter, ...]) -> Strip:
    return Strip([Segment(text, _shaded_style(style, shade, filters)) for text, style, _ in line])


@lru_cache(maxsize=1024)
def _shaded_style(style: Style | None, shade: Color, filters: tuple[LineFilter, ...]) -> Style | None:
    segments = list(BackgroundScreen.process_segments([Segment("", style)], shade))
    for line_filter in filters:  # for example the NO_COLOR filter
        segments = line_filter.apply(segments, shade)
    return segments[0].style
