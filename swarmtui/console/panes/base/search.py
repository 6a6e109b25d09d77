"""Describes the search in a list pane, and chooses its next hit."""

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from typing import NamedTuple

from swarmtui.console.drawing.ink import Span, shorten

FORWARDS = 1
BACKWARDS = -1
WORDS_SHOWN_MAX = 20


class Hit(NamedTuple):
    """The row that a search has gone to. It is hit `number` of `total`, counting from 1."""

    row_key: object
    number: int
    total: int


class Search(NamedTuple):
    """The words that are searched for. `hit` is None if no row has them."""

    words: str
    hit: Hit | None = None

    def label(self, cursor_key: object) -> Span:
        """Return the text for the pane's frame. It numbers the hit only while the cursor is on it."""
        words = shorten(self.words, WORDS_SHOWN_MAX)
        if self.hit is None:
            return f" {words}: no match ", "warn"
        if self.hit.row_key == cursor_key:
            return f" {words}: {self.hit.number:,} of {self.hit.total:,} ", "warn"
        return f" {words} ", "warn"


def next_hit(hits: Sequence[int], start: int, direction: int) -> int:
    """Return the index of the first hit beyond `start`, wrapping around at either end. `hits` are sorted positions."""
    index = bisect_right(hits, start) if direction == FORWARDS else bisect_left(hits, start) - 1
    return index % len(hits)
