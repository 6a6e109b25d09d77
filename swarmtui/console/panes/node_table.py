"""Draws nodes as a table, where cards do not fit."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from textual.geometry import Region

from swarmtui.console.drawing.ink import Line, Pen, Span, line_width, merge_spans, one_line, term_ink
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, NodeRow
from swarmtui.console.model.node_condition import LOOKS, NodeCondition
from swarmtui.console.model.role_history import RoleCell, role_cells
from swarmtui.console.panes.node_cards import role_change
from swarmtui.objects.states import Availability, NodeState

ROOMY_WIDTH = 116
ADDRESS_FROM_WIDTH = 150
ROLE_HISTORY_CELLS = 20
STATE_INKS = {NodeState.READY: "", NodeState.DOWN: "down"}
ROLE_GLYPHS = {NodeCondition.LEADER: "━", NodeCondition.DOUBTED: "╍"}


def node_table(
    nodes: Sequence[NodeRow],
    snapshot: ClusterSnapshot,
    width: int,
    selected: str,
    draw_tasks: Callable[[NodeRow, Region], Line],
) -> list[Line]:
    """Draw the header and a row for each node. `draw_tasks` fills a region of the table with a node's tasks."""
    names = min(width // 4, max([len("node"), *(len(node.name) for node in snapshot.nodes)]))
    columns = {"role": 11, **({"term": 5} if snapshot.can.shows_raft else {}), "status": 7, "availability": 12}
    if width >= ADDRESS_FROM_WIDTH and not snapshot.can.is_local:
        columns |= {"address": 15, "engine": 14}
    role_history = ROLE_HISTORY_CELLS if width >= ROOMY_WIDTH else 0
    header = Pen(width).skip(3).write_padded("node", names + 1, "quiet")
    for title, room in columns.items():
        header.write_padded(title, room + 1, "quiet")
    tasks = header.room - role_history - 1
    lines = [header.write_padded("tasks", tasks + 1, "quiet").write("last 60 s", "quiet").line()]
    for node in nodes:
        look, values = LOOKS[node.condition], _column_values(node, snapshot)
        pen = Pen(width).write("▸" if node.name == selected else " ", "key").write(look.glyph, look.ink).skip()
        pen.write_padded(one_line(node.name), names, "strong" if node.condition.is_responding else look.ink).skip()
        for title, room in columns.items():
            text, ink = values.get(title, ("", ""))
            pen.write_padded(one_line(text), room, ink).skip()
        words = draw_tasks(node, Region(pen.column, len(lines), max(0, tasks), 1))
        pen.write_spans(words).skip(tasks + 1 - line_width(words))
        lines.append(
            pen.write_spans(
                merge_spans(map(_role_span, role_cells(node.role_history, snapshot.now, role_history)))
            ).line()
        )
    return lines


def _column_values(node: NodeRow, snapshot: ClusterSnapshot) -> dict[str, Span]:
    look, record = LOOKS[node.condition], node.record
    values = {
        "role": (look.word, look.ink),
        "term": (str(node.term or ""), term_ink(node.term)),
        "availability": (node.availability.value, "quiet" if node.availability is Availability.ACTIVE else "paused"),
        "address": (node.address, "quiet"),
    }
    if record is not None:
        is_unrecorded = node.condition.is_dead and not snapshot.leadership.name  # only a leader marks a node down
        state = NodeState.DOWN if is_unrecorded else record.status.state
        values["status"] = state.value, STATE_INKS.get(state, "unsure")
        values["engine"] = record.description.engine_version, "quiet"
        if change := role_change(node):
            values["role"] = change, "warn"
        elif not node.is_manager and node.condition in (NodeCondition.DOWN, NodeCondition.UNKNOWN):
            values["role"] = "worker", "follower"  # the status column already says that the worker is down
    if len(snapshot.sides) > 2:
        side = next(number for number, side in enumerate(snapshot.sides, 1) if node.name in side)
        values["status"] = f"side {side}", "bad" if node.cut_off else ""
    elif node.cut_off:
        values["status"] = "cut off", "bad"
    return values


def _role_span(cell: RoleCell) -> Span:
    """Draw one cell of a node's role history. A symbol marks an outage's start; a dead node's later cells are blank."""
    condition = cell.condition
    if condition is None or condition is NodeCondition.ASKING:
        return " ", ""
    look = LOOKS[condition]
    if condition in (NodeCondition.CANDIDATE, NodeCondition.PRE_CANDIDATE) or (
        cell.begins and not condition.is_responding
    ):
        return look.glyph, look.ink
    if not condition.is_responding:
        return (" " if condition.is_dead else "┄"), "frame"
    return (ROLE_GLYPHS[condition], look.ink) if condition in ROLE_GLYPHS else ("─", "frame")
