"""Draws the managers' logs as a diagram with a box for each entry, and describes the newest entries.

The diagram shows the newest entries, and older indexes at which a log begins, ends, diverges or changes term. An entry
is never drawn as committed while it appears on only a minority of the voters.
"""

import re
import textwrap
from collections.abc import Sequence
from itertools import pairwise

import attrs

from swarmtui.console.drawing.frame import padded
from swarmtui.console.drawing.ink import CHANGED, Line, Pen, Span, last_digits, one_line, shorten, term_ink
from swarmtui.console.drawing.log_boxes import (
    CHANGE_MARK,
    Box,
    BoxRow,
    EntryState,
    box_width,
    index_width,
    log_boxes,
)
from swarmtui.console.drawing.log_indexes import choose_indexes
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, NodeRow
from swarmtui.console.model.log_cache import Cell, LogCache, LogRow
from swarmtui.console.model.node_condition import LOOKS, NodeCondition
from swarmtui.console.stories.own_changes import OwnChange
from swarmtui.console.view import View

NAME_WIDTH_MAX = 10
GLYPH_WIDTH = len("◆ ")  # before a node's name
NOTE_WIDTH = 16
TEXT_FROM_WIDTH = 110  # from this width, three eighths of the pane describe the entries
HALF_FROM_WIDTH = 140  # from this width the text gets half, as more boxes would only show where the logs agree
TEXT_GAP = 2
DESCRIBED_MAX = 60  # how many of the newest entries are described
NEWEST_MIN = 3  # columns reserved for the newest entries
NEWEST_ROWS_MIN = 2  # rows of text reserved for them: the heading and one description
FOOTER_LABEL_WIDTH = len(" newest:  ──")  # what the pane's footer puts around the newest entry's description
CONFLICTS_DESCRIBED = 3
BEHIND_MIN = 3  # a node is marked as behind from this many entries on, as reports arrive at different times
_NUMBER = re.compile(r"\d+")


@attrs.frozen
class LogFigure:
    """The log diagram. `newest` describes the first conflicting or else the newest entry, if no more text fits.

    `indexes_to_fetch` are all the indexes that were chosen for the diagram, whether fetched already or not. `indexes`
    are those that are drawn, which can be fewer while the view is held.
    """

    indexes_to_fetch: Sequence[int]
    indexes: Sequence[int]
    rows: Sequence[BoxRow]
    lines: list[Line]
    newest: Line
    label: str = "newest"  # what `newest` is


def log_figure(view: View, width: int, height: int, previous_end: int = 0) -> LogFigure:
    """Draw the log diagram. `previous_end` is the last index drawn previously; the diagram never scrolls back."""
    snapshot = view.snapshot
    log_cache = view.log
    managers = snapshot.managers
    end = log_cache.last_index
    if view.held_at is None:
        responding = [node.name for node in managers if node.condition.is_responding]
        end = min(end, max(previous_end, log_cache.last_index_to_show(responding)))
    text_width = _text_width(width)
    boxes_width = width - text_width
    longest_name = max((len(node.name) for node in managers), default=0)
    name_width = min(NAME_WIDTH_MAX, longest_name)
    label_width = max(len("index"), GLYPH_WIDTH + name_width)
    cell_width = box_width(max((node.term for node in managers), default=0))
    room = boxes_width - label_width - NOTE_WIDTH
    if text_width:
        room -= TEXT_GAP
    own = view.own_change if view.own_change is not None and view.own_change.index else None
    indexes_to_fetch = choose_indexes(
        [log_cache.nodes[node.name] for node in managers if node.name in log_cache.nodes],
        end,
        wanted=[range(end - NEWEST_MIN + 1, end + 1), [own.index] if own else []],
        term_starts=log_cache.term_starts.values(),
        width=room,
        width_of=lambda _: cell_width,
    )
    indexes = indexes_to_fetch
    if view.held_at is not None:  # the view may be of a recording, which cannot fetch the older entries that it lacks
        indexes = [index for index in indexes_to_fetch if index > end - NEWEST_MIN or _is_reported(log_cache, index)]
    columns = _pale_where_uneventful([_boxes_at_index(log_cache, snapshot, index) for index in indexes])
    if own is not None and own.index in indexes:
        position = indexes.index(own.index)
        columns[position] = [_marked_if_own(box, own) for box in columns[position]]
    own_line = _describe_own(own, columns, log_cache)
    rows: list[BoxRow] = []
    for side in snapshot.sides:  # in the same order as the cards
        is_behind_wall = bool(rows)  # a wall is drawn above the first row of each further side
        for position, node in enumerate(managers):
            if node.name in side:
                row = _node_box_row(node, [column[position] for column in columns], snapshot, end)
                rows.append(attrs.evolve(row, is_behind_wall=is_behind_wall))
                is_behind_wall = False
    spaced_height = 2 * len(rows)  # the indexes, the logs, and a blank row between each two logs
    lines = log_boxes(indexes, rows, boxes_width, spaced=height >= spaced_height)
    if not text_width:
        if conflict := _describe_conflicts(log_cache, snapshot, width - FOOTER_LABEL_WIDTH, NEWEST_ROWS_MIN):
            return LogFigure(indexes_to_fetch, indexes, rows, lines, conflict[-1], "conflict")
        if own_line:
            return LogFigure(indexes_to_fetch, indexes, rows, lines, own_line, "yours")
        newest = _describe_newest_entries(log_cache, snapshot, end, width - FOOTER_LABEL_WIDTH, 1)
        return LogFigure(indexes_to_fetch, indexes, rows, lines, newest[0] if newest else ())
    text_lines = _describe_conflicts(log_cache, snapshot, text_width - 1, height - NEWEST_ROWS_MIN)
    if own_line:
        text_lines.insert(0, (("yours: ", "quiet"), *own_line))
    rows_below_heading = max(0, height - len(text_lines) - 1)
    if newest := _describe_newest_entries(log_cache, snapshot, end, text_width - 1, rows_below_heading):
        text_lines += [(("newest entries", "quiet"),), *newest]
    lines += [()] * (len(text_lines) - len(lines))
    beside = [(*padded(line, boxes_width), *text) for line, text in zip(lines, text_lines, strict=False)]
    return LogFigure(indexes_to_fetch, indexes, rows, beside + lines[len(text_lines) :], ())


