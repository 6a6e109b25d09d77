"""Decides how each node's tasks look: their state, their version during an update, and where they moved."""

from collections.abc import Mapping
from typing import NamedTuple

from swarmtui.console.drawing.ink import one_line, service_ink
from swarmtui.console.drawing.task_boxes import Rank, TaskBox
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, NodeRow
from swarmtui.console.model.node_condition import Look, NodeCondition
from swarmtui.console.model.services import Override, TaskRow
from swarmtui.console.model.task_moves import MOVE_SHOWN_S, MoveReason, TaskMove
from swarmtui.health.update_progress import Generation
from swarmtui.objects.states import TaskState
from swarmtui.util.natural_order import natural_sort_key

RUNNING = Look("●", "running", "good")
STARTING = Look("◐", "starting", "")
UNHEALTHY = Look("!", "unhealthy", "bad")
STOPPING = Look("▽", "stopping", "quiet")
LOST = Look("✗", "lost", "down")
FAILED = Look("✗", "failed", "bad")
CRASHING = Look("↻", "restarting", "bad")
ENDED = Look("○", "ended", "quiet")
STILL_RUNS = Look("●", "still runs", "warn")
OVERRIDE_LOOKS = {
    Override.LOST: LOST,
    Override.STOPPED: Look("■", "stopped", "quiet"),
    Override.PAUSED: Look("‖", "paused", "paused"),
    Override.UNKNOWN: Look("?", "unknown", "unsure"),
}
OLD_GLYPH = "◎"
LEFT_GLYPH = "↑"
VERSION_RANKS = {Generation.NEW: Rank.NEW_VERSION, Generation.OLD: Rank.OLD_VERSION}


class Arrival(NamedTuple):
    """A recent move, and its new task."""

    move: TaskMove
    task: TaskRow


def recent_arrivals(snapshot: ClusterSnapshot) -> list[Arrival]:
    """Return the recent moves whose new task still has its slot, oldest first, except the retries of failing slots."""
    if not snapshot.moves:
        return []
    current = {task.id: task for task in snapshot.tasks if not task.past and not task.is_failing(snapshot.now)}
    return [Arrival(move, current[move.new_id]) for move in snapshot.moves if move.new_id in current]


def why_moved(move: TaskMove, snapshot: ClusterSnapshot) -> str:
    """Return the reason for a move. The leader counts a node that is cut off as down, but its card shows it alive."""
    source = snapshot.node(move.source)
    if move.reason is MoveReason.NODE_DOWN and source is not None and source.cut_off and not source.condition.is_dead:
        return f"{move.source} is cut off"
    return move.why


def task_look(task: TaskRow) -> Look:
    if task.override is not Override.NONE:
        return OVERRIDE_LOOKS[task.override]
    if task.state in (TaskState.FAILED, TaskState.REJECTED):
        return FAILED
    if task.past:
        return STOPPING if task.is_stopping else ENDED
    if task.is_unhealthy:
        return UNHEALTHY
    return RUNNING if task.is_running else STARTING


def with_selection(box: TaskBox, selected_id: str) -> TaskBox:
    if not selected_id or box.id != selected_id:
        return box
    glyph = f"▸{box.glyph}" if box.state else "▸"
    return box._replace(glyph=glyph, ink="task-focus", rank=Rank.SELECTED)


class NodeTasks:
    """The boxes of one snapshot. A node's boxes are built on first use, as a large cluster shows only a few nodes."""

    def __init__(self, snapshot: ClusterSnapshot, selected_id: str = "") -> None:
        self.arrivals = recent_arrivals(snapshot)
        self._snapshot = snapshot
        self._selected_id = selected_id
        self._moves = {id: move for move, _ in self.arrivals for id in (move.old_id, move.new_id)}
        self._boxes: dict[str, tuple[TaskBox, ...]] = {}

    def boxes(self, node: NodeRow) -> tuple[TaskBox, ...]:
        """Return the node's tasks and those that have just left it, by name, with the global ones last."""
        if node.name not in self._boxes:
            placed = (task for task in node.tasks if not task.is_waiting)
            boxes = [_task_box(task, node, self._snapshot, self._moves) for task in placed]
            present_ids = {box.id for box in boxes}
            for move, task in self.arrivals:
                if move.source == node.name and move.old_id not in present_ids:
                    boxes.append(_departed_box(move, task))
            boxes.sort(key=lambda box: (box.is_global, natural_sort_key(box.name)))
            self._boxes[node.name] = tuple(with_selection(box, self._selected_id) for box in boxes)
        return self._boxes[node.name]


class NodeTasksCache:
    """Reuses the boxes for up to a second, because most frames change only timers and the log."""

    def __init__(self) -> None:
        self._tasks: NodeTasks | None = None
        self._inputs: object = None

    def get(self, snapshot: ClusterSnapshot, selected_id: str) -> NodeTasks:
        conditions = [node.condition for node in snapshot.nodes]
        changing = snapshot.tasks, snapshot.moves, snapshot.traffic_marks, snapshot.usage.keys()
        inputs = int(snapshot.now), selected_id, conditions, changing
        if self._tasks is None or inputs != self._inputs:
            self._tasks = NodeTasks(snapshot, selected_id)
            self._inputs = inputs
        return self._tasks


