"""Draws the managers' real messages below their cards, as they travel.

From the top, it has two lines that count votes and copies, two for the routine messages, the latest rows, and a legend.
The counts come first, because a notification covers the bottom of the screen.
"""

from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise

import attrs
from textual.geometry import Region

from swarmtui.console.drawing.ink import Line, Pen, Span
from swarmtui.console.drawing.sequence_diagram import Lifelines, lane_rows, single_lane_row
from swarmtui.console.keys.table import KeyHints
from swarmtui.console.model.cluster_snapshot import NodeRow
from swarmtui.console.model.exchange import Delivery, Exchange
from swarmtui.console.panes.nodes.message_counts import election_line, entry_line
from swarmtui.console.panes.nodes.message_rows import fate, newest_exchanges, routine_exchanges
from swarmtui.console.view import View

LEGEND_ROWS = 1
SPARE_ROW_HEIGHT = 14  # from this height, a row above the legend stays empty, because a notification covers both
PRESENT = " now"
FATE_INKS = {Delivery.UNKNOWN: "quiet", Delivery.LOST: "error"}


def lifelines_below(sides: Sequence[Sequence[NodeRow]], cards: Mapping[str, Region], width: int) -> Lifelines:
    nodes = [*side for side in sides]
    columns = {node.name: cards[node.name].x + cards[node.name].width // 2 for node in nodes}
    walls = [(cards[left[-1].name].right + cards[right[0].name].x) // 2 for left, right in pairwise(sides)]
    silent = [node.name for node in nodes if not node.condition.is_responding]
    return Lifelines(columns, width, silent, walls)


def message_diagram(view: View, lifelines: Lifelines, height: int, key_hint: KeyHints) -> list[Line]:
    messages = view.messages
    snapshot = view.snapshot
    width = lifelines.width
    counts = [election_line(messages.counts, snapshot, width), entry_line(messages, snapshot, view.log, width)]
    if not messages.rows:
        counts = [Pen(width).skip().write(text, "quiet").line() for text in _hint(view, key_hint)]
    routine = routine_exchanges(messages, snapshot)
    lines = [line or lifelines.line() for line in counts]
    lines += [_routine_line(exchange, lifelines) for exchange in routine]

    spare = [lifelines.line()] if height >= SPARE_ROW_HEIGHT else []
    room = height - len(lines) - len(spare) - LEGEND_ROWS
    rows: list[Line] = []
    drawn = list(routine)
    for exchange in newest_exchanges(messages, snapshot):
        block = _lines_of(exchange, lifelines)
        if len(rows) + len(block) > room:
            break
        rows[:0] = block
        drawn.append(exchange)
    rows += [lifelines.line()] * (room - len(rows))
    return [*lines, *rows, *spare, _legend(drawn, width)][: max(0, height)]


def _routine_line(exchange: Exchange, lifelines: Lifelines) -> Line:
    """Say in the margin, if that is free, that this row is of the present, although earlier messages are below it."""
    line = single_lane_row(exchange, lifelines)
    (margin, ink), *rest = line
    if exchange.arrows and margin.startswith(" " * len(f"{PRESENT} ")):
        return (PRESENT, "quiet"), (margin[len(PRESENT) :], ink), *rest
    return line


def _lines_of(exchange: Exchange, lifelines: Lifelines) -> list[Line]:
    """Draw the messages of each fate on a line of their own, with a label that names that fate."""
    if not exchange.arrows:
        return lane_rows(exchange, lifelines)
    lines = []
    for delivery in Delivery:
        arrows = tuple(arrow for arrow in exchange.arrows if arrow.delivery is delivery)
        part = attrs.evolve(exchange, arrows=arrows)
        if delivery in FATE_INKS:
            detail = f"{exchange.detail} {fate(arrows)}".lstrip()
            part = attrs.evolve(part, detail=detail, ink=FATE_INKS[delivery])
        if arrows:
            lines += lane_rows(part, lifelines)
    return lines


def _hint(view: View, key_hint: KeyHints) -> tuple[str, str]:
    """Return the two lines that an empty diagram has in place of the counts."""
    if view.messages.refusal:
        problem, _, advice = view.messages.refusal.partition("\n")
        return problem, advice
    if view.held_at is not None and not view.messages.is_watched:
        return "No messages are known for this time.", "The managers report them only while this diagram is open."
    heading = "Votes and your writes appear here, as the managers send them."
    if view.watch or view.held_at is not None:
        return heading, ""
    keys = (
        key_hint("key.write", "{} writes a colour"),
        key_hint("target.kill", "{} kills a node"),
        key_hint("pace.slower", "{} slows the messages down"),
    )
    return heading, ", ".join(filter(None, keys))


def _legend(exchanges: Iterable[Exchange], width: int) -> Line:
    arrows = [*exchange.arrows for exchange in exchanges]
    deliveries = {arrow.delivery for arrow in arrows}
    items: list[list[Span]] = [[("● sender", "quiet")], [("─▶ arrived", "quiet")]]
    if any(arrow.progress < 1 for arrow in arrows):
        items.append([(" ▶", "title-focus"), (" on its way", "quiet")])
    if Delivery.LOST in deliveries:
        items.append([("┄✗ lost", "quiet")])
    if Delivery.UNKNOWN in deliveries:
        items.append([("╌▷ not known to have arrived", "quiet")])
    items.append([("time runs down", "quiet")])
    pen = Pen(width)
    for item in items:
        if sum(len(text) for text, _ in item) + len("  ") <= pen.room:
            pen.skip().write_spans(item).skip()
    return pen.line()
