"""Reads the tasks of a node as its card or its line shows them."""

from swarmtui.console.drawing.task_boxes import Row, boxes_on_card, boxes_on_line
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.panes.nodes.node_tasks import NodeTasks


def row_text(row: Row) -> str:
    return " ".join("".join(piece.text for piece in row).split())


def card_rows(snapshot: ClusterSnapshot, name: str, width: int, height: int = 2) -> list[str]:
    boxes = NodeTasks(snapshot).boxes(snapshot.node(name))
    return [row_text(row) for row in boxes_on_card(boxes, width, height).rows if row]


def task_line(snapshot: ClusterSnapshot, name: str) -> str:
    return row_text(boxes_on_line(NodeTasks(snapshot).boxes(snapshot.node(name)), 200))
