"""Sorts a table by the column that was clicked, or chosen with `<` and `>`."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TypeVar

from swarmtui.console.drawing.ink import Span
from swarmtui.util.natural_order import natural_sort_key

Row = TypeVar("Row")
SortValues = Mapping[str, str | float]
"""A row's sort value for each column title."""


class Sorting:
    """The sort order of a table.

    The first click on a column sorts text alphabetically and numbers descending. The second reverses that, and the
    third restores the default order.
    """

    def __init__(self) -> None:
        self._title = ""
        self._is_reversed = False

    @property
    def order(self) -> tuple[str, bool]:
        return self._title, self._is_reversed

    def choose_column(self, title: str) -> None:
        if title != self._title:
            self._title, self._is_reversed = title, False
        elif self._is_reversed:
            self._title = ""
        else:
            self._is_reversed = True

    def cycle_order(self, titles: Sequence[str], step: int) -> None:
        orders = [("", False), *((title, is_reversed) for title in titles for is_reversed in (False, True))]
        at = orders.index(self.order) if self.order in orders else 0
        self._title, self._is_reversed = orders[(at + step) % len(orders)]

    def sort(self, rows: list[Row], values_of: Callable[[Row], SortValues]) -> None:
        def key(row: Row) -> tuple[object, ...]:
            value = values_of(row)[self._title]
            return (natural_sort_key(value),) if isinstance(value, str) else (-value,)

        if self._title:
            rows.sort(key=key, reverse=self._is_reversed)

    def label_spans(self) -> list[Span]:
        return [(f" by {self._title}{', reversed' if self._is_reversed else ''} ", "strong")] if self._title else []
