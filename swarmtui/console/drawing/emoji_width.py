"""Keeps emoji from shifting the rest of their line.

Terminals disagree on the width of a character that is followed by a variation selector or a skin tone: `⚠` with U+FE0F
takes one cell in some, and two in others. They agree on the character alone. So the screen gets only that, and a space
for any further cell that the layout gave it. This happens last, so filters, searches and copies see the original text.
"""

import re

from rich.cells import cell_len
from rich.segment import Segment
from textual.color import Color
from textual.filter import LineFilter

_MODIFIERS = r"\ufe0e\ufe0f\u20e3\U0001f3fb-\U0001f3ff"  # the two selectors, the keycap and the skin tones
_MODIFIER = re.compile(f"[{_MODIFIERS}]")
_MODIFIED_CHARACTER = re.compile(f"([^{_MODIFIERS}]?)[{_MODIFIERS}]+")


class PlainEmoji(LineFilter):
    def apply(self, segments: list[Segment], background: Color) -> list[Segment]:
        return [
            segment._replace(text=without_modifiers(segment.text)) if _MODIFIER.search(segment.text) else segment
            for segment in segments
        ]


PLAIN_EMOJI = PlainEmoji()  # Textual caches filtered lines by their filter


def without_modifiers(text: str) -> str:
    """Remove the modifiers of emoji, and keep the text's width in cells."""
    return _MODIFIED_CHARACTER.sub(_padded_character, text)


def _padded_character(match: re.Match[str]) -> str:
    character = match[1]
    return character + " " * (cell_len(match[0]) - cell_len(character))