def _marked_if_own(box: Box, own: OwnChange) -> Box:
    if not box.term:
        return box
    # A change without a term means the committed entry.
    is_own = (box.term == own.term) if own.term else (box.entry is not EntryState.CONFLICTING)
    if not is_own:
        return box
    return Box(box.entry, box.term, is_changed=True, is_own=True)


def _describe_own(own: OwnChange | None, columns: Sequence[list[Box]], log_cache: LogCache) -> Line:
    """Describe the user's last change, if one of its boxes is drawn."""
    if own is None or not any(box.is_own for column in columns for box in column):
        return ()
    line = log_cache.best_line(own.index, own.term)
    ink = "warn" if line is not None and own.changed_nothing(line) else "strong"
    return (f"{CHANGE_MARK}{own.index} ", CHANGED), (one_line(own.describe(line)), ink)


def _text_width(width: int) -> int:
    """Return the width of the descriptions beside the boxes, or 0 if the pane is too narrow for them."""
    if width >= HALF_FROM_WIDTH:
        return width // 2
    if width >= TEXT_FROM_WIDTH:
        return width * 3 // 8
    return 0


def _is_reported(log_cache: LogCache, index: int) -> bool:
    """Whether the entry at this index has been fetched from any node."""
    return any(index in log.lines for log in log_cache.nodes.values())


def _log_rows(log_cache: LogCache, snapshot: ClusterSnapshot, top: int, count: int) -> list[LogRow]:
    return log_cache.rows(
        [node.name for node in snapshot.managers], snapshot.voters, snapshot.leadership.name, top, count
    )


def _boxes_at_index(log_cache: LogCache, snapshot: ClusterSnapshot, index: int) -> list[Box]:
    (row,) = _log_rows(log_cache, snapshot, index, 1)
    managers = snapshot.managers
    boxes = [_cell_to_box(cell, row, node) for cell, node in zip(row.cells, managers, strict=True)]

    def only_minority_has_entry() -> bool:
        lacking = (EntryState.MISSING, EntryState.CONFLICTING)
        lacking_count = sum(
            node.name in snapshot.voters and box.entry in lacking for node, box in zip(managers, boxes, strict=True)
        )
        return len(snapshot.voters) - lacking_count < snapshot.quorum.needed

    if row.committed and only_minority_has_entry():  # an unresponsive node may have the entry, so show it as unknown
        boxes = [
            box if node.condition.is_responding or box.entry is not EntryState.MISSING else Box(EntryState.UNKNOWN)
            for node, box in zip(managers, boxes, strict=True)
        ]
    if row.committed and only_minority_has_entry():  # the other nodes' reports have not arrived yet
        boxes = [Box(EntryState.UNCOMMITTED, box.term) if box.entry is EntryState.COMMITTED else box for box in boxes]
    return boxes


def _pale_where_uneventful(columns: Sequence[list[Box]]) -> list[list[Box]]:
    """Make a column pale if all its entries are committed, or if it looks like the column before it.

    The columns that stand out are then those at which a difference between the logs begins or changes.
    """
    result = []
    for before, column in pairwise([[], *columns]):
        is_uneventful = column == before or all(box.entry is EntryState.COMMITTED for box in column)
        result.append([Box(box.entry, box.term, is_pale=True) for box in column] if is_uneventful else column)
    return result


