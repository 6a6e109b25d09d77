"""Draws the chart of the last minute: committed entries, connections to published ports, and who led."""

from collections.abc import Sequence

from swarmtui.console.arrangement import WRITES
from swarmtui.console.drawing.connection_graph import connection_legend, connection_row
from swarmtui.console.drawing.frame import FRAME_CELLS, PADDED_FRAME_CELLS
from swarmtui.console.drawing.ink import Line, Pen, Span, one_line
from swarmtui.console.drawing.write_graph import Second, bar_rows, leader_row, seconds_shown
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.model.connection_history import ByService
from swarmtui.console.model.write_rate import GRAPH_SECONDS
from swarmtui.console.panes.base.framed_pane import FramedPane
from swarmtui.console.view import View
from swarmtui.util.durations import format_duration

LABEL_WIDTH = len(" connections ")
LEGEND_WIDTH = 26
UNFRAMED_ROWS_MAX = 2
TWO_COLUMN_WIDTH_MIN = 2 * GRAPH_SECONDS - LEGEND_WIDTH  # a narrower graph gives each second only one column


class WritePane(FramedPane):
    """The chart. At a height of one or two rows it has no frame and does not show the leaders."""

    NUMBER = WRITES

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self._drawn: tuple[object, list[Line]] = None, []

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        snapshot = view.snapshot
        inputs = int(snapshot.now), snapshot.outages, snapshot.leaders, snapshot.connections, width, height
        if inputs != self._drawn[0]:
            self._drawn = inputs, self._draw_chart(snapshot, width, height)
        return self._drawn[1]

    def _draw_chart(self, snapshot: ClusterSnapshot, width: int, height: int) -> list[Line]:
        seconds = graph_seconds(snapshot)
        has_connections = snapshot.has_connections and height > 1
        is_framed = height > UNFRAMED_ROWS_MAX
        if is_framed and not has_connections:
            return self._draw_writes_alone(snapshot, width, height)
        row_width = width - FRAME_CELLS if is_framed else width
        graph_width = row_width - LABEL_WIDTH - LEGEND_WIDTH
        if graph_width < TWO_COLUMN_WIDTH_MIN:
            graph_width = min(graph_width, GRAPH_SECONDS)
        legend = [(f"{_write_rate(seconds)}/s", ""), *_last_outage_legend(snapshot)]
        rows = [_labelled("writes", bar_rows(seconds, graph_width, 1)[0], legend, row_width)]
        shown_seconds = seconds_shown(len(seconds), graph_width)
        if has_connections:
            connections = connection_seconds(snapshot)
            graph = connection_row(connections, graph_width)
            rows.append(_labelled("connections", graph, connection_legend(connections[-shown_seconds:]), row_width))
        if not is_framed:
            return rows
        rows.append(_labelled("", leader_row(seconds, graph_width), (), row_width))
        return self.draw_framed(rows, (width, height), f"Writes and users' connections in the last {shown_seconds} s")

    def _draw_writes_alone(self, snapshot: ClusterSnapshot, width: int, height: int) -> list[Line]:
        seconds = graph_seconds(snapshot)
        graph_width = width - PADDED_FRAME_CELLS
        bar_height = height - FRAME_CELLS - 1  # the last row names the leaders
        rows = [*bar_rows(seconds, graph_width, bar_height), leader_row(seconds, graph_width)]
        shown_seconds = seconds_shown(len(seconds), graph_width)
        peak = max((second.writes or 0 for second in seconds[-shown_seconds:]), default=0)
        detail = [(f" now {_write_rate(seconds)} per second, peak {peak:,} ", ""), *_last_outage_legend(snapshot)]
        title = f"Writes in the last {shown_seconds} s"
        return self.draw_framed([((" ", ""), *row) for row in rows], (width, height), title, detail=detail)


def _labelled(label: str, graph: Line, legend: Sequence[Span], width: int) -> Line:
    pen = Pen(width).write(f" {label}", "quiet").move_to(LABEL_WIDTH)
    return pen.write_spans(graph).skip().write_spans(legend).line()


def _write_rate(seconds: Sequence[Second]) -> str:
    """Return the value of the last bar."""
    return "?" if seconds[-1].writes is None else f"{seconds[-1].writes:,}"


def graph_seconds(snapshot: ClusterSnapshot) -> list[Second]:
    """Return the data for each complete second, oldest first.

    An outage is a period in which the cluster cannot commit writes. One that just began is shown in the last second.
    """
    axis = snapshot.last_minute
    seconds = []
    for second in axis:
        leaders = ((name, term) for name, term, since in reversed(snapshot.leaders) if since < second + 1)
        name, term = next(leaders, ("", 0))
        is_outage = any(
            min(int(began), axis[-1]) <= second <= (ended or snapshot.now) for began, ended in snapshot.outages
        )
        seconds.append(Second(snapshot.writes.get(second), one_line(name), term, is_outage))
    return seconds


def connection_seconds(snapshot: ClusterSnapshot) -> list[ByService | None]:
    """Return the connections of the same seconds. None means that the host may not have been counting."""
    first = min(snapshot.connections)
    last = snapshot.now if snapshot.host_responds else max(snapshot.connections)
    return [
        snapshot.connections.get(second, {}) if first <= second <= last else None for second in snapshot.last_minute
    ]


def _last_outage_legend(snapshot: ClusterSnapshot) -> list[Span]:
    """Say that writes are stopped, or for how long they last were, if that ended within the graph's minute."""
    began, ended = max(snapshot.outages, key=lambda outage: outage[0], default=(0.0, 0.0))
    if ended is None:
        return [(" ╳ stopped ", "bad")]
    is_recent = snapshot.now - ended < GRAPH_SECONDS
    return [(" ╳", "bad"), (f" last gap {format_duration(ended - began)} ", "quiet")] if is_recent else []
