"""Draws the rows of the sequence diagram: a line for each manager, and the text of each row beside them."""

import re
from collections.abc import Sequence

import attrs

from swarmtui.console.drawing.ink import PLAIN, Line, Pen, Span, merge_spans, one_line, term_ink
from swarmtui.console.drawing.sequence_diagram import Lifelines, marked_cells
from swarmtui.console.model.exchange import Delivery, Exchange
from swarmtui.console.raft_screen.block import Block, StepTarget
from swarmtui.console.raft_screen.picture import RaftPicture
from swarmtui.console.raft_screen.picture_rows import flight_rows, past_rows
from swarmtui.console.raft_screen.summary import last_action
from swarmtui.console.step_rows.row import Row, RowKind
from swarmtui.steps.words import brief_text
from swarmtui.util.natural_order import natural_sort_key

MARGIN = 2  # for the mark of the selected row
# What the lanes leave for a row's text, unless they are at their narrowest.
TEXT_WIDTH_MIN = len("AppendEntries reply ×4: success, has 12345, in flight")
ROWS_WITH_ACTION_MIN = 5
TEXT_OFFSET = 3
LANE_WIDTHS = range(2, 13)
LARGE_HEADS = str.maketrans("▸◂▹◃", "▶◀▷◁")  # for an audience at the back of a room
LOOKS = {  # the glyph and the ink of what nodes did
    RowKind.ACTION: ("●", PLAIN),
    RowKind.CAMPAIGN: ("▲", "candidate"),
    RowKind.LEADER: ("◆", "leader"),
    RowKind.SETBACK: ("▼", "warn"),
    RowKind.FAULT: ("✗", "bad"),
    RowKind.HEAL: ("✓", "good"),
    RowKind.GAP: ("?", "quiet"),
}
BANDS = {RowKind.FAULT: "╳", RowKind.HEAL: "═"}  # across all lines, for what happens to the network


def place_lanes(names: Sequence[str], width: int) -> Lifelines:
    """Return the columns of the managers' lines, counted from the margin."""
    gaps = max(1, len(names) - 1)
    lane = (width - MARGIN - TEXT_OFFSET - TEXT_WIDTH_MIN) // gaps
    lane = min(max(lane, LANE_WIDTHS[0] + (len(names) < 10)), LANE_WIDTHS[-1])
    columns = {name: number * lane for number, name in enumerate(names)}
    return Lifelines(columns, max(columns.values(), default=0) + 1)


def lane_names(lanes: Lifelines, fill: Span) -> Line:
    """Name each line. A name that is too long for its lane gives way to its number, or to its last letters."""
    columns = list(lanes.columns.values())
    room = columns[1] - 1 if len(columns) > 1 else LANE_WIDTHS[-1]
    pen = Pen(lanes.width + LANE_WIDTHS[-1] + MARGIN)
    fits = all(len(name) <= room for name in lanes.columns)
    for name, column in lanes.columns.items():
        label = one_line(name) if fits else (re.sub(r"^\D+(?=\d+$)", "", one_line(name)))[-room:]
        if (gap := MARGIN + column - pen.column) > 0:
            pen.write(fill[0] * (gap - 1), fill[1]).skip()
        pen.write(label, "strong").skip(min(1, room + 1 - len(label)))
    return pen.line()


