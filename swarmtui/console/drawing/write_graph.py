"""Draws the last minute's writes as a bar chart, coloured by Raft term. A second without writes has no bar."""

import math
from collections.abc import Sequence
from itertools import groupby

import attrs

from swarmtui.console.drawing.ink import Line, Span, merge_spans, term_ink

BARS = " ▁▂▃▄▅▆▇█"
SCALE_MIN = 3  # a full bar stands for at least this many writes or connections, so that one does not fill the graph


@attrs.frozen
class Second:
    """The data for one second of the graph. `writes` is None before the first report.

    `is_outage` means that the cluster could not commit writes during some of this second, for lack of a leader or a
    quorum. Such a second is drawn as a cross, unlike one in which nobody wrote.
    """

    writes: int | None = None
    leader: str = ""
    term: int = 0
    is_outage: bool = False


def bar_rows(seconds: Sequence[Second], width: int, rows: int) -> list[Line]:
    columns = stretch_to_width(seconds, width)
    steps = len(BARS) - 1
    scale = max([SCALE_MIN, *(second.writes or 0 for second in columns if not second.is_outage)])
    lines = []
    for row in reversed(range(rows)):
        cells: list[Span] = []
        for second in columns:
            # The bar's height from the bottom of this row, in eighths of a cell. Any write gets at least one eighth.
            height = max(1, round(second.writes * rows * steps / scale)) - row * steps if second.writes else 0
            if height > 0 and not second.is_outage:
                cells.append((BARS[min(steps, height)], f"{term_ink(second.term)}-dim"))
            elif row:  # only the bottom row, number 0, has a symbol for a second without a bar
                cells.append((" ", ""))
            elif second.is_outage:
                cells.append(("╳", "bad"))
            else:
                cells.append(("·" if second.writes is None else "_", "frame"))
        lines.append(merge_spans(cells))
    return lines


def leader_row(seconds: Sequence[Second], width: int) -> Line:
    columns = stretch_to_width(seconds, width)
    cells: list[Span] = []
    for (leader, term), run in groupby(columns, _leader_and_term):
        length = len(list(run))
        verb = "leads" if len(cells) + length == width else "led"
        label = next((text for text in (f"{leader} {verb} term {term} ", f"{leader} ") if len(text) <= length), "")
        if leader:
            cells += [(letter, term_ink(term)) for letter in label.ljust(length, "━")]
        else:
            cells += [(" ", "")] * length
    return merge_spans(cells)


def _leader_and_term(second: Second) -> tuple[str, int]:
    return ("", 0) if second.is_outage or second.writes is None else (second.leader, second.term)


def seconds_shown(seconds: int, width: int) -> int:
    """Return how many whole seconds `stretch_to_width` fits into this width."""
    if width <= 0:
        return 0
    return width // math.ceil(width / seconds)


def stretch_to_width[T](seconds: Sequence[T], width: int) -> list[T]:
    """Repeat each second for the same number of columns, so that the graph keeps its shape as it scrolls."""
    if width <= 0:
        return []
    columns_per_second = math.ceil(width / len(seconds))
    return [second for second in seconds for _ in range(columns_per_second)][-width:]
