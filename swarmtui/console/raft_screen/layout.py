"""Arranges the Raft screen. A small window has the logs above the messages, and a large one has them side by side."""

from collections.abc import Sequence

from swarmtui.console.drawing.frame import FRAME_CELLS, framed, padded, titled_edge
from swarmtui.console.drawing.ink import Line, Span, one_line
from swarmtui.console.raft_screen.block import Block
from swarmtui.console.raft_screen.cards import do_cards_fit, draw_cards
from swarmtui.console.raft_screen.details import details_title, draw_details
from swarmtui.console.raft_screen.logs import describe_entries, draw_logs, legend
from swarmtui.console.raft_screen.messages import draw_messages, lane_names, place_lanes
from swarmtui.console.raft_screen.picture import Manager, RaftPicture
from swarmtui.console.raft_screen.variables import draw_variables

WIDE = 116
CARD_ROWS = 6
TABLE_EDGES = 3  # a frame and a heading
EDGE_ROWS = TABLE_EDGES + 1  # with the row between the logs and the messages
MESSAGE_ROWS_MIN = 5  # the fields fold away before the messages have fewer
ROOMY_MESSAGE_ROWS = 8
LEFT_WIDTH_MIN = 61
LEFT_WIDTH_MAX = 78
LEFT_SHARE = 0.42


def draw_raft_screen(picture: RaftPicture, width: int, height: int, footer: Sequence[Span] = ()) -> Block:
    """Return exactly `height` lines. The `footer` goes into the bottom edge."""
    details_rows = _details_rows(picture, width)
    side_by_side_rows = 2 * (len(picture.names) + TABLE_EDGES)
    is_large = width >= WIDE and height >= CARD_ROWS + side_by_side_rows + details_rows + FRAME_CELLS
    if is_large and do_cards_fit(picture, width):
        return _side_by_side(picture, width, height, details_rows, footer)
    block = _stacked(picture, width, height, details_rows, footer)
    del block.lines[height:]
    return block


def _details_rows(picture: RaftPicture, width: int) -> int:
    """Return how many rows the fields and the sentence need. That is the same for every step, so nothing jumps."""
    if picture.folds:
        return 4 if width < WIDE else 3
    return 1 if picture.message is not None else 0


def _logs_title(picture: RaftPicture) -> list[Span]:
    """Return the right end of the logs' top edge: what is wrong, or else how to read the cells."""
    if trouble := picture.deadlock or picture.notice:
        return [(f" {one_line(trouble)} ", "warn-fill")]
    return legend(picture)


def _messages_footer(picture: RaftPicture) -> list[Span]:
    if picture.folds:
        return [(" heartbeats folded ", "quiet")]
    count = len(picture.flights) + picture.hidden_flights
    return [(f" ╌╌▷ {count} in flight ", "strong") if count else (" none in flight ", "quiet")]


def _stacked(picture: RaftPicture, width: int, height: int, details_rows: int, footer: Sequence[Span]) -> Block:
    inner = width - FRAME_CELLS
    free = height - EDGE_ROWS
    managers = _managers_that_fit(picture, max(1, free - min(free // 2, MESSAGE_ROWS_MIN + details_rows + 1)), free)
    free -= len(managers)
    while details_rows > 3 and free - details_rows - 1 < ROOMY_MESSAGE_ROWS:
        details_rows -= 1
    details_rows = max(0, min(details_rows, free - MESSAGE_ROWS_MIN - 1))
    message_rows = max(0, free - (details_rows + 1 if details_rows else 0))
    title = "Logs" if len(managers) == len(picture.names) else f"Logs of {len(managers)} of {len(picture.names)}"
    lanes = place_lanes(picture.names, inner)
    logs = draw_logs(picture, managers, inner, is_brief=False, spaced=False)
    messages = draw_messages(picture, lanes, inner, message_rows)
    top, bottom = framed([], width, FRAME_CELLS, [(f" {title} ", "title")], _logs_title(picture), footer=footer)
    block = Block(width, [top]).append_below(_between_sides(logs, width))
    names = (*lane_names(lanes, ("─", "frame")), ("─", "frame"), (" Messages ", "title"))
    block.add(_divider(names, _messages_footer(picture), width, indent=False))
    block.append_below(_between_sides(messages, width))
    if details_rows:
        block.add(_divider(details_title(picture), (), width))
        block.append_below(_between_sides(Block(inner, draw_details(picture, inner, details_rows)), width))
    return block.add(bottom)


def _managers_that_fit(picture: RaftPicture, count: int, free_rows: int) -> Sequence[Manager]:
    """Return all managers if that leaves room for messages, and otherwise those around the one that matters most."""
    managers = picture.managers
    if len(managers) <= max(count, free_rows - MESSAGE_ROWS_MIN):
        return managers
    name = picture.selected_node
    if picture.current is not None and picture.current >= 0:
        name = picture.history.steps[picture.current].node or name
    page = picture.names.index(name) // count if name in picture.names else 0
    first = min(page * count, len(managers) - count)
    return managers[first : first + count]


def _between_sides(block: Block, width: int) -> Block:
    side = "│", "frame"
    return Block(width, [(side, *padded(line, block.width), side) for line in block.lines], block.targets)


def _divider(title: Sequence[Span], detail: Sequence[Span], width: int, *, indent: bool = True) -> Line:
    edge = titled_edge(title, detail, width - FRAME_CELLS, "─", "frame", indent=indent)
    return ("├", "frame"), *edge, ("┤", "frame")


def _side_by_side(picture: RaftPicture, width: int, height: int, details_rows: int, footer: Sequence[Span]) -> Block:
    cards = draw_cards(picture, width)
    details = Block(width)
    if details_rows:
        lines = draw_details(picture, width - FRAME_CELLS, details_rows)
        details = Block(width, framed(lines, width, details_rows + FRAME_CELLS, details_title(picture), footer=footer))
    height -= cards.height + details.height
    left_width = min(max(LEFT_WIDTH_MIN, int(width * LEFT_SHARE)), LEFT_WIDTH_MAX)
    variables = draw_variables(picture, left_width)
    left = _tall_logs(picture, left_width, height - variables.height).append_below(variables)
    right_width = width - left_width
    inner = right_width - FRAME_CELLS
    lanes = place_lanes(picture.names, inner)
    messages = Block(right_width).add(lane_names(lanes, (" ", "")))
    messages.append_below(draw_messages(picture, lanes, inner, height - TABLE_EDGES))
    right = messages.in_frame(height, "Messages", _messages_footer(picture))
    return cards.append_below(left.joined_with(right), details)


def _tall_logs(picture: RaftPicture, width: int, height: int) -> Block:
    inner = width - FRAME_CELLS
    count = len(picture.names)
    is_spaced = height - TABLE_EDGES >= 2 * count + 2
    logs = draw_logs(picture, picture.managers, inner, is_brief=True, spaced=is_spaced)
    logs.width = width
    logs.lines += [(), *describe_entries(picture, inner, height - FRAME_CELLS - logs.height - 1)]
    trouble = _logs_title(picture) if picture.deadlock or picture.notice else []
    return logs.in_frame(height, "Logs", trouble, legend(picture))
