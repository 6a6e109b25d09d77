"""Draws the sequence diagram, the messages in flight and the client's requests."""

from __future__ import annotations

import textwrap
from itertools import islice

from swarmtui.console.drawing.ink import PLAIN, Pen, rule, term_ink
from swarmtui.console.panes.sequence_diagram import Row, sequence_diagram
from swarmtui.lab.client import Outcome
from swarmtui.lab.narration import Event, Kind, describe
from swarmtui.lab.screen.view import Block, View
from swarmtui.raft.messages import AnyMessage

EVENT_STYLES = {
    Kind.ACTION: ("●", PLAIN),
    Kind.FAULT: ("✗", "warn"),
    Kind.ELECTED: ("◆", "leader"),
    Kind.ANSWER: ("✓", "good"),
}
OUTCOME_INKS = {Outcome.PENDING: "warn", Outcome.ACKNOWLEDGED: "good", Outcome.ANSWERED: "strong"}
DIAGRAM_FIELDS = 3  # of each message


def draw_diagram(view: View, width: int, height: int) -> Block:
    newest = (event for played in reversed(view.run.played) for event in reversed(played.events))
    rows = [_row(event) for event in islice(newest, height - 1)][::-1]
    rows += [Row("", "", "")] * (height - 1 - len(rows))
    names, *lines = sequence_diagram(list(view.run.cluster.nodes), rows, width)
    pen = Pen(width).spans(names)
    return Block(width, [pen.spans(rule([(" SEQUENCE ", "title")], pen.room)).line(), *lines])


def _row(event: Event) -> Row:
    message = event.message
    if message is None:
        glyph, ink = EVENT_STYLES[event.kind]
        return Row(event.node, "", event.text, ink=ink, glyph=glyph)
    name, fields = describe(message)
    if event.kind is Kind.LOST:
        return Row(message.source, message.target, name, f"lost: {event.text}", "quiet", lost=True)
    return Row(message.source, message.target, name, " ".join(fields.split()[:DIAGRAM_FIELDS]), term_ink(message.term))


def draw_in_flight(view: View, width: int, height: int) -> Block:
    """List as many messages as fit. The selected one is always shown, with all its fields."""
    in_flight, selected = view.run.cluster.in_flight, view.message
    if selected is None:
        return Block(width).title("IN FLIGHT", "none").pad(height)
    numbers = list(in_flight)
    at = numbers.index(selected)
    block = Block(width).title("IN FLIGHT", f"↑↓ {at + 1} of {len(numbers)}")
    expanded = _message(selected, in_flight[selected], width, rows_max=height - 1, is_selected=True)
    count = height - expanded.height
    first = max(0, min(at - count // 2, len(numbers) - count))
    for number in numbers[first : first + count]:
        block.above(expanded if number == selected else _message(number, in_flight[number], width))
    return block.pad(height)


def _message(number: int, message: AnyMessage, width: int, *, rows_max: int = 1, is_selected: bool = False) -> Block:
    name, fields = describe(message)
    pen = Pen(width).write(*((f"▸{number:>2} ", "title-focus") if is_selected else (f" {number:>2} ", "quiet")))
    pen.write(f" {message.source}→{message.target} ", "strong")
    indent = pen.column
    pen.write(f"{name} ", term_ink(message.term))
    block = Block(width)
    for row in textwrap.wrap(f"{name} {fields}", width - indent, max_lines=rows_max, placeholder=" …"):
        pen.write(row.removeprefix(name).strip(), PLAIN if is_selected else "quiet")
        block.add(pen.line(), f"click_message({number})")
        pen = Pen(width).to(indent)
    return block


def draw_client(view: View, width: int, height: int) -> Block:
    """List the latest requests. With a height of 1 they share a line, newest first."""
    requests = view.run.cluster.client.requests
    spans = [(str(request), OUTCOME_INKS.get(request.outcome, "quiet")) for request in requests]
    spans = spans or [("no requests yet", "quiet")]
    if height == 1:
        pen = Pen(width).write(" CLIENT", "title")
        for text, ink in reversed(spans):
            if len(text) + 3 > pen.room:
                pen.write(" …", "quiet")
                break
            pen.skip(3).write(text, ink)
        return Block(width).add(pen.line())
    block = Block(width).title("CLIENT")
    for text, ink in spans[1 - height :]:
        block.add(Pen(width).skip().write(text, ink).line())
    return block.pad(height)
