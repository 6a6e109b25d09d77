"""Draws the Writes pane: the entries committed in each second of the last minute, and who led."""

from __future__ import annotations

from swarmtui.console.drawing.ink import Line, Pen, Span, one_line
from swarmtui.console.drawing.write_graph import Second, bar_rows, leader_row, seconds_shown
from swarmtui.console.model.picture import Picture
from swarmtui.console.model.write_rate import GRAPH_SECONDS
from swarmtui.console.panes.framed_pane import FramedPane
from swarmtui.console.view import View
from swarmtui.util.durations import format_duration

LEGEND_WIDTH = 26


class WritePane(FramedPane):
    """The write graph. At a height of one row it has no frame and does not show the leaders."""

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self._drawn: tuple[object, list[Line]] = None, []

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        picture = view.picture
        inputs = int(picture.now), picture.outages, picture.leaders, width, height
        if inputs != self._drawn[0]:
            self._drawn = inputs, self._draw_graph(picture, width, height)
        return self._drawn[1]

    def _draw_graph(self, picture: Picture, width: int, height: int) -> list[Line]:
        seconds, outage = graph_seconds(picture), _last_outage_legend(picture)
        rate = "?" if seconds[-1].writes is None else f"{seconds[-1].writes:,}"  # the value of the last bar
        if height == 1:
            pen = Pen(width).write(" writes  ", "quiet")
            pen.write_spans(bar_rows(seconds, min(GRAPH_SECONDS, pen.room - LEGEND_WIDTH), 1)[0])
            return [pen.write(f" {rate}/s ").write_spans(outage).line()]
        rows = [*bar_rows(seconds, width - 4, height - 3), leader_row(seconds, width - 4)]
        shown = seconds_shown(len(seconds), width - 4)
        peak = max((second.writes or 0 for second in seconds[-shown:]), default=0)
        detail = [(f" now {rate} per second, peak {peak:,} ", ""), *outage]
        title = f"Writes in the last {shown} s"
        return self.draw_framed([((" ", ""), *row) for row in rows], (width, height), title, detail=detail)


def graph_seconds(picture: Picture) -> list[Second]:
    """Return the data for each complete second, oldest first. An outage that just began is shown in the last one."""
    last = int(picture.now) - 1
    seconds = []
    for at in range(last - GRAPH_SECONDS + 1, last + 1):
        name, term = next(((name, term) for name, term, since in reversed(picture.leaders) if since < at + 1), ("", 0))
        is_outage = any(min(int(began), last) <= at <= (ended or picture.now) for began, ended in picture.outages)
        seconds.append(Second(picture.writes.get(at), one_line(name), term, is_outage))
    return seconds


def _last_outage_legend(picture: Picture) -> list[Span]:
    began, ended = max(picture.outages, key=lambda outage: outage[0], default=(0.0, 0.0))
    if ended is None:
        return [(" ╳ stopped ", "bad")]
    is_recent = picture.now - ended < GRAPH_SECONDS
    return [(" ╳", "bad"), (f" last gap {format_duration(ended - began)} ", "quiet")] if is_recent else []
