"""Converts the ANSI colours in task output into spans."""

from __future__ import annotations

from functools import lru_cache

from rich.text import Text

from swarmtui.console.drawing.ink import LITERAL_INK, PLAIN, Span
from swarmtui.console.model.output_book import OutputRow

LINES_CACHED = 256  # more than a screen shows


def coloured(row: OutputRow, start: int, end: int) -> list[Span]:
    """Return the coloured spans of `row.text[start:end]`."""
    spans = []
    for first, last, ink in _runs(row.coloured):
        first, last = max(first, start), min(last, end)
        if first < last:
            spans += [(row.text[start:first], PLAIN), (row.text[first:last], ink)]
            start = last
    return [*spans, (row.text[start:end], PLAIN)]


@lru_cache(maxsize=LINES_CACHED)
def _runs(line: str) -> tuple[tuple[int, int, str], ...]:
    try:
        return tuple((span.start, span.end, f"{LITERAL_INK}{span.style}") for span in Text.from_ansi(line).spans)
    except ValueError:  # an escape sequence has a number with too many digits
        return ()
