"""Draws What happened: each recent fault with its measured consequences, and whatever needs attention now."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Sequence

from swarmtui.console.drawing.frame import FRAME_CELLS
from swarmtui.console.drawing.ink import Line, Pen, one_line
from swarmtui.console.model.picture import Banner, Connection, FaultRow, Picture
from swarmtui.console.panes.framed_pane import FramedPane
from swarmtui.console.view import View
from swarmtui.util.durations import clock_text, elapsed

FRAMED_ROWS_MIN = 4
NOTICE_ROWS_MAX = 2
TIME_WIDTH = len(" 12:01:07  ")
BEFORE_UNIT = re.compile(r"(?<=\d) (?=m?s\b)")
NO_BREAK = "\N{NO-BREAK SPACE}"
BANNER_INKS = {"good": "", "warn": "warn", "bad": "error"}


class Story(FramedPane):
    """The newest fault comes first, a step per row where there is room. With few rows it is a notice without a frame."""

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.service = ""  # the selected one, whose trouble is told before that of others
        self.tells_trouble = True
        self.hint: Line = ()  # shown until the first fault
        self._dismissed_since = 0.0

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        if height < FRAMED_ROWS_MIN:
            return self.rows(view, width, height)
        room = height - FRAME_CELLS - bool(self.hint)
        rows = self.rows(view, width - FRAME_CELLS, room)
        for banner in reversed(view.picture.earlier):
            if len(rows) + 1 < room and self._is_shown(banner, view):
                rows += [()] * bool(rows)
                rows += _banner_rows(banner, view, width - FRAME_CELLS, room - len(rows), is_over=True)
        if self.hint:
            rows += [()] * (len(rows) < room and (bool(rows) or room > 1)) + [self.hint]
        return self.in_frame(rows or [((" nothing yet", "quiet"),)], (width, height), "What happened")

    def rows(self, view: View, width: int, room: int) -> list[Line]:
        """What is to be said now, in at most `room` lines."""
        picture = view.picture
        if picture.connection is not Connection.LIVE:
            glyph, ink, parts = _connection(view)
            return _paragraph(glyph, list(map(one_line, parts)), ink, width, room)
        banner = picture.banner if picture.banner is not None and self._is_shown(picture.banner, view) else None
        standing = [_fault_row(fault, view, width) for fault in _standing_faults(picture, banner)]
        trouble = self._trouble(picture, width)
        kept = min(len(standing) + len(trouble), max(0, room - NOTICE_ROWS_MAX))
        rows = [] if banner is None else _banner_rows(banner, view, width, room - kept)
        return [*rows, *trouble, *standing][:room]

    def _is_shown(self, banner: Banner, view: View) -> bool:
        return banner.since > self._dismissed_since or (view.time is not None and view.time.is_past)

    def _trouble(self, picture: Picture, width: int) -> list[Line]:
        troubled = [service for service in picture.services if service.trouble and self.tells_trouble]
        if not troubled:
            return []
        service = min(troubled, key=lambda service: service.name != self.service)
        return _paragraph("✗", [one_line(f"{service.name}: {service.text}")], "error", width, NOTICE_ROWS_MAX)

    def dismiss(self) -> None:
        """Clears what has happened so far."""
        if self.view is not None and (banner := self.view.picture.banner) is not None:
            self._dismissed_since = max(self._dismissed_since, banner.since)
            self.redraw()


def _connection(view: View) -> tuple[str, str, list[str]]:
    """The glyph, ink and phrases that explain why the screen is not live."""
    picture = view.picture
    since = "" if picture.connection_since is None else clock_text(picture.connection_since, utc=view.utc)
    if picture.swarm is not None:
        if not picture.swarm.failure:
            return "?", "quiet", ["reading the swarm"]
        return "?", "bad", [picture.swarm.failure, *["showing the last known state"] * picture.has_records, "retrying"]
    match picture.connection:
        case Connection.STALE:
            then = [picture.gone] if picture.gone else ["retrying", "`swarmtui up` starts the nodes"]
            return "?", "bad", [f"all nodes unreachable since {since}", "showing the last known state", *then]
        case Connection.DOWN:
            stopped = f"stopped with swarmtui down at {since}" if since else "stopped with swarmtui down"
            return "■", "strong", [stopped, picture.gone or "`swarmtui up` starts it again"]
        case Connection.MISMATCH:
            reason = picture.connection_reason or "the nodes use a different protocol version"
            return "✗", "bad", [reason, "upgrade the older swarmtui"]
    return "?", "quiet", ["connecting", picture.connection_reason or "no node has responded yet"]


def _standing_faults(picture: Picture, banner: Banner | None) -> list[FaultRow]:
    """The faults in force of which the cards and the banner do not tell everything."""
    faults = (fault for fault in picture.faults if fault.kind != "pace")
    return [fault for fault in faults if banner is None or fault.until or fault.kind in ("cut", "link")]


def _fault_row(fault: FaultRow, view: View, width: int) -> Line:
    pen = Pen(width).write(f" {clock_text(fault.since, utc=view.utc)}  ", "quiet")
    pen.write(f"{fault.glyph} {one_line(fault.text)}", "warn")
    return pen.write(f"  ends in {elapsed(fault.until - view.now)}" if fault.until else "", "quiet").line()


def _banner_rows(banner: Banner, view: View, width: int, room: int, *, is_over: bool = False) -> list[Line]:
    ink, text_width = "quiet" if is_over else BANNER_INKS[banner.ink], width - TIME_WIDTH - 1
    time = f" {clock_text(banner.since, utc=view.utc)}  "
    cause, steps, why = one_line(banner.cause), list(map(one_line, banner.steps)), list(map(one_line, banner.why))
    listed = [_wrapped([step], text_width - 2, 2) for step in (*steps, *why)]
    if room > NOTICE_ROWS_MAX and sum(map(len, listed)) < room:
        lines = [Pen(width).write(time, "quiet").write(cause, "" if is_over else "strong").line()]
        for number, step in enumerate(listed, 1):
            signs = "╰ " if number == len(listed) else "├│"
            for position, text in enumerate(step):
                pen = Pen(width).to(TIME_WIDTH).write(f"{signs[position]} ", "frame")
                lines.append(pen.write(text, ink if number <= len(steps) else "quiet").line())
        return lines
    rows = _wrapped(list(map(one_line, banner.parts)), text_width, min(room, max(NOTICE_ROWS_MAX, room - bool(why))))
    lines = [Pen(width).to(TIME_WIDTH).write(text, ink).line() for text in rows]
    if rows and rows[0].startswith(cause):
        pen = Pen(width).write(time, "quiet").write(cause, "" if is_over else "strong")
        lines[0] = pen.write(rows[0][len(cause) :], ink).line()
    reasons = _wrapped(why, text_width, room - len(lines))
    return lines + [Pen(width).to(TIME_WIDTH).write(text, "quiet").line() for text in reasons]


def _paragraph(glyph: str, parts: Sequence[str], ink: str, width: int, most: int) -> list[Line]:
    rows = _wrapped(parts, width - 4, most)
    return [Pen(width).write(f" {' ' if at else glyph} {row}", ink).line() for at, row in enumerate(rows)]


def _wrapped(parts: Sequence[str], width: int, most: int) -> list[str]:
    """The parts joined by ` · ` in at most `most` rows, broken between parts if possible and else between words."""
    if most <= 0:
        return []
    rows: list[str] = []
    for part in parts:
        if rows and (len(rows) == most or len(f"{rows[-1]} · {part}") <= width):
            rows[-1] += f" · {part}"
        else:
            rows.append(part)
    if all(len(row) <= width for row in rows):
        return rows
    text = BEFORE_UNIT.sub(NO_BREAK, " · ".join(parts))
    return [row.replace(NO_BREAK, " ") for row in textwrap.wrap(text, max(width, 9), max_lines=most, placeholder=" …")]
