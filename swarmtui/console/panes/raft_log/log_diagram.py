"""Keeps the Log pane's diagram from one frame to the next, and writes its legend into the edges of the frame."""

from collections.abc import Sequence
from typing import NamedTuple

from swarmtui.console.drawing.frame import FRAME_CELLS, PADDED_FRAME_CELLS
from swarmtui.console.drawing.ink import Pen, Span, line_width
from swarmtui.console.drawing.log_boxes import legend, legend_of_signs
from swarmtui.console.panes.raft_log.log_figure import LogFigure, log_figure
from swarmtui.console.panes.raft_log.log_table import ENTRY_WIDTH_FAIR
from swarmtui.console.view import View

LEGEND_GAP = 4  # further strokes before the legend, which would otherwise read as the end of a long entry


class FrameEdges(NamedTuple):
    """The legend, at the right of the top edge and of the bottom edge. `footer` has the hidden managers or an entry."""

    legend: list[Span]
    footer: list[Span]
    rest_of_legend: list[Span]


class LogDiagram:
    """Draws the diagram, and reuses it while nothing that it shows has changed.

    `indexes` are those that it has room for, even if they are not fetched yet. There are none while it is hidden.
    """

    def __init__(self) -> None:
        self.indexes: Sequence[int] = ()
        self._figure: LogFigure | None = None
        self._figure_inputs: object = None

    def draw(self, view: View, width: int, height: int) -> LogFigure:
        """Return the diagram for a pane of this size."""
        snapshot = view.snapshot
        log_state = view.log, view.log.version, view.own_change
        nodes = [(node.name, node.condition, node.cut_off) for node in snapshot.managers]
        inputs = (log_state, nodes, snapshot.sides, snapshot.quorum, snapshot.leadership.name, width, height)
        if self._figure is None or inputs != self._figure_inputs:
            previous_end = max(self.indexes, default=0)
            self._figure = log_figure(view, width - PADDED_FRAME_CELLS, height - FRAME_CELLS, previous_end)
            self._figure_inputs = inputs
        self.indexes = self._figure.indexes_to_fetch
        return self._figure

    def hide(self) -> None:
        self.indexes = ()


def frame_edges(figure: LogFigure, title: str, width: int, height: int) -> FrameEdges:
    top, bottom = _split_legend(figure, width - len(f"╭─ {title} <1> ──╮"))
    manager_rows = height - FRAME_CELLS - 1  # the first row has the indexes
    hidden_count = len(figure.rows) - manager_rows
    if hidden_count > 0:
        noun = "managers" if hidden_count > 1 else "manager"
        return FrameEdges(top, [(f" {hidden_count} more {noun} ", "warn")], bottom)
    room = width - len(f"╰─ {figure.label}:  ───╯")
    if bottom:
        room -= line_width(bottom) + LEGEND_GAP
    if figure.newest and room >= ENTRY_WIDTH_FAIR:
        entry = Pen(room).write_spans(figure.newest).line()
        return FrameEdges(top, [(f" {figure.label}: ", "quiet"), *entry, (" ", "")], bottom)
    return FrameEdges(top, [], bottom)


def _split_legend(figure: LogFigure, top_width: int) -> tuple[list[Span], list[Span]]:
    """Return the part of the legend that fits in the frame's top edge, and the rest for its bottom edge."""
    top = legend(figure.rows)
    if line_width(top[:1]) > top_width:  # it would end in the middle of its first item
        top = []
    bottom: list[Span] = []
    for span in legend_of_signs(figure.indexes, figure.rows):
        if line_width([*top, span]) <= top_width:
            top.append(span)
        else:
            bottom.append(span)
    return top, bottom
