"""Words the rows beside the nodes: which tasks wait for a node and why, how far updates are, and what has moved."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Mapping, Sequence

from textual.geometry import Region

from swarmtui.console.drawing.ink import one_line, service_ink, to_ascii
from swarmtui.console.drawing.move_arrows import Arrow
from swarmtui.console.drawing.node_card import ARROW_HEAD_INSET, ARROW_TAIL_INSET
from swarmtui.console.drawing.task_boxes import SPACE, Piece, Rank, Row, TaskBox, boxes_on_line, row_width
from swarmtui.console.model.picture import Picture
from swarmtui.console.model.services import ServiceRow, TaskRow
from swarmtui.console.model.task_moves import MoveReason
from swarmtui.console.model.update_progress import UpdateProgress, wanted_generation
from swarmtui.console.panes.node_tasks import (
    LOST,
    RUNNING,
    STARTING,
    STOPPING,
    UNHEALTHY,
    Arrival,
    why_moved,
    with_selection,
)

SCHEDULING_S = 1.0  # every new task is without a node for a moment, which is not worth a row
BAR_SHARE = 4  # a progress bar takes at most a quarter of its row
NAMES_SHARE = 5  # the names of waiting tasks get at least a fifth of their row
MORE_WIDTH = len(" +999 more")
CONSTRAINTS = re.compile("the placement constraints|scheduling constraints")  # in our wording, and in Docker's
SYMBOLS = "   ".join(f"{look.glyph} {look.word}" for look in (RUNNING, STARTING, UNHEALTHY, STOPPING, LOST))


def legend_row(width: int) -> Row:
    texts = (f"{SYMBOLS}   dimmed: global   ↓ selects a task", SYMBOLS, "")
    return (Piece(next(text for text in texts if len(text) <= width).center(width), "quiet"),)


def waiting_tasks(picture: Picture) -> list[TaskRow]:
    waiting = (task for task in picture.tasks if task.is_waiting)
    return [task for task in waiting if task.error or task.waits or picture.now - task.since > SCHEDULING_S]


class TaskNotes:
    """Builds the rows. Those of the waiting tasks are reused, because thousands may wait."""

    def __init__(self) -> None:
        self._inputs: object = None
        self._waiting: list[Row] = []

    def rows(
        self, picture: Picture, arrivals: Sequence[Arrival], selected_id: str, width: int, height: int
    ) -> list[Row]:
        """Return at most `height` rows, the most important first."""
        rows = [_update_row(service, service.update, width) for service in picture.services if service.update]
        if moved := _worth_telling(arrivals):
            rows.append(_moves_row(moved, picture, width))
        inputs = waiting_tasks(picture), selected_id, width, max(1, height - len(rows))
        if inputs != self._inputs:
            self._waiting = _waiting_rows(*inputs)
        self._inputs = inputs
        return [*self._waiting, *rows][:height]


def move_arrows(arrivals: Sequence[Arrival], cards: Mapping[str, Region], limit: int) -> dict[tuple[str, str], Arrow]:
    """Return at most `limit` arrows, by the names of the two nodes. Tasks that took the same way share one."""
    routes: dict[tuple[str, str], list[TaskRow]] = defaultdict(list)
    for move, task in _worth_telling(arrivals):
        if move.source != move.target and move.source in cards and move.target in cards:
            routes[move.source, move.target].append(task)
    arrows = {}
    for (source, target), tasks in list(routes.items())[:limit]:
        names = ", ".join(task.name for task in tasks)
        labels = [f"{names} from {source} to {target}", names]
        if len(tasks) > 1:
            labels.append(f"{len(tasks)} tasks")
        arrows[source, target] = Arrow(
            start=cards[source].right - ARROW_TAIL_INSET,
            end=cards[target].right - ARROW_HEAD_INSET,
            labels=tuple(to_ascii(one_line(label)) for label in labels),
            ink=service_ink(tasks[0].ink),
        )
    return arrows


def _worth_telling(arrivals: Sequence[Arrival]) -> list[Arrival]:
    """Sort the newest first, but a node's failure or drain before single restarts. An update has its own row."""
    of_nodes = (MoveReason.NODE_DOWN, MoveReason.DRAINED)
    told = (arrival for arrival in arrivals if arrival.move.reason is not MoveReason.UPDATED)
    return sorted(told, key=lambda arrival: (arrival.move.reason not in of_nodes, -arrival.move.at))


