"""Sorts a table by the column that was clicked, or chosen with `<` and `>`."""

from collections.abc import Callable, Mapping, Sequence

from swarmtui.console.drawing.ink import Span
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.util.natural_order import natural_sort_key

type SortValue[Row] = Callable[[Row, ClusterSnapshot], str | float]
"""Returns the value by which a column sorts a row."""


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
            self._title = title
            self._is_reversed = False
        elif self._is_reversed:
            self._title = ""
        else:
            self._is_reversed = True

    def cycle_order(self, titles: Sequence[str], step: int) -> None:
        """Go to the next or previous order: the default one, and then each column in both directions."""
        orders = [("", False)]
        for title in titles:
            orders += [(title, False), (title, True)]
        position = orders.index(self.order) if self.order in orders else 0
        self._title, self._is_reversed = orders[(position + step) % len(orders)]

    def sort[Row](self, rows: list[Row], sort_values: Mapping[str, SortValue[Row]], snapshot: ClusterSnapshot) -> None:
        """Sort the rows in place by the chosen column, if any. `sort_values` is keyed by column title."""

        def key(row: Row) -> tuple[object, ...]:
            value = sort_values[self._title](row, snapshot)
            return (natural_sort_key(value),) if isinstance(value, str) else (-value,)

        if self._title:
            rows.sort(key=key, reverse=self._is_reversed)

    def label_spans(self) -> list[Span]:
        if not self._title:
            return []
        label = f" by {self._title}, reversed " if self._is_reversed else f" by {self._title} "
        return [(label, "strong")]
