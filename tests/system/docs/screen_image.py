"""Draws an application's screen cell by cell, as a terminal does. Needs Pillow and the font DejaVu Sans Mono."""

from collections.abc import Sequence
from functools import cache

from PIL import Image, ImageDraw, ImageFont
from rich.segment import Segment
from rich.style import Style
from textual.app import App
from textual.strip import Strip

from swarmtui.console.terminal.textual_internals import render_screen_strips

WIDTH, HEIGHT, BASELINE, FONT_SIZE = 10, 20, 15, 16  # pixel sizes for one cell
MARGIN = 12
BOX_FONT_SIZE, BOX_CELL, BOX_BASELINE = 100, (60, 116), 93  # at this size, box-drawing characters fill the cell


def screenshot(app: App) -> Image.Image:
    return image_of(render_screen_strips(app.screen))


def image_of(strips: Sequence[Strip]) -> Image.Image:
    size = strips[0].cell_length * WIDTH + 2 * MARGIN, len(strips) * HEIGHT + 2 * MARGIN
    image = Image.new("RGB", size, _colours(next(iter(strips[0])).style)[1])
    for row, strip in enumerate(strips):
        left = MARGIN
        for segment in strip:
            _draw_segment(image, segment, left, MARGIN + row * HEIGHT)
            left += segment.cell_length * WIDTH
    return image


def _draw_segment(image: Image.Image, segment: Segment, left: int, top: int) -> None:
    style, right = segment.style or Style(), left + segment.cell_length * WIDTH
    foreground, background = _colours(style)
    image.paste(background, (left, top, right, top + HEIGHT))
    for column, character in enumerate(segment.text):
        image.paste(foreground, (left + column * WIDTH, top), _glyph(character, bool(style.bold)))
    for has_line, y in ((style.strike, HEIGHT // 2), (style.underline, HEIGHT - 2)):
        if has_line:
            image.paste(foreground, (left, top + y, right, top + y + 1))


def _colours(style: Style) -> tuple[tuple[int, ...], tuple[int, ...]]:
    foreground = tuple(style.color.get_truecolor()) if style.color else (220, 220, 220)
    background = tuple(style.bgcolor.get_truecolor(foreground=False)) if style.bgcolor else (0, 0, 0)
    return (background, foreground) if style.reverse else (foreground, background)


@cache
def _glyph(character: str, bold: bool) -> Image.Image:
    """Render a character. Lines and blocks are stretched to the cell, so that they join without a seam."""
    if "─" <= character <= "▟":
        large = Image.new("L", BOX_CELL)
        font = ImageFont.truetype("DejaVuSansMono.ttf", BOX_FONT_SIZE)
        ImageDraw.Draw(large).text((0, BOX_BASELINE), character, font=font, fill=255, anchor="ls")
        return large.resize((WIDTH, HEIGHT), Image.Resampling.LANCZOS)
    mask = Image.new("L", (WIDTH, HEIGHT))
    font = ImageFont.truetype("DejaVuSansMono-Bold.ttf" if bold else "DejaVuSansMono.ttf", FONT_SIZE)
    ImageDraw.Draw(mask).text((0, BASELINE), character, font=font, fill=255, anchor="ls")
    return mask
