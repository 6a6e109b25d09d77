"""Draws an arrow above the cards for each move, from the card that a task left to the one where it arrived."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from itertools import pairwise
from typing import NamedTuple

from swarmtui.console.drawing.ink import Line, Span, merge_spans


class Arrow(NamedTuple):
    """An arrow between two columns. `labels` are alternatives in ASCII, the longest first. The card draws its head."""

    start: int
    end: int
    labels: tuple[str, ...]
    ink: str


@lru_cache(1)
def arrow_rows(arrows: tuple[Arrow, ...], width: int) -> tuple[Line, ...]:
    """Return a row for each arrow. The longest is at the top, so that few lines cross."""
    rows = []
    descending: dict[int, str] = {}  # the ink of each column in which a higher arrow comes down
    for arrow in sorted(arrows, key=lambda arrow: -abs(arrow.end - arrow.start)):
        left, right = sorted((arrow.start, arrow.end))
        cells: list[Span] = [(" ", "")] * width
        cells[left:right] = [("━", arrow.ink)] * (right - left)
        for column, ink in descending.items():
            cells[column] = "┃", ink
        cells[left] = "┣" if left in descending else "┏", arrow.ink
        cells[right] = "┫" if right in descending else "┓", arrow.ink
        descending |= {left: arrow.ink, right: arrow.ink}
        start, label = _place_label(arrow.labels, sorted(column for column in descending if left <= column <= right))
        cells[start : start + len(label)] = [(letter, f"{arrow.ink}-fill") for letter in label]
        rows.append(merge_spans(cells))
    return tuple(rows)


def _place_label(labels: Sequence[str], columns: Sequence[int]) -> tuple[int, str]:
    """Return the longest label that fits between two of the columns, and where it starts."""
    left, right = max(pairwise(columns), key=lambda pair: pair[1] - pair[0])
    label = next((f" {text} " for text in labels if len(text) + 2 < right - left), "")
    return (left + right + 1 - len(label)) // 2, label
