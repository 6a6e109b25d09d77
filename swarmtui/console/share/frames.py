"""Encodes a screen as rows of styled text, and a change of screen as a server-sent event."""

import json
from collections.abc import Iterable
from functools import lru_cache
from itertools import groupby

import attrs
from rich.cells import cell_len
from rich.color import Color
from rich.segment import Segment
from rich.style import Style

# These are used in place of the terminal's default colours.
FOREGROUND = "#e0e0e0"
BACKGROUND = "#121212"
ATTRIBUTES = ("bold", "dim", "italic", "underline", "strike")  # each is a CSS class in page.html


@attrs.frozen
class ScreenFrame:
    """A screen, or a notice in its place. Each row is a JSON list of [text, cells, colour, background, attributes]."""

    columns: int = 0
    rows: tuple[str, ...] = ()
    notice: str = ""


WAITING = ScreenFrame(notice="Waiting for the presenter.")
HIDDEN = ScreenFrame(notice="The presenter has hidden the screen.")


def encode_screen(columns: int, lines: Iterable[Iterable[Segment]]) -> ScreenFrame:
    return ScreenFrame(columns, tuple(_encode_row(tuple(line)) for line in lines))


def change_event(old: ScreenFrame, new: ScreenFrame) -> bytes:
    """Return the server-sent event that turns `old` into `new`. It contains only the rows that differ."""
    rows = ",".join(f"[{y},{row}]" for y, row in enumerate(new.rows) if y >= len(old.rows) or row != old.rows[y])
    size = f'"columns":{new.columns},"height":{len(new.rows)}'
    return f'data: {{{size},"notice":{json.dumps(new.notice)},"rows":[{rows}]}}\n\n'.encode()


@lru_cache(maxsize=512)  # most rows are unchanged since the last frame
def _encode_row(line: tuple[Segment, ...]) -> str:
    runs = []
    for style, segments in groupby(line, lambda segment: _encode_style(segment.style or Style.null())):
        text = "".join(segment.text for segment in segments)
        runs.append((text, cell_len(text), *style))
    return json.dumps(runs, separators=(",", ":"))


@lru_cache(maxsize=1024)
def _encode_style(style: Style) -> tuple[str, str, str]:
    colour = _hex_colour(style.color, FOREGROUND)
    background = _hex_colour(style.bgcolor, BACKGROUND)
    if style.reverse:
        colour, background = background, colour
    return colour, background, " ".join(name for name in ATTRIBUTES if getattr(style, name))


def _hex_colour(colour: Color | None, default: str) -> str:
    return default if colour is None or colour.is_default else colour.get_truecolor().hex
