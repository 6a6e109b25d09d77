"""Builds the rows above the nodes: which tasks wait for a node and why, and which have moved."""

from collections import defaultdict
from collections.abc import Mapping, Sequence

from textual.geometry import Region

from swarmtui.console.drawing.ink import one_line, service_ink, to_ascii
from swarmtui.console.drawing.move_arrows import Arrow
from swarmtui.console.drawing.node_card import ARROW_HEAD_INSET, ARROW_TAIL_INSET
from swarmtui.console.drawing.task_boxes import SPACE, Piece, Rank, Row, TaskBox, boxes_on_line, row_width
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.model.services import TaskRow
from swarmtui.console.model.task_moves import MoveReason
from swarmtui.console.panes.nodes.node_tasks import Arrival, with_selection
from swarmtui.objects.causes import NO_NODE_FITS

SCHEDULING_S = 1.0  # every new task is without a node for a moment, which is not worth a row
NAMES_SHARE = 5  # the names of waiting tasks get at least a fifth of their row


def waiting_tasks(snapshot: ClusterSnapshot) -> list[TaskRow]:
    waiting = (task for task in snapshot.tasks if task.is_waiting)
    return [task for task in waiting if task.error or task.waits or snapshot.now - task.since > SCHEDULING_S]


class WaitingRows:
    """Builds the rows of the waiting tasks, and reuses them, because thousands may wait."""

    def __init__(self) -> None:
        self._inputs: object = None
        self._rows: list[Row] = []

    def rows(self, snapshot: ClusterSnapshot, selected_id: str, width: int, height: int) -> list[Row]:
        """Return at most `height` rows."""
        inputs = waiting_tasks(snapshot), selected_id, width, height
        if inputs != self._inputs:
            self._rows = _waiting_rows(*inputs)
        self._inputs = inputs
        return self._rows


def move_arrow(arrivals: Sequence[Arrival], cards: Mapping[str, Region]) -> tuple[Arrow | None, set[str]]:
    """Return the arrow for these moves, and the nodes that get its heads.

    The moves of an update get no arrow, because it moves most tasks.
    """
    moved = [arrival for arrival in arrivals if arrival.move.reason is not MoveReason.UPDATED]
    drawn = [arrival for arrival in moved if arrival.move.source in cards and arrival.move.target in cards]
    if not drawn:
        return None, set()
    targets = {move.target for move, _ in drawn}
    columns = {cards[move.source].right - ARROW_TAIL_INSET for move, _ in drawn}
    columns |= {cards[target].right - ARROW_HEAD_INSET for target in targets}
    names = ", ".join(task.name for _, task in drawn)
    if len(drawn) < len(moved):  # the other nodes have no cards
        share = f"{len(drawn)} of {len(moved)}"
        labels = [f"{names} ({share} moves)", f"{share} moves", share]
    else:
        count = f"{len(drawn)} tasks" if len(drawn) > 1 else "1 task"
        labels = [names, count]
    ascii_labels = tuple(to_ascii(one_line(label)) for label in labels)
    return Arrow(tuple(sorted(columns)), ascii_labels, service_ink(drawn[0].task.ink)), targets


def _waiting_rows(tasks: Sequence[TaskRow], selected_id: str, width: int, height: int) -> list[Row]:
    """Return a row for each reason. The last one counts the tasks whose reasons have no room."""
    by_reason: dict[str, list[TaskRow]] = defaultdict(list)
    for task in tasks:
        by_reason[_why_waiting(task)].append(task)
    groups = list(by_reason.values())
    selected = next(
        (position for position, group in enumerate(groups) if any(task.id == selected_id for task in group)), 0
    )
    shown = groups[max(0, selected - height + 1) :][:height]
    hidden = len(tasks) - sum(map(len, shown))
    return [_waiting_row(group, selected_id, width, hidden if group is shown[-1] else 0) for group in shown]


def _waiting_row(tasks: Sequence[TaskRow], selected_id: str, width: int, hidden: int) -> Row:
    title = f" waiting, {len(tasks)} of {len(tasks) + hidden} " if hidden else " waiting "
    start = SPACE, Piece(title, "warn-fill"), SPACE
    why = _why_waiting(tasks[0])
    if row_width(start) + len(f"{tasks[0].name} {why}") > width:
        why = one_line(tasks[0].why_no_node) or why
    reason = Piece(f" {why}", "warn")
    boxes = tuple(with_selection(_waiting_box(task), selected_id) for task in tasks)
    return *start, *boxes_on_line(boxes, max(width // NAMES_SHARE, width - row_width([*start, reason]))), reason


def _why_waiting(task: TaskRow) -> str:
    """Return the scheduler's reason, with the task's constraints spelled out."""
    reason = f"{NO_NODE_FITS}: {task.why_no_node}" if task.why_no_node else task.brief_reason
    return one_line(reason) or "no node has been chosen yet"


def _waiting_box(task: TaskRow) -> TaskBox:
    ink = f"{service_ink(task.ink)}-tint"
    return TaskBox(task.id, one_line(task.name), one_line(task.service), "", ink, Rank.CHANGED)
