"""Draws nodes on a single line: all of them in a strip that is one row high, or the workers below the cards."""

from collections.abc import Mapping, Sequence

from rich.cells import cell_len
from textual.geometry import Region

from swarmtui.console.drawing.ink import Pen, Span, line_width, one_line
from swarmtui.console.drawing.task_boxes import boxes_on_line, line_of
from swarmtui.console.drawing.value_chip import Chip, inline_chip
from swarmtui.console.model.cluster_snapshot import NodeRow
from swarmtui.console.model.node_condition import LOOKS, NodeCondition
from swarmtui.console.panes.nodes.broken_nodes import broken_counts, broken_state, is_broken
from swarmtui.console.panes.nodes.drawn_strip import INLINE_TASKS_WIDTH_MIN, DrawnStrip, TaskArea
from swarmtui.console.panes.nodes.node_cards import availability_spans
from swarmtui.console.panes.nodes.node_selection import Cursor
from swarmtui.console.panes.nodes.node_tasks import NodeTasks

USUAL_CONDITIONS = (NodeCondition.FOLLOWER, NodeCondition.REACHABLE, NodeCondition.WORKER)


def draw_line(
    title: str,
    nodes: Sequence[NodeRow],
    cursor: Cursor,
    width: int,
    y: int = 0,
    tasks: NodeTasks | None = None,
    chips: Mapping[str, Chip] | None = None,
) -> DrawnStrip:
    """Draw as many nodes as fit, and count the rest. If `tasks` are given, they share the room that is left."""
    names = [node.name for node in nodes]
    entries = [_node_spans(node, is_selected=node.name == cursor.highlighted_node) for node in nodes]
    if line_hides_trouble(title, nodes, width, chips):
        entries = _grouped_entries(nodes, entries)
    for node, entry in zip(nodes, entries, strict=True):
        if chips and node.name in chips:
            entry.extend(inline_chip(chips[node.name]))
    widths = [line_width(entry) for entry in entries]
    pen = Pen(width).write(f" {title} ", "quiet")
    tasks_width = (pen.room - sum(widths)) // max(1, len(nodes)) - 1
    first = _first_position(names, widths, cursor.node_to_keep_visible, pen.room)

    regions = {}
    task_areas = {}
    for position in range(first, len(nodes)):
        node = nodes[position]
        remaining = len(nodes) - position
        count_width = len(f" +{remaining}") if remaining > 1 else 0
        if position > first and widths[position] + count_width > pen.room:
            pen.write(f" +{remaining}", "quiet")
            break
        regions[node.name] = Region(pen.column, y, widths[position], 1)
        pen.write_spans(entries[position])
        if tasks is not None and tasks_width >= INLINE_TASKS_WIDTH_MIN:
            row = boxes_on_line(tasks.boxes(node), tasks_width)
            task_areas[node.name] = TaskArea(pen.column + 1, y, [row])
            if row:
                pen.skip().write_spans(line_of(row))
    return DrawnStrip([pen.line()], names, regions, task_areas)


def _first_position(names: Sequence[str], widths: Sequence[int], name_to_show: str, room: int) -> int:
    """Return where the line starts: at the first node, or at the one to show if that would otherwise not fit."""
    if name_to_show not in names:
        return 0
    position = names.index(name_to_show)
    fits = sum(widths[: position + 1]) <= room - len(" +99")
    return 0 if fits else position


def line_hides_trouble(
    title: str, nodes: Sequence[NodeRow], width: int, chips: Mapping[str, Chip] | None = None
) -> bool:
    """Whether some of the nodes are broken, and one line has no room for all of them."""
    if not any(map(is_broken, nodes)):
        return False
    nodes_width = sum(line_width(_node_spans(node, is_selected=False)) for node in nodes)
    chips_width = sum(line_width(inline_chip(chip)) for chip in (chips or {}).values())
    return cell_len(f" {title}  ▸ ") + nodes_width + chips_width > width


def _grouped_entries(nodes: Sequence[NodeRow], entries: Sequence[list[Span]]) -> list[list[Span]]:
    """Name each state once, before the nodes that are in it, so that more broken nodes fit on the line."""
    counts = broken_counts(nodes)
    grouped = []
    previous = None
    for node, entry in zip(nodes, entries, strict=True):
        state = broken_state(node)
        _, name, *details = entry
        spans = []
        if state != previous:
            spans.append((f"  {counts[state]}:", "bad") if state else ("   others:", "quiet"))
        spans.append(name)
        if not state:
            spans += details
        grouped.append(spans)
        previous = state
    return grouped


def _node_spans(node: NodeRow, *, is_selected: bool) -> list[Span]:
    """Draw a node's name, and its condition if that is unusual."""
    look = LOOKS[node.condition]
    name = one_line(node.name)
    spans = [(" ", ""), (f" ▸ {name} ", "title-focus") if is_selected else (f" {name}", "strong")]
    if node.condition not in USUAL_CONDITIONS:
        spans.append((f" {look.glyph} {look.word}", look.ink))
    if node.condition.is_responding and node.cut_off:
        spans.append((" ╳ cut off", "bad"))
    spans += [(f" {word}", ink) for word, ink in availability_spans(node)]
    return spans
