"""Draws the status lines of a Docker swarm: context, quorum, leader, services, and whether changes are allowed."""

from __future__ import annotations

from swarmtui.console.drawing.ink import Line, Pen, one_line
from swarmtui.console.model.picture import Connection
from swarmtui.console.panes.status_line import StatusLine, health_line, service_spans
from swarmtui.console.view import View


class SwarmStatus(StatusLine):
    def draw(self, view: View, width: int, height: int) -> list[Line]:
        picture, pen = view.picture, Pen(width)
        if view.time is not None and view.time.speed is not None:
            pen.write(" Docker ", "quiet-fill")
        elif view.watch:
            pen.write(" Docker · read-only ", "quiet-fill")
        else:
            pen.write(" Docker · WRITE ", "warn-fill")
        if picture.leadership.name:
            pen.write(f" ◆ {one_line(picture.leadership.name)}", "leader").write(" leads", "strong").skip(2)
        elif picture.connection is Connection.LIVE:
            pen.write(" ? no leader", "warn").skip(2)
        return [health_line(view, width), pen.skip().spans(service_spans(picture)).line()]
