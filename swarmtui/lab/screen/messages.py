"""Draws the delivered messages and those in flight as one sequence diagram, and the client's requests."""

import textwrap

import attrs

from swarmtui.console.drawing.frame import FRAME_CELLS
from swarmtui.console.drawing.ink import PLAIN, Line, term_ink
from swarmtui.console.drawing.sequence_diagram import sequence_diagram
from swarmtui.console.model.exchange import Arrow, Delivery, Exchange, event_at, messages
from swarmtui.lab.client import LabRequest, RequestOutcome
from swarmtui.lab.narration import LabEvent, LabEventKind, name_and_fields, summary
from swarmtui.lab.screen.view import Block, LabView
from swarmtui.raft.messages import AnyMessage

EVENT_STYLES = {
    LabEventKind.ACTION: ("●", PLAIN),
    LabEventKind.FAULT: ("✗", "warn"),
    LabEventKind.STOPPED: ("✗", "warn"),
    LabEventKind.ELECTED: ("◆", "leader"),
    LabEventKind.ANSWER: ("●", "strong"),
}
OUTCOME_INKS = {RequestOutcome.PENDING: "warn", RequestOutcome.ACKNOWLEDGED: "good", RequestOutcome.ANSWERED: "strong"}
FIELDS_FROM_WIDTH = 70  # a narrower diagram shows a summary of each message instead of its fields
DIAGRAM_FIELDS = 3  # fields shown per message
FIELD_ROWS_MAX = 3  # rows for the selected message's fields


def draw_messages(view: LabView, width: int, height: int) -> Block:
    """Draw past events, oldest first, then as many messages in flight as fit, and the fields of the selected one."""
    run = view.run
    in_flight = view.run.cluster.in_flight
    inner_width = width - FRAME_CELLS
    selected = None if view.is_paging else view.selected_message
    fields = [] if selected is None else _field_lines(in_flight[selected], inner_width, height // 3)
    rows_max = height - FRAME_CELLS - 1 - len(fields)
    numbers = list(in_flight)
    count = max(1, rows_max - 1 - rows_max // 3)  # leave about a third of the rows to past events
    first = 0
    if selected is not None:  # scroll so that the selected message is in the middle
        first = max(0, min(numbers.index(selected) - count // 2, len(numbers) - count))
    numbers = numbers[first : first + count]
    rows = _past_event_rows(view, inner_width, rows_max - len(numbers))
    actions = [""] * len(rows) + [f"click_message({number})" for number in numbers]
    rows += [_in_flight_row(in_flight[number], inner_width, is_selected=number == selected) for number in numbers]
    rows += [Exchange()] * (rows_max - len(rows))
    heading, *lines = sequence_diagram(list(run.cluster.nodes), rows, inner_width)
    block = Block(width).add(heading)
    for row_number, line in enumerate([*lines, *fields]):
        block.add(line, actions[row_number] if row_number < len(actions) else "")
    footer = [(f" ╌╌▹ {len(in_flight)} in flight ", "strong")] if in_flight else [(" none in flight ", "quiet")]
    return block.in_frame(height, "Messages", footer=footer)


def _past_event_rows(view: LabView, width: int, count: int) -> list[Exchange]:
    """Return rows for the newest events. Events of earlier moves are dim, or hidden when paging through a scene."""
    played = view.run.played
    highlight_start = view.highlight_start
    first = highlight_start if view.is_paging and view.result_before_switch is None else 0
    rows: list[Exchange] = []  # newest first
    for position in reversed(range(first, len(played))):
        for event in reversed(played[position].events):
            if len(rows) == count:
                return rows[::-1]
            row = _event_row(event, width)
            rows.append(row if position >= highlight_start else attrs.evolve(row, ink="quiet"))
    return rows[::-1]


def _event_row(event: LabEvent, width: int) -> Exchange:
    message = event.message
    if message is None:
        glyph, ink = EVENT_STYLES[event.kind]
        return event_at(event.node, event.text, ink=ink, glyph=glyph)
    if event.kind is LabEventKind.LOST:
        row = _message_row(message, width, Delivery.LOST)
        cause = f"({event.text})" if row.detail else ""
        return attrs.evolve(row, text=f"lost: {row.text}", detail=cause, ink="quiet")
    return _message_row(message, width, Delivery.ARRIVED)


def _message_row(message: AnyMessage, width: int, delivery: Delivery) -> Exchange:
    """Return a message's row. A wide pane shows its fields, named as in the Raft paper. A narrow one summarises it."""
    if width >= FIELDS_FROM_WIDTH:
        name, fields = name_and_fields(message)
    else:
        name = summary(message)
        fields = ""
    arrow = Arrow(message.source, message.target, delivery)
    return messages(name, [arrow], term_ink(message.term), " ".join(fields.split()[:DIAGRAM_FIELDS]))


def _in_flight_row(message: AnyMessage, width: int, *, is_selected: bool) -> Exchange:
    row = attrs.evolve(_message_row(message, width, Delivery.UNKNOWN), ink="strong")
    return attrs.evolve(row, text=f"▸ {row.text}", ink="title-focus") if is_selected else row


def _field_lines(message: AnyMessage, width: int, rows_max: int) -> list[Line]:
    text = " ".join(name_and_fields(message))
    rows = textwrap.wrap(text, width - 1, max_lines=min(FIELD_ROWS_MAX, rows_max), placeholder=" …")
    return [((f" {row}", PLAIN),) for row in rows]


def request_line(request: LabRequest) -> Line:
    if request.harm:
        return (f"{request.action}: ", PLAIN), (f"{request.result}, {request.harm}", "bad")
    return (f"{request.action}: ", PLAIN), (request.result, OUTCOME_INKS.get(request.outcome, "quiet"))