def _look_on_node(task: TaskRow, node: NodeRow, snapshot: ClusterSnapshot) -> Look:
    if task.is_unknown and node.condition is NodeCondition.PAUSED:
        return OVERRIDE_LOOKS[Override.PAUSED]
    if task.is_unknown and node.condition.is_responding and task.id in snapshot.usage:  # its process was measured
        return STILL_RUNS
    if (
        not task.is_lost
        and snapshot.capabilities.is_local
        and node.condition in (NodeCondition.SILENT, NodeCondition.ASKING)
    ):
        return OVERRIDE_LOOKS[Override.UNKNOWN]
    if task.is_running and node.condition in (NodeCondition.UNREACHABLE, NodeCondition.UNKNOWN):  # on a Docker swarm
        return OVERRIDE_LOOKS[Override.UNKNOWN]
    if task.override is Override.NONE and task.failure is not None and task.is_failing(snapshot.now):
        is_stuck = task.awaits_leader and not snapshot.leadership.name
        return FAILED if task.failure.is_final or is_stuck else CRASHING
    return task_look(task)


def _task_box(task: TaskRow, node: NodeRow, snapshot: ClusterSnapshot, moves: Mapping[str, TaskMove]) -> TaskBox:
    look = _look_on_node(task, node, snapshot)
    tags = _tags(task, look, snapshot)
    glyph = OLD_GLYPH if look is RUNNING and task.generation is Generation.OLD else look.glyph
    state = "" if look in (RUNNING, STILL_RUNS, CRASHING, FAILED) else look.word
    brief = tags[-1] if tags else ""
    if look is CRASHING and task.failure is not None and task.failure.count > 1:
        brief = f"×{task.failure.count}"
    if look is RUNNING and task.restarts and task.id not in moves and snapshot.now - task.since < MOVE_SHOWN_S:
        tags += ("restarted",)
    rank = Rank.GLOBAL if task.is_global else Rank.STEADY
    if task.generation:
        rank = VERSION_RANKS[task.generation]
    has_other_tags = len(tags) > (1 if task.generation else 0)  # besides `old` or `new`
    if state or has_other_tags:
        rank = Rank.CHANGED
    if look in (CRASHING, FAILED):
        rank = Rank.FAILING
    box = TaskBox(
        id=task.id,
        name=one_line(task.service if task.is_global else task.name),  # the rest of a global task's name is the node's
        service=one_line(task.service),
        glyph=glyph,
        ink=_box_ink(task, look, has_arrived=task.id in moves and moves[task.id].new_id == task.id),
        rank=rank,
        tags=tags,
        brief=brief,
        state=state,
        is_global=task.is_global,
    )
    return _with_move(box, moves[task.id]) if task.id in moves else box


def _tags(task: TaskRow, look: Look, snapshot: ClusterSnapshot) -> tuple[str, ...]:
    tags = []
    if task.generation:
        tags.append(task.generation.value)
    if look in (CRASHING, FAILED) and task.failure is not None:
        tags.append(task.failure.text)
    if look is STILL_RUNS:
        tags.append(look.word)
    mark = snapshot.traffic_marks.get(task.id)
    if task.is_running and mark is not None and not mark.is_between_nodes:
        tags.append(mark.word)
    return tuple(tags)


def _box_ink(task: TaskRow, look: Look, *, has_arrived: bool) -> str:
    """Return a solid colour for what is new, a tint for what runs, and no background for anything else."""
    ink = service_ink(task.ink)
    if look in (UNHEALTHY, CRASHING, FAILED):
        return "bad-fill"
    is_new = task.generation is Generation.NEW or (has_arrived and not task.generation)
    if look is RUNNING and is_new:
        return f"{ink}-fill"
    if task.is_global:
        return f"{ink}-faded" if look in (RUNNING, STARTING) else "quiet"
    if look is RUNNING:
        return f"{ink}-tint"
    return ink if look in (STARTING, STOPPING) else look.ink


def _departed_box(move: TaskMove, successor: TaskRow) -> TaskBox:
    ink = service_ink(successor.ink)
    if move.reason is MoveReason.UPDATED:
        ink = "quiet"  # so that only the tasks that exist are counted as old or new
    # The task is no longer here, so it has no ID, and the lowest rank unless `_with_move` raises it.
    box = TaskBox("", one_line(move.name), one_line(move.service), LEFT_GLYPH, ink, Rank.GLOBAL)
    return _with_move(box, move)


def _with_move(box: TaskBox, move: TaskMove) -> TaskBox:
    if box.id == move.new_id:
        tag = f"from {move.source}"
        brief = f"←{move.source}"
    else:
        tag = f"copy on {move.target}" if STILL_RUNS.word in box.tags else f"to {move.target}"
        brief = f"→{move.target}"
    box = box._replace(tags=(*box.tags, one_line(tag)))
    if move.reason is MoveReason.UPDATED:  # an update moves many tasks, and their version matters more
        return box._replace(brief=box.brief or one_line(brief))
    return box._replace(brief=one_line(brief), rank=Rank.MOVED if box.id else Rank.LEFT)
