"""Draws the banner, which summarises the consequences of the last fault."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Sequence

from swarmtui.console.drawing.ink import Line, Pen, one_line, shorten
from swarmtui.console.model.picture import Connection
from swarmtui.console.panes.line_widget import LineWidget
from swarmtui.console.view import View
from swarmtui.util.durations import clock_text

LINES_MAX = 2
BEFORE_UNIT = re.compile(r"(?<=\d) (?=m?s\b)")
NO_BREAK = "\N{NO-BREAK SPACE}"


class BannerLine(LineWidget):
    """What happened, and below it why; esc puts it away. Rows that are left tell the whole reason of a service in trouble."""

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self._dismissed_since = 0.0
        self.service = ""  # the chosen one, whose trouble is told before that of others

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        lines = self._told(view, width, height)
        if len(lines) < height and view.picture.connection is Connection.LIVE:
            lines += self._trouble(view, width, height - len(lines))
        return lines

    def _trouble(self, view: View, width: int, room: int) -> list[Line]:
        troubled = [service for service in view.picture.services if service.trouble]
        if not troubled:
            return []
        service = min(troubled, key=lambda service: service.name != self.service)
        rows = _rows([one_line(f"{service.name}: {service.text}")], width, room)
        return [
            Pen(width).write("   " if at else " ✗ ", "bad").write(row, "error").line() for at, row in enumerate(rows)
        ]

    def _told(self, view: View, width: int, room: int) -> list[Line]:
        picture = view.picture
        if picture.swarm and picture.connection is not Connection.LIVE:
            if not picture.swarm.failure:
                return _lines(["reading the swarm"], "quiet", "?", width)
            kept = ["showing the last known state"] if picture.has_records else []
            return _lines([one_line(picture.swarm.failure), *kept, "retrying"], "bad", "?", width)
        if picture.connection is Connection.STALE and picture.connection_since is not None:
            since = clock_text(picture.connection_since, utc=view.utc)
            parts = [f"all nodes unreachable since {since}", "showing the last known state"]
            parts += [picture.gone] if picture.gone else ["retrying", "`swarmtui up` starts the nodes"]
            return _lines(parts, "bad", "?", width)
        if picture.connection is Connection.DOWN:
            since = (
                f" at {clock_text(picture.connection_since, utc=view.utc)}"
                if picture.connection_since is not None
                else ""
            )
            parts = [f"stopped with swarmtui down{since}", picture.gone or "`swarmtui up` starts it again"]
            return _lines(parts, "strong", "■", width)
        if picture.connection is Connection.MISMATCH:
            return _lines(
                [
                    picture.connection_reason or "the nodes use a different protocol version",
                    "upgrade the older swarmtui",
                ],
                "bad",
                "✗",
                width,
            )
        if picture.connection is Connection.CONNECTING:
            return _lines(["connecting", picture.connection_reason or "no node has responded yet"], "quiet", "?", width)
        banner = picture.banner
        is_past = view.time is not None and view.time.is_past
        if banner is None or (banner.since <= self._dismissed_since and not is_past):
            return []
        why = [
            Pen(width).skip(3).write(shorten(one_line(text), width - 4)).line()
            for text in _rows(banner.why, width, room - 1)[: room - 1]
        ]
        parts = list(map(one_line, banner.parts))
        if banner.settled and banner.ink == "good":  # a green tick beside `n4 killed` read as praise
            parts[0] = re.sub(r"(killed|stopped|paused|cut off) → ", r"\1: cluster recovered → ", parts[0], count=1)
        if parts[-1].endswith("may fail") and _rows(parts, width, LINES_MAX)[-1].endswith("…"):
            parts.pop()  # the status line says it too
        lines = _lines(parts, banner.ink, "▸", width)
        return lines[: room - len(why)] + why

    def dismiss(self) -> None:
        """Put the banner away, if there is one."""
        if self.view is not None and (banner := self.view.picture.banner) is not None:
            self._dismissed_since = max(self._dismissed_since, banner.since)
            self.redraw()


def _rows(parts: Sequence[str], width: int, most: int) -> list[str]:
    """The parts joined by ` · `, broken between parts where one line does not hold them."""
    rows: list[str] = []
    for part in parts:
        joined = f"{rows[-1]} · {part}" if rows else part
        if rows and len(joined) + 4 > width and len(rows) < most:
            rows.append(part)
        elif rows:
            rows[-1] = joined
        else:
            rows.append(part)
    if most > 0 and any(len(row) + 4 > width for row in rows):  # broken between words, more of it fits
        text = BEFORE_UNIT.sub(NO_BREAK, " · ".join(parts))
        wrapped = textwrap.wrap(text, max(width - 4, 9), max_lines=most, placeholder=" …")
        return [row.replace(NO_BREAK, " ") for row in wrapped]
    return rows


def _lines(parts: Sequence[str], ink: str, glyph: str, width: int) -> list[Line]:
    lines = []
    for position, text in enumerate(_rows(parts, width, LINES_MAX)):
        pen = Pen(width).skip().write(glyph if not position else " ", ink).skip()
        head, arrow, rest = text.partition(" → ")
        if arrow:
            pen.write(head, "strong").write(arrow, "quiet").write(rest, ink)
        else:
            pen.write(text, ink)
        lines.append(pen.line())
    return lines
