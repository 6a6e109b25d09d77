"""Declares, fits and draws the columns of the service and task tables.

A `PaneColumn` says everything about one column: its title, its cells, its sort order, its width and when it is shown.

To add a column, add an entry to `COLUMNS` in `console/panes/services/service_list.py` or
`console/panes/services/task_list.py`. Pass a user's text through `one_line`. If the row lacks the value, add a field to
`ServiceRow` or `TaskRow` in `console/model/services.py`. `tests/console/panes/services/test_columns.py` draws and sorts
every column.
"""

from collections.abc import Callable, Sequence

import attrs

from swarmtui.console.drawing.ink import Pen, Span
from swarmtui.console.model.capabilities import DOCKER_SWARM, LOCAL_CLUSTER, Capabilities
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot

EMPTY_CELL: Span = ("", "")


@attrs.frozen(kw_only=True)
class PaneColumn[Row]:
    """One column of a table whose rows are of the type `Row`."""

    title: str = attrs.field(validator=attrs.validators.matches_re("[a-z]+"))  # a click on this word sorts the table
    cell: Callable[[Row, ClusterSnapshot], Span]  # returns the text and its ink
    sort_value: Callable[[Row, ClusterSnapshot], str | float]
    rank: int  # columns with a lower rank get space first
    width: int | None  # None for the whole of its `share`
    grows_with: Callable[[Row], str] | None = None  # if set, the column widens to the longest of these texts
    share: int | None = None  # if set to n, the column takes at most 1/n of the pane
    is_number: bool = True  # a number is aligned to the right
    clusters: tuple[Capabilities, ...] = (LOCAL_CLUSTER, DOCKER_SWARM)  # the kinds of cluster that report the value
    from_width: int = 0  # the column is shown only in a pane that is at least this wide
    below_width: int | None = None  # if set, it is shown only in a pane that is narrower than this
    keeps_space: bool = False  # whether it stays in a row whose other columns make room for a long reason

    @property
    def gap(self) -> int:
        return 1 if self.is_number else 2

    def is_shown(self, pane_width: int, capabilities: Capabilities) -> bool:
        if self.below_width is not None and pane_width >= self.below_width:
            return False
        return pane_width >= self.from_width and capabilities in self.clusters


class ColumnLayout[Row]:
    """Draws as many of a table's columns as fit. Call `measure` when the rows change, and `fit` before drawing."""

    def __init__(self, columns: Sequence[PaneColumn[Row]]) -> None:
        self._columns = columns
        self._longest: dict[str, int] = {}  # the length of the longest text, by the title of a column that grows
        self._fitted: list[tuple[PaneColumn[Row], int]] = []  # the columns to draw, each with its width

    def measure(self, rows: Sequence[Row]) -> None:
        for column in self._columns:
            if column.grows_with is not None:
                self._longest[column.title] = max(map(len, map(column.grows_with, rows)), default=0)

    def fit(self, pane_width: int, room: int, capabilities: Capabilities) -> None:
        """Choose the columns that fit in `room` cells, in the order of their ranks."""
        shown = [column for column in self._columns if column.is_shown(pane_width, capabilities)]
        widths = {}
        for column in sorted(shown, key=lambda column: column.rank):
            width = self._width_of(column, pane_width)
            room -= width + column.gap
            if room < 0:
                break
            widths[column.title] = width
        self._fitted = [(column, widths[column.title]) for column in shown if column.title in widths]

    @property
    def width(self) -> int:
        """The width of the columns that fit, with the space after them."""
        return sum(width + column.gap for column, width in self._fitted) + 1

    def _width_of(self, column: PaneColumn[Row], pane_width: int) -> int:
        width = pane_width if column.width is None else column.width
        width = max(width, self._longest.get(column.title, 0))
        return width if column.share is None else min(width, pane_width // column.share)

    def write_titles(self, pen: Pen) -> Pen:
        for column, width in self._fitted:
            _write_cell(pen, column.title, "quiet", width, column.is_number)
        return pen.skip()

    def write_cells(self, pen: Pen, row: Row, snapshot: ClusterSnapshot, *, makes_room: bool = False) -> Pen:
        """Write the cells of one row. With `makes_room`, write only those of the columns that keep their space."""
        for column, width in self._fitted:
            if column.keeps_space or not makes_room:
                text, ink = column.cell(row, snapshot)
                _write_cell(pen, text, ink, width, column.is_number)
        return pen.skip()


def _write_cell(pen: Pen, text: str, ink: str, width: int, is_number: bool) -> None:
    if is_number:
        pen.write_number(text, width, ink).skip()
    else:
        pen.skip().write_padded(text, width, ink).skip()
