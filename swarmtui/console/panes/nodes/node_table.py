"""Draws nodes as a table, where cards do not fit."""

from collections.abc import Callable, Sequence

import attrs
from textual.geometry import Region

from swarmtui.console.drawing.ink import Line, Pen, Span, line_width, merge_spans, one_line, term_ink
from swarmtui.console.drawing.value_chip import chip_rows
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, NodeRow
from swarmtui.console.model.node_condition import LOOKS, NodeCondition
from swarmtui.console.model.role_history import RoleCell, role_cells
from swarmtui.console.panes.nodes.node_cards import role_change
from swarmtui.console.panes.nodes.node_chips import INLINE_CHIP_WIDTH_MAX, node_chips
from swarmtui.objects.states import Availability, NodeState

ROOMY_WIDTH = 116
ADDRESS_FROM_WIDTH = 150
NAME_SHARE = 4  # the names take at most a quarter of the table
ROLE_HISTORY_CELLS = 20
STATE_INKS = {NodeState.READY: "", NodeState.DOWN: "down"}
ROLE_GLYPHS = {NodeCondition.LEADER: "━", NodeCondition.DOUBTED: "╍"}


@attrs.frozen
class NodeColumn:
    """One column of the node table. `is_shown` is called with the snapshot and the table's width."""

    title: str
    width: int
    cell: Callable[[NodeRow, ClusterSnapshot], Span]
    is_shown: Callable[[ClusterSnapshot, int], bool] = lambda snapshot, width: True


def _role_cell(node: NodeRow, snapshot: ClusterSnapshot) -> Span:
    if node.record is not None:
        if change := role_change(node):
            return change, "warn"
        if not node.is_manager and node.condition in (NodeCondition.DOWN, NodeCondition.UNKNOWN):
            return "worker", "follower"  # the status column already says that the worker is down
    look = LOOKS[node.condition]
    return look.word, look.ink


def _status_cell(node: NodeRow, snapshot: ClusterSnapshot) -> Span:
    if len(snapshot.sides) > 2:  # "cut off" would not say which nodes are together
        side = next(number for number, side in enumerate(snapshot.sides, 1) if node.name in side)
        return f"side {side}", "bad" if node.cut_off else ""
    if node.cut_off:
        return "cut off", "bad"
    if node.record is None:
        return "", ""
    is_unrecorded = node.condition.is_dead and not snapshot.leadership.name  # only a leader marks a node down
    state = NodeState.DOWN if is_unrecorded else node.record.status.state
    return state.value, STATE_INKS.get(state, "unsure")


def _availability_cell(node: NodeRow, snapshot: ClusterSnapshot) -> Span:
    return node.availability.value, "quiet" if node.availability is Availability.ACTIVE else "paused"


def _engine_cell(node: NodeRow, snapshot: ClusterSnapshot) -> Span:
    if node.record is None:
        return "", ""
    return node.record.description.engine_version, "quiet"


def _is_wide_swarm(snapshot: ClusterSnapshot, width: int) -> bool:
    return width >= ADDRESS_FROM_WIDTH and not snapshot.capabilities.is_local


# The columns between a node's name and its tasks, from left to right.
COLUMNS = [
    NodeColumn("role", 11, _role_cell),
    NodeColumn(
        "term",
        5,
        lambda node, _: (str(node.term or ""), term_ink(node.term)),
        is_shown=lambda snapshot, _: snapshot.capabilities.shows_raft,
    ),
    NodeColumn("status", 7, _status_cell),
    NodeColumn("availability", 12, _availability_cell),
    NodeColumn("address", 15, lambda node, _: (node.address, "quiet"), is_shown=_is_wide_swarm),
    NodeColumn("engine", 14, _engine_cell, is_shown=_is_wide_swarm),
]


def node_table(
    nodes: Sequence[NodeRow],
    snapshot: ClusterSnapshot,
    width: int,
    selected: str,
    draw_tasks: Callable[[NodeRow, Region], Line],
) -> list[Line]:
    """Draw the header and a row for each node. `draw_tasks` fills a region of the table with a node's tasks."""
    longest_name = max([len("node"), *(len(node.name) for node in snapshot.nodes)])
    name_width = min(width // NAME_SHARE, longest_name)
    columns = [column for column in COLUMNS if column.is_shown(snapshot, width)]
    history_width = ROLE_HISTORY_CELLS if width >= ROOMY_WIDTH else 0
    header = Pen(width).skip(len("▸● ")).write_padded("node", name_width + 1, "quiet")
    chips = node_chips(snapshot, INLINE_CHIP_WIDTH_MAX)
    if snapshot.key_values is not None:
        header.skip().write_padded(one_line(snapshot.key_values.key), INLINE_CHIP_WIDTH_MAX - 1, "strong").skip()
    chips_end = header.column
    for column in columns:
        header.write_padded(column.title, column.width + 1, "quiet")
    tasks_width = header.room - history_width - 1
    lines = [header.write_padded("tasks", tasks_width + 1, "quiet").write("last 60 s", "quiet").line()]
    for node in nodes:
        look = LOOKS[node.condition]
        pen = Pen(width).write("▸" if node.name == selected else " ", "key").write(look.glyph, look.ink).skip()
        name_ink = "strong" if node.condition.is_responding else look.ink
        pen.write_padded(one_line(node.name), name_width, name_ink).skip()
        pen.write_spans(chip_rows(chips.get(node.name), INLINE_CHIP_WIDTH_MAX)[0]).move_to(chips_end)
        for column in columns:
            text, ink = column.cell(node, snapshot)
            pen.write_padded(one_line(text), column.width, ink).skip()
        task_spans = draw_tasks(node, Region(pen.column, len(lines), max(0, tasks_width), 1))
        pen.write_spans(task_spans).skip(tasks_width + 1 - line_width(task_spans))
        history = role_cells(node.role_history, snapshot.now, history_width)
        lines.append(pen.write_spans(merge_spans(map(_role_span, history))).line())
    return lines


def _role_span(cell: RoleCell) -> Span:
    """Draw one cell of a node's role history. A symbol marks where it stopped responding; if dead, blanks follow."""
    condition = cell.condition
    if condition is None or condition is NodeCondition.ASKING:
        return " ", ""
    look = LOOKS[condition]
    stops_responding = cell.begins and not condition.is_responding
    if stops_responding or condition in (NodeCondition.CANDIDATE, NodeCondition.PRE_CANDIDATE):
        return look.glyph, look.ink
    if not condition.is_responding:
        return (" " if condition.is_dead else "┄"), "frame"
    return (ROLE_GLYPHS[condition], look.ink) if condition in ROLE_GLYPHS else ("─", "frame")
