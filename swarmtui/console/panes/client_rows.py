"""Draws a lesson's client: each manager's applied value, and the latest requests with their outcomes."""

from __future__ import annotations

from collections.abc import Sequence

from rich.cells import cell_len

from swarmtui.commands.framework.request_log import Request, RequestState
from swarmtui.commands.teaching.node_values import NodeValues
from swarmtui.console.drawing.ink import Line, Pen, Span, one_line, shorten

TALL_ROWS = 3
KEY_LETTERS_MAX = 16
STATE_INKS = {
    RequestState.PENDING: "warn",
    RequestState.ACKNOWLEDGED: "good",
    RequestState.REFUSED: "bad",
    RequestState.UNKNOWN: "unsure",
}


def client_rows(
    requests: Sequence[Request], values: NodeValues, managers: Sequence[str], width: int, *, is_tall: bool
) -> list[Line]:
    """On a tall screen each request has its own row, with the reason for a failure."""
    if not requests:
        return []
    rows = [_values_row(requests[-1].key, values, managers, width)]
    if not is_tall:
        return [*rows, _requests_row(requests, width)]
    for at, request in enumerate(requests[-TALL_ROWS:]):
        pen = _labelled("" if at else "client", width).spans(_spans(request))
        rows.append(pen.skip(2).write(one_line(request.reason), "quiet").line())
    return rows


def _values_row(key: str, values: NodeValues, managers: Sequence[str], width: int) -> Line:
    pen = _labelled(shorten(one_line(key), KEY_LETTERS_MAX), width)
    for name in managers:
        value = values.get(name, key)
        text, ink = (value.text, "strong") if value.is_current else (f"{value.text}?", "quiet")
        pen.write(f"{name}: ", "quiet").write(one_line(text), ink).skip(2)
    return pen.line()


def _requests_row(requests: Sequence[Request], width: int) -> Line:
    """The newest request, preceded by as many earlier ones as fit."""
    pen, spans = _labelled("client", width), _spans(requests[-1])
    for request in reversed(requests[:-1]):
        longer = [*_spans(request), (" · ", "faint"), *spans]
        if sum(cell_len(text) for text, _ in longer) > pen.room:
            break
        spans = longer
    return pen.spans(spans).line()


def _labelled(label: str, width: int) -> Pen:
    return Pen(width).write(f" {label:6}  ", "title")


def _spans(request: Request) -> list[Span]:
    return [(f"{one_line(request.text)}: ", ""), (one_line(request.outcome), STATE_INKS[request.state])]
