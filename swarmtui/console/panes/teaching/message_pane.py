"""Draws the messages that a lesson's page is about: in lanes below the cards, or else as a narrow diagram."""

import attrs

from swarmtui.console.arrangement import MESSAGES
from swarmtui.console.drawing.cluster import card_middles
from swarmtui.console.drawing.frame import FRAME_CELLS
from swarmtui.console.drawing.ink import Line, Pen
from swarmtui.console.drawing.sequence_diagram import Lifelines, lane_rows, legend, sequence_diagram, text_width
from swarmtui.console.model.exchange import Exchange
from swarmtui.console.panes.base.framed_pane import FramedPane
from swarmtui.console.panes.nodes.card_layout import nodes_with_cards
from swarmtui.console.stories.lesson_messages import page_exchanges
from swarmtui.console.stories.reports import Reports
from swarmtui.console.view import View
from swarmtui.lessons.lesson import Messages

LANE_ROWS_MIN = 9  # a pane of this height and the screen's width is directly below the cards
GAP_ROWS_MAX = 1


class MessagePane(FramedPane):
    NUMBER = MESSAGES
    _messages: Messages | None = None

    def set_messages(self, messages: Messages | None) -> None:
        self._messages = messages

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        if self._messages is None:
            return []
        snapshot = view.snapshot
        reports = Reports(snapshot, view.log, view.events)
        sides = nodes_with_cards(snapshot, width, self.app.size.height)
        if sides and height >= LANE_ROWS_MIN and width == self.screen.size.width:
            middles = card_middles([[node.name for node in side] for side in sides], width)
            columns = {node.name: middles[node.name] for node in snapshot.managers}
            silent = [node.name for node in snapshot.managers if not node.condition.is_responding]
            return _lanes(self._messages, reports, Lifelines(columns, width, silent), height)
        room = max(1, height - FRAME_CELLS - 1)  # the first row has the names
        subject, rows = page_exchanges(self._messages, reports, room)
        names = [node.name for node in snapshot.managers]
        text_room = text_width(names, width - FRAME_CELLS)
        lines = sequence_diagram(names, [_without_cut_detail(row, text_room) for row in rows], width - FRAME_CELLS)
        footer = [(f" {meaning} ", "quiet") for meaning in legend(rows)]
        return self.draw_framed(lines, (width, height), "Messages", detail=[(f" {subject} ", "quiet")], footer=footer)


def _lanes(messages: Messages, reports: Reports, lifelines: Lifelines, height: int) -> list[Line]:
    """Draw as many exchanges as fit above a row with their subject and the legend."""
    height -= 1
    for room in range(height, 0, -1):
        subject, rows = page_exchanges(messages, reports, room)
        blocks = [lane_rows(row, lifelines) for row in rows]
        spare = height - sum(map(len, blocks))
        if spare >= 0:
            break
    empty = lifelines.line()
    gap = [empty] * min(GAP_ROWS_MAX, spare // max(1, len(blocks)))
    lines = [line for block in blocks for line in (*gap, *block)]
    lines += [empty] * (height - len(lines))
    footer = Pen(lifelines.width).write("   Messages ", "title").write(subject, "quiet")
    return [*lines, footer.write_right((f" {meaning}  ", "quiet") for meaning in legend(rows)).line()]


def _without_cut_detail(row: Exchange, room: int) -> Exchange:
    """Leave out an event's detail if it does not fit. A refusal keeps its reason, which is what the page is about."""
    if row.arrows or len(f"{row.text} {row.detail}") <= room:
        return row
    return attrs.evolve(row, text=row.text.removesuffix(":"), detail="")
