"""Arranges the Raft screen. The logs are above the messages, and a large window also has cards and variables."""

from collections.abc import Sequence

from swarmtui.console.drawing.frame import FRAME_CELLS, framed, padded, titled_edge
from swarmtui.console.drawing.ink import Line, Span, one_line
from swarmtui.console.raft_screen.block import Block
from swarmtui.console.raft_screen.cards import do_cards_fit, draw_cards
from swarmtui.console.raft_screen.details import details_title, draw_details
from swarmtui.console.raft_screen.logs import draw_logs, legend
from swarmtui.console.raft_screen.messages import draw_messages, lane_names
from swarmtui.console.raft_screen.picture import Manager, RaftPicture
from swarmtui.console.raft_screen.variables import draw_variables, variables_width

WIDE = 116
CARD_ROWS = 6
TABLE_EDGES = 3  # a frame and a heading
EDGE_ROWS = TABLE_EDGES + 1  # with the row between the logs and the messages
MESSAGE_ROWS_MIN = 5  # the fields fold away before the messages have fewer
ROOMY_MESSAGE_ROWS = 8


def draw_raft_screen(picture: RaftPicture, width: int, height: int, footer: Sequence[Span] = ()) -> Block:
    """Return exactly `height` lines. The `footer` goes into the bottom edge."""
    details_rows = _details_rows(picture, width)
    message_rows = height - CARD_ROWS - len(picture.names) - TABLE_EDGES - FRAME_CELLS - details_rows - 1
    if width >= WIDE and message_rows >= ROOMY_MESSAGE_ROWS and do_cards_fit(picture, width):
        return _large(picture, width, height, details_rows, footer)
    block = _small(picture, width, height, details_rows, footer)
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


def _small(picture: RaftPicture, width: int, height: int, details_rows: int, footer: Sequence[Span]) -> Block:
    inner = width - FRAME_CELLS
    free = height - EDGE_ROWS
    managers = _managers_that_fit(picture, max(1, free - min(free // 2, MESSAGE_ROWS_MIN + details_rows + 1)), free)
    free -= len(managers)
    while details_rows > 3 and free - details_rows - 1 < ROOMY_MESSAGE_ROWS:
        details_rows -= 1
    details_rows = max(0, min(details_rows, free - MESSAGE_ROWS_MIN - 1))
    message_rows = max(0, free - (details_rows + 1 if details_rows else 0))
    title = "Logs" if len(managers) == len(picture.names) else f"Logs of {len(managers)} of {len(picture.names)}"
    logs = draw_logs(picture, managers, inner, is_brief=False)
    top, _ = framed([], width, FRAME_CELLS, [(f" {title} ", "title")], _logs_title(picture))
    block = Block(width, [top]).append_below(_between_sides(logs, width))
    return block.append_below(_messages_and_details(picture, width, message_rows, details_rows, footer, "├┤"))


def _messages_and_details(
    picture: RaftPicture, width: int, message_rows: int, details_rows: int, footer: Sequence[Span], corners: str
) -> Block:
    inner = width - FRAME_CELLS
    lanes, messages = draw_messages(picture, inner, message_rows)
    names = (*lane_names(lanes, ("─", "frame")), ("─", "frame"), (" Messages ", "title"))
    block = Block(width).add(_divider(names, _messages_footer(picture), width, corners, indent=False))
    block.append_below(_between_sides(messages, width))
    if details_rows:
        block.add(_divider(details_title(picture), (), width, "├┤"))
        block.append_below(_between_sides(Block(inner, draw_details(picture, inner, details_rows)), width))
    _, bottom = framed([], width, FRAME_CELLS, footer=footer)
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


def _divider(title: Sequence[Span], detail: Sequence[Span], width: int, corners: str, *, indent: bool = True) -> Line:
    edge = titled_edge(title, detail, width - FRAME_CELLS, "─", "frame", indent=indent)
    return (corners[0], "frame"), *edge, (corners[1], "frame")


def _large(picture: RaftPicture, width: int, height: int, details_rows: int, footer: Sequence[Span]) -> Block:
    variables = draw_variables(picture, variables_width(width // 2))
    logs_width = width - variables.width
    logs = draw_logs(picture, picture.managers, logs_width - FRAME_CELLS, is_brief=True)
    logs.width = logs_width
    trouble = _logs_title(picture) if picture.deadlock or picture.notice else []
    tables = variables.joined_with(logs.in_frame(variables.height, "Logs", trouble, legend(picture)))
    block = draw_cards(picture, width).append_below(tables)
    message_rows = height - block.height - FRAME_CELLS - (details_rows + 1 if details_rows else 0)
    return block.append_below(_messages_and_details(picture, width, message_rows, details_rows, footer, "╭╮"))
