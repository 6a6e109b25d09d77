"""Shows the CPU and memory of a task, or the total of a service's tasks.

A Docker swarm's tasks are measured only where a context leads to their node. A cell says if it lacks some or all.
"""

from collections.abc import Callable, Iterable
from functools import partial
from typing import NamedTuple

from swarmtui.console.drawing.ink import Span
from swarmtui.console.model.capabilities import DOCKER_SWARM, LOCAL_CLUSTER
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.model.services import TaskRow
from swarmtui.console.panes.services.columns import EMPTY_CELL, PaneColumn
from swarmtui.docker_swarm.usage_gap import UsageGap

USAGE_TITLES = ("cpu", "memory")
NOT_MEASURED = -1.0  # sorts below every measured value
NO_FIGURE: Span = ("–", "quiet")
AT_LEAST = "≥"
SWARM_RANK = 3  # after the tasks, and beside the ports


class _Total(NamedTuple):
    """The usage of some tasks. `lacks_some` includes those that wait for their turn, unlike `has_gap`."""

    cpu_percent: float
    memory_bytes: float
    lacks_some: bool
    has_gap: bool


def usage_columns[Row](tasks_of: Callable[[Row, ClusterSnapshot], Iterable[TaskRow]]) -> list[PaneColumn[Row]]:
    """Return the columns `cpu` and `memory`, which add up the usage of the tasks of a row."""

    def total(row: Row, snapshot: ClusterSnapshot) -> _Total:
        return _add_up(tasks_of(row, snapshot), snapshot)

    cpu = partial(
        PaneColumn[Row],
        title="cpu",
        cell=lambda row, snapshot: _cpu_cell(total(row, snapshot)),
        sort_value=lambda row, snapshot: total(row, snapshot).cpu_percent,
    )
    memory = partial(
        PaneColumn[Row],
        title="memory",
        cell=lambda row, snapshot: _memory_cell(total(row, snapshot)),
        sort_value=lambda row, snapshot: total(row, snapshot).memory_bytes,
    )
    return [
        cpu(rank=1, width=4, clusters=(LOCAL_CLUSTER,)),
        memory(rank=1, width=7, clusters=(LOCAL_CLUSTER,)),
        cpu(rank=SWARM_RANK, width=len("≥100%"), clusters=(DOCKER_SWARM,)),
        memory(rank=SWARM_RANK, width=len("≥999 MB"), clusters=(DOCKER_SWARM,)),
    ]


def format_usage(tasks: Iterable[TaskRow], snapshot: ClusterSnapshot) -> dict[str, Span]:
    """Return the cells for the tasks' total `cpu` and `memory`, or {} if they would be empty."""
    total = _add_up(tasks, snapshot)
    if total.cpu_percent == NOT_MEASURED and not total.has_gap:
        return {}
    return {"cpu": _cpu_cell(total), "memory": _memory_cell(total)}


def find_usage_gaps(tasks: Iterable[TaskRow], snapshot: ClusterSnapshot) -> list[UsageGap]:
    """Return the reasons why some of these tasks have no figures."""
    if snapshot.swarm is None or not snapshot.swarm.usage_gaps:
        return []
    nodes = {task.node for task in tasks if task.is_alive}
    return [gap for gap in snapshot.swarm.usage_gaps if nodes.intersection(gap.nodes)]


def _add_up(tasks: Iterable[TaskRow], snapshot: ClusterSnapshot) -> _Total:
    usage = snapshot.usage
    unended = [task for task in tasks if not task.state.is_terminal]
    measured = [usage[task.id] for task in unended if task.id in usage and not task.is_lost]
    lacks_some = False
    has_gap = False
    if not snapshot.capabilities.is_local:
        unmeasured = [task for task in unended if task.is_alive and task.id not in usage]
        lacks_some = bool(unmeasured)
        has_gap = bool(find_usage_gaps(unmeasured, snapshot)) or any(task.is_lost for task in unended)
    if not measured:
        return _Total(NOT_MEASURED, NOT_MEASURED, lacks_some, has_gap)
    cpu_percent = sum(task.cpu_percent for task in measured)
    memory_bytes = sum(task.memory_bytes for task in measured)
    return _Total(cpu_percent, memory_bytes, lacks_some, has_gap)


def _cpu_cell(total: _Total) -> Span:
    rounded = round(total.cpu_percent)
    return _cell(total, f"{rounded}%", "" if rounded else "quiet")


def _memory_cell(total: _Total) -> Span:
    megabytes = total.memory_bytes / 2**20
    if megabytes < 999.5:  # anything larger would be rounded to four digits
        return _cell(total, f"{max(1, megabytes):.0f} MB", "")
    return _cell(total, f"{megabytes / 1024:.1f} GB", "")


def _cell(total: _Total, text: str, ink: str) -> Span:
    if total.cpu_percent == NOT_MEASURED:
        return NO_FIGURE if total.has_gap else EMPTY_CELL
    return AT_LEAST + text if total.lacks_some else text, ink
