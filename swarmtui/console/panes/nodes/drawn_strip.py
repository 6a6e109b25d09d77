"""Describes what the node strip has drawn and where, so that keys and clicks act on what the user sees."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from textual.geometry import Region

from swarmtui.console.drawing.ink import Line
from swarmtui.console.drawing.task_boxes import Row, task_at

INLINE_TASKS_WIDTH_MIN = 3  # a node that has less room on its line shows no tasks


class TaskArea(NamedTuple):
    """The rows with the tasks of one node. The first begins at (`x`, `y`) in the strip."""

    x: int
    y: int
    rows: Sequence[Row]
    more: int = 0  # the tasks that only the bottom edge of the card counts


class DrawnStrip(NamedTuple):
    """One frame of the strip.

    `names` are all nodes, in display order, and `regions` has those that are visible. `task_areas` has the nodes that
    had room for tasks, even if they have none, and NO_NODE if there was room for the waiting tasks.
    """

    lines: list[Line]
    names: Sequence[str]
    regions: Mapping[str, Region]
    task_areas: Mapping[str, TaskArea]
    is_table: bool = False
    has_timers: bool = False

    def task_ids(self) -> set[str]:
        rows = (row for area in self.task_areas.values() for row in area.rows)
        return {piece.task_id for row in rows for piece in row if piece.task_id}

    def node_at(self, x: int, y: int) -> str:
        """Return the name of the node that is drawn at this cell, or ""."""
        return next((name for name, region in self.regions.items() if region.contains(x, y)), "")

    def task_at(self, x: int, y: int) -> str:
        """Return the ID of the task that is drawn at this cell, or ""."""
        for area in self.task_areas.values():
            for row_y, row in enumerate(area.rows, area.y):
                if row_y == y and (task_id := task_at(row, x - area.x)):
                    return task_id
        return ""


NOT_DRAWN = DrawnStrip(lines=[], names=(), regions={}, task_areas={})
