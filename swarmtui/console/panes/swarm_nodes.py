"""Draws the nodes of a Docker swarm, with the facts of `docker node ls`, their tasks and recent history."""

from __future__ import annotations

from swarmtui.console.drawing.ink import Line, Pen, Span, one_line, rule_stroke
from swarmtui.console.model.lanes import lane_cells
from swarmtui.console.model.node_condition import LOOKS
from swarmtui.console.model.picture import NodeRow, Picture
from swarmtui.console.panes.node_strip import NodeStrip, blocks, lane, strip_name
from swarmtui.objects.states import Availability, NodeState

NAME_WIDTH_MIN = 7  # the title stands above the names
ROWS_MIN = 3
ROOMY_WIDTH = 120
STATE_INKS = {NodeState.READY: "", NodeState.DOWN: "down"}


class SwarmNodes(NodeStrip):
    """Scrolls, because a swarm can have more nodes than the screen has rows."""

    def rows_shown(self) -> int:
        return min(len(self._names), max(ROWS_MIN, self.app.size.height // 5))

    def table(self, picture: Picture, width: int) -> list[Line]:
        names = min(width // 4, max([NAME_WIDTH_MIN, *map(len, self._names)]))
        columns = {"role": 11, "status": 7, "availability": 12}
        columns |= {"address": 15, "engine": 14, "tasks": width // 7} if width >= ROOMY_WIDTH else {"tasks": 9}
        shown = picture.nodes[self.top : self.top + self.rows_shown()]
        lines = [self._title(names, columns, width)]
        for node in shown:
            look, values = LOOKS[node.condition], _values(node)
            pen = Pen(width - 1).write(self.sign(node), "key").write(look.glyph, look.ink).skip()
            pen.field(one_line(node.name), names, "strong" if node.condition.answers else look.ink).skip()
            for title, room in columns.items():
                if title == "tasks" and len(node.tasks) <= room:
                    pen.spans(blocks(node.tasks, room)).skip()
                else:
                    pen.field(one_line(values[title][0]), room, values[title][1]).skip()
            lines.append(pen.spans(lane(lane_cells(node.lane, picture.now, pen.room))).line())
        return lines

    def _title(self, names: int, columns: dict[str, int], width: int) -> Line:
        stroke, ink = rule_stroke(self.is_place)
        pen = Pen(width).write(stroke, ink).spans(strip_name(self.is_place))
        pen.write(stroke * (names + 4 - pen.column), ink)
        for title, room in columns.items():
            pen.write(title, "quiet").write(stroke * (room + 1 - len(title)), ink)
        count, rows = len(self._names), self.rows_shown()
        place = f" {self.top + 1}–{self.top + rows} of {count} " if count > rows else ""
        if pen.room >= len(f"last 60 s{place}"):
            pen.write("last 60 s", "quiet")
        return pen.write(stroke * (pen.room - len(place)), ink).write(place, "quiet").line()


def _values(node: NodeRow) -> dict[str, Span]:
    assert node.record is not None
    look, state = LOOKS[node.condition], node.record.status.state
    role = (look.word, look.ink) if node.is_manager else ("worker", "follower")
    if node.record.spec.role is not node.record.role and node.condition.answers:
        role = ("demoting" if node.is_manager else "promoting", "warn")
    return {
        "role": role,
        "status": (state.value, STATE_INKS.get(state, "unsure")),
        "availability": (node.availability.value, "quiet" if node.availability is Availability.ACTIVE else "paused"),
        "address": (node.address, "quiet"),
        "engine": (node.record.description.engine_version, "quiet"),
        "tasks": (f"{len(node.tasks):,}", ""),
    }
