"""Keeps text readable, by the contrast ratio of WCAG 2.

A theme's colours are chosen against its background. Text is also faded, tinted and drawn on the cursor's row, so its
final colour is decided here, once its background is known.
"""

from functools import lru_cache

from rich.style import Style
from textual.color import BLACK, WHITE, Color

from swarmtui.console.drawing.styles import nearest_of_256

TEXT_CONTRAST_MIN = 4.5  # level AA
STEPS = 50  # from a colour to white or black
STALE_STRENGTH = 0.6
STYLES_CACHED = 1024


def contrast_ratio(one: Color, other: Color) -> float:
    darker, lighter = sorted((_luminance(one), _luminance(other)))
    return (lighter + 0.05) / (darker + 0.05)


def _luminance(colour: Color) -> float:
    red, green, blue = map(_linear, colour.normalized)
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue


def _linear(part: float) -> float:
    return part / 12.92 if part <= 0.04045 else float(((part + 0.055) / 1.055) ** 2.4)


@lru_cache(STYLES_CACHED)
def readable(style: Style, *, has_256_colours: bool = False) -> Style:
    """Return the style with its text made just light or dark enough for its background."""
    if style.color is None or style.bgcolor is None:
        return style
    text = Color.from_rich_color(style.color)
    background = Color.from_rich_color(style.bgcolor)
    if contrast_ratio(text, background) >= TEXT_CONTRAST_MIN:
        return style
    strongest = max(WHITE, BLACK, key=lambda colour: contrast_ratio(colour, background))
    for step in range(1, STEPS + 1):
        colour = text.blend(strongest, step / STEPS)
        if has_256_colours:
            colour = nearest_of_256(colour)
        if contrast_ratio(colour, background) >= TEXT_CONTRAST_MIN:
            break
    return style + Style.from_color(colour.rich_color)


def faded(style: Style, background: Color, *, has_256_colours: bool = False) -> Style:
    """Return the style with both colours closer to the screen's background, for data that is out of date."""
    if style.color is None or style.bgcolor is None:
        return style
    colours = [background.blend(Color.from_rich_color(full), STALE_STRENGTH) for full in (style.color, style.bgcolor)]
    text, fill = map(nearest_of_256, colours) if has_256_colours else colours
    return style + Style.from_color(text.rich_color, fill.rich_color)
