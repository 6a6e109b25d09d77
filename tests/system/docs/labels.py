"""Labels the parts of a screenshot of the console, at the places where its layout has put them."""

from collections.abc import Mapping

from PIL import Image, ImageDraw, ImageFont
from textual.widget import Widget

from tests.system.docs.screen_image import FONT_SIZE, HEIGHT, MARGIN

COLOUR = (255, 214, 102)
BACKGROUND = (0, 0, 0)
BRACKET_WIDTH = 8
GAP = 3  # pixels between a bracket and the edge of its rows


def labelled(screen: Image.Image, labels: Mapping[Widget, str]) -> Image.Image:
    """Return the screenshot with a bracket and a label to the right of each widget. The widgets must be stacked."""
    font = ImageFont.truetype("DejaVuSansMono-Bold.ttf", FONT_SIZE)
    left = screen.width + GAP
    right = left + BRACKET_WIDTH
    text_width = max(round(font.getlength(text)) for text in labels.values())
    image = Image.new("RGB", (right + text_width + 2 * MARGIN, screen.height), BACKGROUND)
    image.paste(screen)
    draw = ImageDraw.Draw(image)
    for widget, text in labels.items():
        assert widget.region.height, f"the screen does not show: {text}"
        top = MARGIN + widget.region.y * HEIGHT + GAP
        bottom = MARGIN + widget.region.bottom * HEIGHT - GAP
        draw.line([(left, top), (right, top), (right, bottom), (left, bottom)], COLOUR, width=2)
        draw.text((right + MARGIN, (top + bottom) // 2), text, COLOUR, font, anchor="lm")
    return image