def _cell_to_box(cell: Cell, row: LogRow, node: NodeRow) -> Box:
    if cell.state == "absent":
        is_known = node.condition.is_responding or node.condition.is_dead or node.condition is NodeCondition.PAUSED
        return Box(EntryState.MISSING if is_known and node.term else EntryState.UNKNOWN)
    if cell.state == "compacted":
        return Box(EntryState.COMPACTED)
    if cell.term is None and cell.committed and row.term is not None:
        return Box(EntryState.COMMITTED, row.term)  # all nodes commit the same entry at an index (Raft, figure 3)
    if cell.term is None:
        return Box(EntryState.UNKNOWN)
    if cell.differs and row.committed:
        return Box(EntryState.CONFLICTING, cell.term)
    return Box(EntryState.COMMITTED if cell.committed else EntryState.UNCOMMITTED, cell.term)


def _node_box_row(node: NodeRow, boxes: Sequence[Box], snapshot: ClusterSnapshot, end: int) -> BoxRow:
    look = LOOKS[node.condition]
    is_responding = node.condition.is_responding
    is_usual = node.condition is NodeCondition.FOLLOWER
    name = shorten(one_line(node.name), NAME_WIDTH_MAX)
    label = (f"  {name}", "") if is_usual else (f"{look.glyph} {name}", look.ink)
    if not is_responding:  # an unresponsive node may have received more entries, so show the missing ones as unknown
        known_count = next(
            (position for position, box in enumerate(boxes) if box.entry is EntryState.UNKNOWN), len(boxes)
        )
        boxes = [
            *boxes[:known_count],
            *(Box(EntryState.UNKNOWN) if box.entry is EntryState.MISSING else box for box in boxes[known_count:]),
        ]
    note: Span = ("", "")
    if any(box.entry is EntryState.CONFLICTING for box in boxes):
        note = "! conflicts", "bad"
    elif not is_responding:
        note = look.word.lower(), look.ink
    elif node.cut_off:
        note = "cut off", "bad"
    elif node.last > node.commit and snapshot.quorum.health.stops_writes:
        note = f"{node.last - node.commit:,} uncommitted", "warn"
    elif (missing := min(end, _index_to_reach(snapshot)) - node.last) >= BEHIND_MIN:
        note = f"{missing:,} behind", "warn"
    elif node.condition is NodeCondition.LEADER:
        note = "leader", "leader"
    return BoxRow((label,), tuple(boxes), (note,), is_faded=not is_responding)


def _index_to_reach(snapshot: ClusterSnapshot) -> int:
    """Return the leader's last index or, without a leader, the highest commit index.

    Another node's log can be longer, but its extra entries may be overwritten.
    """
    leader = snapshot.node(snapshot.leadership.name)
    return leader.last if leader is not None else max(node.commit for node in snapshot.managers)


def _describe_conflicts(log_cache: LogCache, snapshot: ClusterSnapshot, width: int, height: int) -> list[Line]:
    """Describe the first entries that will be overwritten, below a heading."""
    conflicts = log_cache.conflicts([node.name for node in snapshot.managers], snapshot.leadership.name)
    rows_below_heading = max(0, height - 1)
    rows = [row for row in conflicts if not row.is_overwritten][: min(CONFLICTS_DESCRIBED, rows_below_heading)]
    if not rows:
        return []
    digits = index_width(row.index for row in rows)
    lines = []
    for row in rows:
        pen = Pen(width).write(f"{last_digits(row.index, digits)} ", "bad")
        lines.append(pen.write(one_line(row.brief)).line())
    return [(("conflicting entries, to be overwritten", "bad"),), *lines]


def _describe_newest_entries(
    log_cache: LogCache, snapshot: ClusterSnapshot, end: int, width: int, count: int
) -> list[Line]:
    """Describe the newest entries, newest first. Consecutive entries that differ only in numbers share a line."""
    runs: list[list[tuple[int, int, str]]] = []
    shape = None
    manager_names = [node.name for node in snapshot.managers]
    for index, term, text in log_cache.known_entries(manager_names, snapshot.leadership.name, end, DESCRIBED_MAX):
        previous_shape = shape
        shape = term, _NUMBER.sub("", text)
        if shape != previous_shape:
            if len(runs) == count:
                break
            runs.append([])
        runs[-1].append((index, term, text))
    digits = index_width([end, *(index for run in runs for index, _, _ in run)])
    lines: list[Line] = []
    for run in runs:
        index, term, text = run[0]
        if len(run) == 1:
            more = ""
        elif run[-1][0] == end - DESCRIBED_MAX + 1:  # the run may continue beyond the entries that were read
            more = " (and more like it)"
        else:
            more = f" (+{len(run) - 1} similar)"
        pen = Pen(width).write(f"{last_digits(index, digits):>{digits}} ", term_ink(term))
        description = one_line(text)
        room = max(1, pen.room - len(more))
        indent = pen.column
        if len(description) > room and len(lines) + 1 < count:  # a second row, because the reason comes last
            first = textwrap.wrap(description, room)[0]
            lines.append(pen.write(first).line())
            pen = Pen(width).move_to(indent)
            description = description[len(first) :].lstrip()
        lines.append(pen.write(shorten(description, room)).write(more, "quiet").line())
    return lines[:count]
