"""Draws the arrow above the cards, from the nodes that tasks have left to the nodes where they arrived."""

from collections.abc import Sequence
from functools import lru_cache
from itertools import pairwise
from typing import NamedTuple

from swarmtui.console.drawing.ink import Line, Span, merge_spans


class Arrow(NamedTuple):
    """A horizontal line that branches down at each of at least two `columns`. The cards draw its heads.

    `labels` are alternatives in ASCII, the longest first.
    """

    columns: tuple[int, ...]
    labels: tuple[str, ...]
    ink: str


@lru_cache(1)
def arrow_row(arrow: Arrow, width: int) -> Line:
    columns = sorted(arrow.columns)
    left = columns[0]
    right = columns[-1]
    cells: list[Span] = [(" ", "")] * width
    cells[left:right] = [("━", arrow.ink)] * (right - left)
    for column in columns:
        cells[column] = "┳", arrow.ink
    cells[left] = "┏", arrow.ink
    cells[right] = "┓", arrow.ink
    start, label = _place_label(arrow.labels, columns)
    cells[start : start + len(label)] = [(letter, f"{arrow.ink}-fill") for letter in label]
    return merge_spans(cells)


def _place_label(labels: Sequence[str], columns: Sequence[int]) -> tuple[int, str]:
    """Return the longest label that fits between two of the columns, and where it starts."""
    left, right = max(pairwise(columns), key=lambda pair: pair[1] - pair[0])
    label = next((f" {text} " for text in labels if len(f" {text} ") < right - left), "")
    return (left + right + 1 - len(label)) // 2, label
