"""Shows a theme on a terminal that has only the 16 ANSI colours.

Rich takes the nearest colour, which for a muted one is grey. This keeps the hue instead, and leaves out the faint
backgrounds, on which no ANSI colour would be readable.
"""

from functools import lru_cache

from rich.color import Color as RichColor
from rich.segment import Segment
from rich.style import Style
from textual.app import App
from textual.color import Color
from textual.filter import LineFilter

BLACK, RED, GREEN, YELLOW, BLUE, MAGENTA, CYAN, LIGHT_GREY = range(8)
BRIGHT = 8  # added to a colour's number
DARK_GREY = BLACK + BRIGHT
WHITE = LIGHT_GREY + BRIGHT

# Each ANSI colour, after the angle on the colour wheel at which its range of hues ends.
HUE_RANGES = ((25, RED), (75, YELLOW), (160, GREEN), (205, CYAN), (250, BLUE), (335, MAGENTA), (360, RED))
GREY_SPREAD_MAX = 32  # in a grey, red, green and blue differ by at most this much
FAINT_CONTRAST = 0.3  # a difference in brightness from the theme's background, from 0 to 1
STRONG_CONTRAST = 0.7


class SixteenColours(LineFilter):
    """`background` is the theme's, and `cursor` is the background of a selected row."""

    def __init__(self, background: str, cursor: str) -> None:
        super().__init__()
        self._background = Color.parse(background)
        self._cursor = Color.parse(cursor)

    def apply(self, segments: list[Segment], background: Color) -> list[Segment]:
        return [
            Segment(text, style and in_16_colours(style, self._background, self._cursor), control)
            for text, style, control in segments
        ]


@lru_cache(1)  # Textual caches filtered lines by their filter
def _filter_for(background: str, cursor: str) -> SixteenColours:
    return SixteenColours(background, cursor)


def filters_for_terminal(app: App[int]) -> list[LineFilter]:
    """Return the filter for the current theme if the terminal has only 16 colours, and otherwise none."""
    if app.console.color_system != "standard" or app.is_headless:
        return []
    variables = app.theme_variables
    return [_filter_for(variables["background"], variables["cursor"])]


@lru_cache(1024)
def in_16_colours(style: Style, background: Color, cursor: Color) -> Style:
    is_dark = background.brightness < 0.5
    fill = background if style.bgcolor is None else Color.from_rich_color(style.bgcolor)
    if fill == cursor:
        return _with_colours(style, WHITE, BLUE)
    plain_background = BLACK if is_dark else WHITE
    if _contrast(fill, background) >= FAINT_CONTRAST:
        return _with_colours(style, plain_background, _ansi_colour(fill, background, is_dark))
    text = background.inverse if style.color is None else Color.from_rich_color(style.color)
    return _with_colours(style, _ansi_colour(text, background, is_dark), plain_background)


def _ansi_colour(colour: Color, background: Color, is_dark: bool) -> int:
    """Return the ANSI colour of the same hue that stands out against the theme's background."""
    if max(colour.rgb) - min(colour.rgb) > GREY_SPREAD_MAX:
        angle = 360 * colour.hsl.h
        hue = next(number for end, number in HUE_RANGES if angle <= end)
        if not is_dark:
            return hue
        return CYAN if hue == BLUE else hue + BRIGHT  # even bright blue is hard to read on black
    faint, medium, strong = (DARK_GREY, LIGHT_GREY, WHITE) if is_dark else (LIGHT_GREY, DARK_GREY, BLACK)
    contrast = _contrast(colour, background)
    if contrast < FAINT_CONTRAST:
        return faint
    return medium if contrast < STRONG_CONTRAST else strong


def _contrast(one: Color, other: Color) -> float:
    return abs(one.brightness - other.brightness)


def _with_colours(style: Style, text: int, background: int) -> Style:
    return style + Style.from_color(RichColor.from_ansi(text), RichColor.from_ansi(background))