def _waiting_rows(tasks: Sequence[TaskRow], selected_id: str, width: int, height: int) -> list[Row]:
    """Return a row for each reason. The last one counts the tasks whose reasons have no room."""
    by_reason: dict[str, list[TaskRow]] = defaultdict(list)
    for task in tasks:
        by_reason[_why_waiting(task)].append(task)
    groups = list(by_reason.values())
    selected = next((at for at, group in enumerate(groups) if any(task.id == selected_id for task in group)), 0)
    shown = groups[max(0, selected - height + 1) :][:height]
    hidden = len(tasks) - sum(map(len, shown))
    return [_waiting_row(group, selected_id, width, hidden if group is shown[-1] else 0) for group in shown]


def _waiting_row(tasks: Sequence[TaskRow], selected_id: str, width: int, hidden: int) -> Row:
    title = f" waiting, {len(tasks)} of {len(tasks) + hidden} " if hidden else " waiting "
    start = SPACE, Piece(title, "warn-fill"), SPACE
    why = _why_waiting(tasks[0])
    if row_width(start) + len(f"{tasks[0].name} {why}") > width:
        why = why.removeprefix("no node fits: ")
    reason = Piece(f" {why}", "warn")
    boxes = tuple(with_selection(_waiting_box(task), selected_id) for task in tasks)
    return *start, *boxes_on_line(boxes, max(width // NAMES_SHARE, width - row_width([*start, reason]))), reason


def _why_waiting(task: TaskRow) -> str:
    """Return the scheduler's reason, with the task's constraints spelled out."""
    reason = CONSTRAINTS.sub(lambda words: task.constraints or words[0], task.brief_reason)
    return one_line(reason) or "no node has been chosen yet"


def _waiting_box(task: TaskRow) -> TaskBox:
    ink = f"{service_ink(task.ink)}-tint"
    return TaskBox(task.id, one_line(task.name), one_line(task.service), "", STARTING.glyph, ink, Rank.CHANGED)


def _update_row(service: ServiceRow, update: UpdateProgress, width: int) -> Row:
    ink = service_ink(service.ink)
    title_ink = f"{ink}-fill"
    if update.state.is_paused:
        title_ink = "bad-fill"
    elif update.state.is_rollback:
        title_ink = "warn-fill"
    total = max(1, update.total)
    cells = min(total, width // BAR_SHARE)
    full = cells * update.done // total
    cell = "▇▇ " if 2 * total <= width // BAR_SHARE and not update.cause else "▇"
    version = wanted_generation(update.state)
    detail = one_line(update.cause) or f"{update.done} of {update.total} tasks run the {version} version"
    return (
        SPACE,
        Piece(f" {one_line(service.name)} {update.summary} ", title_ink),
        Piece(f" {cell * full}", ink),
        Piece(cell.replace("▇", "▁") * (cells - full), "quiet"),
        Piece(f" {detail}", "warn" if update.cause else ""),
    )


def _moves_row(arrivals: Sequence[Arrival], picture: Picture, width: int) -> Row:
    """List as many moves as fit, with the reason that several of them share said once."""
    title = " moved " if all(move.settled_at is not None for move, _ in arrivals) else " moving "
    start = SPACE, Piece(title, "quiet-fill"), SPACE
    row = *start, *_describe_moves(arrivals[:width], picture, " from {} to {}", ", because {}")
    count = min(len(arrivals), width // MORE_WIDTH)
    while count and row_width(row) > width:
        row = *start, *_describe_moves(arrivals[:count], picture, " {} → {}", ": {}")
        if count < len(arrivals):
            row = *row, Piece(f" +{len(arrivals) - count} more", "quiet")
        count -= 1
    return row


def _describe_moves(arrivals: Sequence[Arrival], picture: Picture, route: str, reason: str) -> list[Piece]:
    by_reason: dict[str, list[Piece]] = defaultdict(list)
    for move, task in arrivals:
        name = Piece(one_line(move.name), f"{service_ink(task.ink)}-tint", task.id)
        by_reason[why_moved(move, picture)] += [
            Piece(", "),
            name,
            Piece(one_line(route.format(move.source, move.target)), "strong"),
        ]
    pieces = []
    for why, moves in by_reason.items():
        pieces += [Piece(" · ", "quiet"), *moves[1:], Piece(one_line(reason.format(why)))]
    return pieces[1:]