def draw_messages(picture: RaftPicture, width: int, height: int) -> tuple[Lifelines, Block]:
    """Draw the newest rows that fit, and below them the messages in flight. The selected row is always among them."""
    past = past_rows(picture, height - picture.expects_flights)
    flying = _flights_that_fit(flight_rows(picture), picture, height - min(len(past), max(1, height // 3)))
    selected = next((row for row in flying if picture.selected_flight and row.serial == picture.selected_flight), None)
    if selected is None and picture.current is not None:
        selected = next((row for row in past if picture.current in row.positions), None)
    room = height - max(len(flying), 1 if picture.expects_flights else 0)
    shown = _past_that_fits(past, selected, room, keeps_action=picture.is_live)
    lanes = place_lanes(_names_with_lanes(picture, shown), width)
    block = Block(width)
    for row in shown:
        is_earlier = (
            picture.marks_from < picture.position and not picture.folds and row.positions[-1] <= picture.marks_from
        )
        line = _draw_row(row, picture, lanes, width, is_selected=row is selected, is_dim=is_earlier)
        has_step = picture.folds and row.positions[-1] >= 0
        block.add(line, StepTarget(row.positions[-1]) if has_step else "")
    for row in flying:
        block.add(_draw_row(row, picture, lanes, width, is_selected=row is selected), row.serial)
    if not block.lines and picture.empty_text:
        block.add(Pen(width).skip(MARGIN).write(picture.empty_text, "quiet").line())
    down = [manager.name for manager in picture.managers if not manager.condition.is_responding]
    empty = Pen(width).skip(MARGIN).write_spans(attrs.evolve(lanes, silent=down).line()).line()
    while block.height < height:
        block.add(empty)
    return lanes, block


def _past_that_fits(rows: list[Row], selected: Row | None, room: int, *, keeps_action: bool) -> list[Row]:
    """With `keeps_action`, the user's last action stays at the top, and a row counts those that are left out."""
    first = max(0, len(rows) - room)
    if selected in rows:
        first = min(first, rows.index(selected))
    action = last_action(rows) if keeps_action and room >= ROWS_WITH_ACTION_MIN else None
    if action is None or action >= first:
        return rows[first : first + room]
    left_out = rows[action + 1 : first + 2]
    count = Row(RowKind.FOLDED, f"{len(left_out)} more rows", positions=left_out[-1].positions, down=left_out[-1].down)
    return [rows[action], count, *rows[first + 2 :]]


def _names_with_lanes(picture: RaftPicture, rows: Sequence[Row]) -> list[str]:
    """A former manager keeps its line for as long as its rows are shown."""
    names = {name for row in rows for arrow in row.arrows for name in (arrow.source, arrow.target)}
    names.update(name for row in rows for name in row.nodes)
    return sorted({*picture.names, *(names & picture.states.keys())}, key=natural_sort_key)


def _flights_that_fit(rows: Sequence[Row], picture: RaftPicture, room: int) -> Sequence[Row]:
    """Return at most `room` rows, with the selected one in their middle."""
    room = max(1, room)
    selected = next((number for number, row in enumerate(rows) if row.serial == picture.selected_flight), 0)
    first = max(0, min(selected - room // 2, len(rows) - room))
    return rows[first : first + room]


def _draw_row(
    row: Row, picture: RaftPicture, lanes: Lifelines, width: int, *, is_selected: bool, is_dim: bool = False
) -> Line:
    pen = Pen(width).write("▸" if is_selected else " ", "key").move_to(MARGIN)
    text_ink, arrow_ink = ("quiet", "quiet") if is_dim else _inks(row)
    pen.write_spans(_lane_cells(row, attrs.evolve(lanes, silent=row.down), arrow_ink)).skip(TEXT_OFFSET - 1)
    count = f" ×{len(row.arrows)}" if len(row.arrows) > 1 and not row.entries else ""
    pen.write(one_line(row.text + count), "title-focus" if is_selected else text_ink)
    for entry in row.entries:
        colour = picture.value_colours.get(entry.value) if entry.key == picture.key else None
        is_of_other_key = bool(entry.key and picture.key) and entry.key != picture.key
        text = one_line(brief_text(entry, names_key=is_of_other_key))
        pen.skip().write(*((f" {text} ", f"value-{colour}-fill") if colour else (text, text_ink)))
    if row.detail:
        pen.write(" " if row.entries else ": ", text_ink)
        pen.write(one_line(row.detail), "quiet" if is_dim else _detail_ink(row))
    if row.rounds > 1 and row.kind not in (RowKind.GAP, RowKind.FOLDED):
        pen.write(f", {row.rounds} times", "quiet")
    return pen.line()


def _inks(row: Row) -> tuple[str, str]:
    """Return the inks of a row's text and of its arrows. An arrow has the colour of its term."""
    if row.kind in LOOKS:
        return LOOKS[row.kind][1], LOOKS[row.kind][1]
    if row.kind is RowKind.FOLDED:
        return "quiet", "quiet"
    delivery = row.arrows[0].delivery
    if delivery is Delivery.LOST:
        return "quiet", "error"
    return ("strong", "strong") if delivery is Delivery.UNKNOWN else (PLAIN, term_ink(row.term))


def _detail_ink(row: Row) -> str:
    if row.arrows and row.arrows[0].delivery is Delivery.LOST:
        return "error"
    return "warn" if row.kind is RowKind.REFUSAL else "quiet"


def _lane_cells(row: Row, lanes: Lifelines, ink: str) -> Line:
    if row.kind in BANDS and not any(name in lanes.columns for name in row.nodes):
        return ((BANDS[row.kind] * lanes.width, ink),)
    glyph = LOOKS[row.kind][0] if row.kind in LOOKS else ""
    exchange = Exchange(ink=ink, arrows=tuple(row.arrows), nodes=tuple(row.nodes), glyph=glyph)
    return merge_spans((mark.translate(LARGE_HEADS), mark_ink) for mark, mark_ink in marked_cells(exchange, lanes))
