"""Draws the node strip as cards. Above them are the waiting tasks and the arrow of a move, and below them the workers.

`card_layout` decides which nodes get a card and how many rows each part has, and `node_cards` what a card says.
"""

from collections.abc import Mapping, Sequence

import attrs
from textual.geometry import Region

from swarmtui.console.drawing.cluster import ChipBand, cluster_rows, place_cards
from swarmtui.console.drawing.frame import FRAME_CELLS
from swarmtui.console.drawing.ink import Line, Pen
from swarmtui.console.drawing.move_arrows import arrow_row
from swarmtui.console.drawing.node_card import CARD_ROWS, Card, text_width
from swarmtui.console.drawing.task_boxes import Row, boxes_on_card, line_of
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, NodeRow
from swarmtui.console.panes.nodes.broken_nodes import broken_first
from swarmtui.console.panes.nodes.card_layout import StripRows
from swarmtui.console.panes.nodes.drawn_strip import DrawnStrip, TaskArea
from swarmtui.console.panes.nodes.node_cards import availability_spans, build_card, side_caption
from swarmtui.console.panes.nodes.node_chips import key_rows, node_chips
from swarmtui.console.panes.nodes.node_selection import NO_NODE, Cursor
from swarmtui.console.panes.nodes.node_tasks import NodeTasks
from swarmtui.console.panes.nodes.strip_line import draw_line, line_hides_trouble
from swarmtui.console.panes.nodes.task_notes import move_arrow


def draw_cards(
    snapshot: ClusterSnapshot,
    sides: Sequence[Sequence[NodeRow]],
    tasks: NodeTasks,
    waiting: Sequence[Row],
    cursor: Cursor,
    width: int,
    rows: StripRows,
    band: ChipBand,
) -> DrawnStrip:
    """Draw a card for each node in `sides`, and the other nodes on a line. `waiting` are the waiting tasks' rows."""
    nodes = [*side for side in sides]
    names = [node.name for node in nodes]

    # Place the cards, and the tasks on and above them.
    card_width, columns = place_cards(list(map(len, sides)), width, band.margin)
    lines = key_rows(band, width)
    top = len(lines) + rows.above
    regions = {}
    task_areas = {NO_NODE: TaskArea(0, len(lines), waiting)} if rows.above else {}
    for node, x in zip(nodes, columns, strict=True):
        regions[node.name] = Region(x, top, card_width, CARD_ROWS + band.height + rows.tasks)
        if area := _tasks_on_card(node, regions[node.name], band.height, tasks):
            task_areas[node.name] = area

    # Draw the rows above the cards. The arrow takes the last of them, if the waiting tasks leave it free.
    lines += [Pen(width).write_spans(line_of(row)).line() for row in waiting]
    lines += [()] * (rows.above - len(waiting))
    arrow, targets = move_arrow(tasks.arrivals, regions)
    arrow_inks = {}
    if arrow is not None and len(waiting) < rows.above:
        lines[-1] = arrow_row(arrow, width)
        arrow_inks = dict.fromkeys(targets, arrow.ink)

    # Draw the cards, with a caption for each side of a partition.
    chips = node_chips(snapshot, card_width - FRAME_CELLS)
    cards: list[list[Card]] = []
    captions = []
    for side in sides:
        cards.append([])
        for node in side:
            card = _card(node, snapshot, task_areas.get(node.name), cursor, arrow_inks)
            if band.height and node.name not in task_areas:  # the chips may have taken the last row for tasks
                card = attrs.evolve(card, more_tasks=sum(box.is_counted for box in tasks.boxes(node)))
            cards[-1].append(attrs.evolve(card, chip=chips.get(node.name)))
        if snapshot.capabilities.shows_raft:
            captions.append(side_caption(side, snapshot, card_width * len(side)))
    lines += cluster_rows(cards, width, rows.tasks, captions, band)

    if workers := [node for node in snapshot.nodes if node.name not in names]:
        if line_hides_trouble("workers", workers, width):
            workers = broken_first(workers)
        worker_line = draw_line("workers", workers, cursor, width, len(lines), tasks)
        lines += worker_line.lines
        names += worker_line.names
        regions.update(worker_line.regions)
        task_areas.update(worker_line.task_areas)
    return DrawnStrip(lines, names, regions, task_areas, has_timers=any(node.timer for node in nodes))


def _tasks_on_card(node: NodeRow, card: Region, chip_height: int, tasks: NodeTasks) -> TaskArea | None:
    """Lay out the node's tasks below its availability. Return None if the card has no row left for them."""
    availability_rows = len(availability_spans(node))
    height = card.height - CARD_ROWS - chip_height - availability_rows
    if height <= 0:
        return None
    width = text_width(card.width)
    x = card.x + (card.width - width) // 2
    y = card.y + CARD_ROWS - 1 + chip_height + availability_rows  # CARD_ROWS includes the bottom edge
    fitted = boxes_on_card(tasks.boxes(node), width, height)
    return TaskArea(x, y, fitted.rows, fitted.more)


def _card(
    node: NodeRow, snapshot: ClusterSnapshot, area: TaskArea | None, cursor: Cursor, arrow_inks: Mapping[str, str]
) -> Card:
    body: list[Line] = [(span,) for span in availability_spans(node)]
    if area is not None:
        body += map(line_of, area.rows)
    return build_card(
        node,
        snapshot,
        tuple(body),
        more_tasks=0 if area is None else area.more,
        is_selected=node.name == cursor.highlighted_node,
        arrow_ink=arrow_inks.get(node.name, ""),
    )
