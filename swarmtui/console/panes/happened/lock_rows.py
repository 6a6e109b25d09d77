"""Draws the locks in "What happened": who holds each, who waits for it, and how its last holder's turn ended."""

from collections.abc import Sequence

import attrs

from swarmtui.console.drawing.ink import Line, Pen, Span, line_width, one_line, shorten
from swarmtui.console.model.locks import BUSY_TAKES_MIN, SERIES_GAP_S, LastHolder, LockRow, LocksSeen
from swarmtui.console.panes.happened.happened_rows import TIME_WIDTH
from swarmtui.console.view import View

LOCK_ROWS_MAX = 4  # for all locks together
NAME_LENGTH_MAX = 28
JOINT: Span = ("; ", "quiet")


def lock_rows(locks: LocksSeen, view: View, width: int, room: int) -> list[Line]:
    """Give each lock a row, and the first ones the rows that remain. The last row counts the locks that got none."""
    room = min(room, LOCK_ROWS_MAX)
    listed = _by_importance(locks.rows, view.now)
    shown = listed[:room]
    unshown = locks.omitted + sum(row.is_in_use or row.is_busy(view.now) for row in listed[room:])
    lines: list[Line] = []
    for position, row in enumerate(shown, 1):
        later_count = len(shown) - position
        note = f" +{unshown} {'lock' if unshown == 1 else 'locks'}" if unshown and not later_count else ""
        lines += _rows_of_lock(row, view, width - len(note), room - len(lines) - later_count)
        if note:
            lines[-1] = Pen(width).write_spans(lines[-1]).move_to(width - len(note)).write(note, "quiet").line()
    return lines


def _by_importance(rows: Sequence[LockRow], now: float) -> list[LockRow]:
    """Put the awaited locks first and the busy ones last. A busy client's newest locks are about to join its count."""
    busy = sorted((row for row in rows if row.is_busy(now)), key=lambda row: row.name)
    busy_clients = {row.latest_client for row in busy if row.includes_others}
    others = []
    for row in rows:
        is_fleeting = row.holder in busy_clients and now - row.taken_at < SERIES_GAP_S
        if row not in busy and not is_fleeting:
            others.append(row)
    others.sort(key=lambda row: (not row.waiters, -row.changed_at))
    return [*others, *busy]


def _rows_of_lock(row: LockRow, view: View, width: int, room: int) -> list[Line]:
    """Draw the lock on one row if that can say everything, and otherwise with its details below it."""
    time = (f" {view.format_time(row.changed_at)}  ", "quiet")
    if row.is_busy(view.now):
        return [_first_that_fits([(time, *_busy(row)), ((" ", ""), *_busy(row))], width)]
    head = (time, *_state(row))
    details = _details(row, len(row.waiters))
    if room == 1 or line_width(_joined(head, details)) <= width:
        return [_single_row(row, time, width)]
    lines = [Pen(width).write_spans(head).line()]
    below = []
    if row.waiters:
        forms = [_waiters(row, named) for named in range(len(row.waiters), -1, -1)]
        if len(details) < room:
            below.append(_first_that_fits(forms, width - TIME_WIDTH - len("├ ")))
        else:  # the waiters share the first row, so that the last holder has one too
            lines = [_single_row(attrs.evolve(row, last_holder=None, takes=0), time, width)]
        del details[0]
    below = [*below, *details][: room - 1]
    for number, detail in enumerate(below, 1):
        branch = "╰ " if number == len(below) else "├ "
        lines.append(Pen(width).move_to(TIME_WIDTH).write(branch, "frame").write_spans(detail).line())
    return lines


def _single_row(row: LockRow, time: Span, width: int) -> Line:
    """Leave out the time, then the last holder, and then the names of the waiters, from the end of the queue."""
    forms = [_details(row, len(row.waiters))]
    forms += [_details(row, named)[:1] for named in range(len(row.waiters), -1, -1)]
    heads = [(time, *_state(row)), ((" ", ""), *_state(row))]
    return _first_that_fits([_joined(head, details) for details in forms for head in heads], width)


def _first_that_fits(lines: Sequence[Line], width: int) -> Line:
    line = next((line for line in lines if line_width(line) <= width), lines[-1])
    return Pen(width).write_spans(line).line()


def _joined(head: Line, details: Sequence[Line]) -> Line:
    return (*head, *(span for detail in details for span in (JOINT, *detail)))


def _name(text: str) -> str:
    return shorten(one_line(text), NAME_LENGTH_MAX)


def _client(text: str) -> str:
    """Shorten a client's name in the middle, because the clients of one machine differ only in their process IDs."""
    name = one_line(text)
    half = NAME_LENGTH_MAX // 2
    return name if len(name) <= NAME_LENGTH_MAX else shorten(name, half) + name[-half:]


def _state(row: LockRow) -> Line:
    title = (f"lock {_name(row.name)}", "strong")
    if row.holder:
        return title, (" held by ", ""), (_client(row.holder), "good")
    return title, (" is free", "")


def _busy(row: LockRow) -> Line:
    others = " and others" if row.includes_others else ""
    title = (f"lock {_name(row.name)}{others}", "strong")
    line = title, (f" taken {row.takes} times, last by ", ""), (_client(row.latest_client), "good")
    return _joined(line, [_waiters(row, 0)]) if row.waiters else line


def _details(row: LockRow, waiters_named: int) -> list[Line]:
    """Return what else there is to say, the most important first."""
    details = []
    if row.waiters:
        details.append(_waiters(row, waiters_named))
    if row.last_holder is not None:
        details.append(_last_turn(row.last_holder, has_successor=bool(row.holder)))
    if row.takes >= BUSY_TAKES_MIN:
        subject = "it and others were taken" if row.includes_others else "taken"
        details.append(((f"{subject} {row.takes} times", "quiet"),))
    return details


def _waiters(row: LockRow, named: int) -> Line:
    if not named:
        return ((f"{row.waiter_count} waiting", "warn"),)
    spans: list[Span] = []
    for waiter in row.waiters[:named]:
        spans += [(", then " if spans else "waiting: ", ""), (_client(waiter), "warn")]
    if row.waiter_count > named:
        spans.append((f" and {row.waiter_count - named} more", ""))
    return tuple(spans)


def _last_turn(last: LastHolder, *, has_successor: bool) -> Line:
    client = _client(last.client)
    when = "earlier, " if has_successor else ""
    if last.has_expired:
        return ((f"{when}it expired while {client} held it", "error"),)
    verb = "released" if last.is_end_seen else "had held"
    return ((f"{when}{client} {verb} it", "quiet" if has_successor else ""),)
