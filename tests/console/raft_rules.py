"""Finds statements in one frame of the console that Raft forbids, whatever the cluster is doing."""

from __future__ import annotations

import re
from collections.abc import Iterator

from swarmtui.console.drawing.log_boxes import Box, Entry
from swarmtui.console.drawing.node_card import Standing
from swarmtui.console.panes.log_figure import LogFigure
from swarmtui.console.panes.log_grid import state_text
from swarmtui.console.panes.node_cards import card_of
from swarmtui.console.panes.status_line import StatusLine
from swarmtui.console.view import View

HELD = (Entry.COMMITTED, Entry.UNCOMMITTED, Entry.CONFLICTING)
LISTED_ENTRIES = 20


def forbidden_statements(view: View, figure: LogFigure) -> Iterator[str]:
    yield from _of_cards(view)
    yield from _of_boxes(view, figure)
    yield from _of_words(view)


def _of_cards(view: View) -> Iterator[str]:
    picture = view.picture
    cards = [card_of(node, picture, is_selected=False) for node in picture.managers]
    leaders = [card for card in cards if card.standing is Standing.LEADER]
    if len(leaders) > 1:
        yield "two nodes are drawn as the leader"
    for leader in leaders:
        if leader.note is None and sum(leader.votes) < picture.quorum.needed:
            yield f"{leader.name} leads with the votes of a minority"
    for voter in picture.voters:
        terms = [node.term for node in picture.managers if voter in node.votes]
        if len(terms) != len(set(terms)):
            yield f"{voter} votes twice in one term"


def _of_boxes(view: View, figure: LogFigure) -> Iterator[str]:
    picture = view.picture
    rows = {row.label[0][0][2:]: row.boxes for row in figure.rows}
    for position, index in enumerate(figure.indexes):
        column: dict[str, Box] = {name: boxes[position] for name, boxes in rows.items()}
        terms = {box.term for box in column.values() if box.entry is Entry.COMMITTED}
        if len(terms) > 1:
            yield f"two entries are committed at {index}"
        without = [
            name
            for name, box in column.items()
            if name in picture.voters and (box.entry is Entry.MISSING or (box.entry in HELD and box.term not in terms))
        ]
        if terms and len(picture.voters) - len(without) < picture.quorum.needed:
            yield f"entry {index} is committed on a minority: {column}"
    for name, boxes in rows.items():
        held = [box.term for box in boxes if box.entry in HELD]
        if held != sorted(held):
            yield f"terms fall along the log of {name}: {held}"


def _of_words(view: View) -> Iterator[str]:
    picture = view.picture
    header = "".join(text for text, _ in StatusLine().draw(view, 160, 1)[0])
    if (count := re.search(r"writes work · (\d+) of \d+ up, (\d+) needed", header)) and int(count[1]) < int(count[2]):
        yield f"a minority writes: {header}"
    names = [node.name for node in picture.managers]
    for row in view.log.rows(names, picture.voters, picture.leadership.name, view.log.last, LISTED_ENTRIES):
        if (count := re.fullmatch(r"committed (\d+)/(\d+)", state_text(row))) and 2 * int(count[1]) <= int(count[2]):
            yield f"entry {row.index} is listed as {count[0]}"
