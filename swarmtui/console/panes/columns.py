"""Formats the columns of the service and task tables, as many as fit."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

import attrs

from swarmtui.console.drawing.ink import Pen, Span
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.model.services import TaskRow

LOCAL_ONLY = ("cpu", "memory", "restarts", "pid", "port", "address", "path")  # a Docker manager does not report these
NOT_MEASURED = {"cpu": -1.0, "memory": -1.0}  # sorts below every measured value


@attrs.frozen
class PaneColumn:
    """A table column. Columns with a lower `rank` get space first."""

    title: str
    width: int
    rank: int
    is_number: bool = True


def fitting_columns(columns: Sequence[PaneColumn], room: int, snapshot: ClusterSnapshot) -> list[PaneColumn]:
    columns = [column for column in columns if snapshot.can.is_local or column.title not in LOCAL_ONLY]
    kept = []
    for column in sorted(columns, key=lambda column: column.rank):
        room -= column.width + (1 if column.is_number else 2)
        if room >= 0:
            kept.append(column)
    return [column for column in columns if column in kept]


def write_columns(pen: Pen, columns: Iterable[PaneColumn], values: Mapping[str, Span] | None = None) -> Pen:
    """Write one row from `values`, which is keyed by column title. Without `values`, write the header."""
    for column in columns:
        text, ink = (column.title, "quiet") if values is None else values.get(column.title, ("", ""))
        write = pen.write_number if column.is_number else pen.skip().write_padded
        write(text, column.width, ink).skip()
    return pen.skip()


def sum_usage(tasks: Iterable[TaskRow], snapshot: ClusterSnapshot) -> dict[str, float]:
    """Return the tasks' total `cpu` in percent and `memory` in bytes, or {} if none was measured."""
    living = (task for task in tasks if not task.state.is_terminal and not task.is_lost)
    used = [snapshot.usage[task.id] for task in living if task.id in snapshot.usage]
    if not used:
        return {}
    return {"cpu": sum(one.cpu_percent for one in used), "memory": sum(one.memory_bytes for one in used)}


def format_usage(tasks: Iterable[TaskRow], snapshot: ClusterSnapshot) -> dict[str, Span]:
    if not (used := sum_usage(tasks, snapshot)):
        return {}
    percent, megabytes = round(used["cpu"]), used["memory"] / 2**20
    memory = f"{max(1, megabytes):.0f} MB" if megabytes < 999.5 else f"{megabytes / 1024:.1f} GB"
    return {"cpu": (f"{percent}%", "" if percent else "quiet"), "memory": (memory, "")}
