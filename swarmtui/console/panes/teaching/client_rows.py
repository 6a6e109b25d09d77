"""Draws a lesson's client: the latest requests with their outcomes."""

from collections.abc import Sequence

from swarmtui.commands.framework.request_log import LoggedRequest, RequestState, latest_for_a_key
from swarmtui.console.drawing.caption import client_row, start_labelled_line
from swarmtui.console.drawing.ink import Line, Pen, one_line

TALL_ROWS = 3
PAST_OUTAGE = "writes had stopped at that time"  # the error's own words would contradict the header by now
STATE_INKS = {
    RequestState.PENDING: "warn",
    RequestState.ACKNOWLEDGED: "good",
    RequestState.REFUSED: "bad",
    RequestState.UNKNOWN: "unsure",
}


def client_rows(
    requests: Sequence[LoggedRequest],
    width: int,
    *,
    is_tall: bool,
    old: Sequence[LoggedRequest] = (),
    has_recovered: bool = False,
    shows_versions: bool = False,
) -> list[Line]:
    """Draw the client. On a tall screen each request has its own row, with the reason for a failure.

    The requests in `old` had ended before the lesson's latest step, and are dim. Nothing is drawn until a key is used.
    `has_recovered` means that every running manager can write now. With `shows_versions`, a read has its version.
    """
    if latest_for_a_key(requests) is None:
        return []
    old_ids = {id(request) for request in old}  # a repeated request equals the earlier one
    lines = []
    for position, request in enumerate(requests):
        line = _request_line(request, requests[:position], shows_versions)
        if id(request) in old_ids:
            line = tuple((text, "quiet") for text, _ in line)
        lines.append(line)
    rows = _tall_rows(requests, lines, width, has_recovered) if is_tall else [client_row(lines, width)]
    if all(id(request) in old_ids for request in requests):
        rows[-1] = Pen(width).write_spans(rows[-1]).write_right([("(from an earlier step) ", "quiet")]).line()
    return rows


def _tall_rows(requests: Sequence[LoggedRequest], lines: Sequence[Line], width: int, has_recovered: bool) -> list[Line]:
    rows = []
    for position, (request, line) in enumerate(zip(requests[-TALL_ROWS:], lines[-TALL_ROWS:], strict=True)):
        pen = start_labelled_line("" if position else "client", width).write_spans(line)
        reason = PAST_OUTAGE if has_recovered and request.lacked_leader else one_line(request.reason)
        rows.append(pen.skip(2).write(reason, "quiet").line())
    return rows


def _request_line(request: LoggedRequest, earlier: Sequence[LoggedRequest], shows_versions: bool) -> Line:
    """Draw a request and its outcome. A successful read is not green, because the value may still be wrong."""
    outcome = one_line(request.outcome), "strong" if request.value_read else STATE_INKS[request.state]
    if _is_stale(request, earlier):
        outcome = f"{outcome[0]}, stale", "bad"
    if shows_versions and request.version_read:
        outcome = f"{outcome[0]}, version {request.version_read}", outcome[1]
    condition = "" if request.version_expected is None else f" if version {request.version_expected}"
    return (f"{one_line(request.text)}{condition}: ", ""), outcome


def _is_stale(read: LoggedRequest, earlier: Sequence[LoggedRequest]) -> bool:
    """Whether the read returned an old value, although a newer write had already been acknowledged."""
    writes = [request for request in earlier if request.key == read.key and request.value_written]
    sources = [position for position, write in enumerate(writes) if write.value_written == read.value_read]
    if not sources or any(writes[position].state is not RequestState.ACKNOWLEDGED for position in sources):
        return False
    return any(write.state is RequestState.ACKNOWLEDGED for write in writes[sources[-1] + 1 :])
