"""Draws the outcomes of the last minute's connections to published ports, as one row below the writes."""

from collections.abc import Sequence

from swarmtui.console.drawing.ink import Line, Span, merge_spans, one_line
from swarmtui.console.drawing.write_graph import BARS, SCALE_MIN, seconds_shown, stretch_to_width
from swarmtui.console.model.connection_history import ByService, total

FAILED = "✗"
CLOSED = "╳"
WAITING = "◐"
TROUBLE_WORDS = {CLOSED: "was closed", FAILED: "some failed", WAITING: "some waited"}
SHADES = "░▒▓"  # from connections to old tasks to connections to new ones
BAR_MAX = len(BARS) - 2  # a full block would touch the row above


def connection_row(seconds: Sequence[ByService | None], width: int) -> Line:
    """Draw a cell for each second. None stands for a second about which nothing is known."""
    shown = [services for services in seconds[-seconds_shown(len(seconds), width) :] if services]
    scale = max([SCALE_MIN, *(total(services.values()).accepted for services in shown)])
    return merge_spans(stretch_to_width([_cell(services, scale) for services in seconds], width))


def _cell(services: ByService | None, scale: int) -> Span:
    if services is None:
        return "·", "frame"
    connections = total(services.values())
    bar = BARS[max(1, round(min(connections.accepted, scale) * BAR_MAX / scale))]
    if connections.was_closed:
        are_others_served = any(totals.accepted and not totals.was_closed for totals in services.values())
        return bar if are_others_served else CLOSED, "bad"
    if connections.failed or connections.broken:
        return FAILED, "bad"
    if connections.waited or connections.waiting:
        return WAITING, "warn"
    if updating := connections.to_old + connections.to_new:
        return SHADES[round(connections.to_new / updating * (len(SHADES) - 1))], "good"
    if connections.accepted:
        return bar, "good"
    return "_", "frame"


def connection_legend(seconds: Sequence[ByService | None]) -> list[Span]:
    """Describe the last second, or else name the latest trouble that the row shows."""
    services = seconds[-1]
    if services is None:
        return [("?", "")]
    if trouble := _trouble_legend(services):
        return trouble
    last = total(services.values())
    if last.to_old or last.to_new:
        old = [(f"{last.to_old:,} to old ", ""), (SHADES[0], "good")]
        new = [(f", {last.to_new:,} to new ", ""), (SHADES[-1], "good")]
        return [*old, *new]
    return [(f"{last.accepted:,}/s", ""), (" served", "good"), *_earlier_trouble_legend(seconds)]


def _trouble_legend(services: ByService) -> list[Span]:
    for name, connections in services.items():
        if connections.was_closed:
            return [(f"port closed: {one_line(name)}", "bad")]
    for name, connections in services.items():
        if failed := connections.failed + connections.broken:
            return [(f"{failed:,} failed: {one_line(name)}", "bad")]
    for name, connections in services.items():
        if waiting := connections.waited + connections.waiting:
            return [(f"{waiting:,} kept waiting: {one_line(name)}", "warn")]
    return []


def _earlier_trouble_legend(seconds: Sequence[ByService | None]) -> list[Span]:
    for services in reversed(seconds):
        glyph, ink = _cell(services, SCALE_MIN)
        if glyph in TROUBLE_WORDS:
            return [(f" {glyph}", ink), (f" {TROUBLE_WORDS[glyph]}", "quiet")]
    return []
