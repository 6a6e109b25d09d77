"""Draws the nodes, one per row, with their logs aligned as in the paper's figures."""

from __future__ import annotations

from swarmtui.console.drawing.ink import PLAIN, Pen, Span, term_ink
from swarmtui.lab.node import Node
from swarmtui.lab.screen.view import Block, View
from swarmtui.raft.entries import Entry, EntryKind

GLYPHS = {"leader": "◆", "follower": "○", "candidate": "▲", "down": "✗"}
SHORT_HEADINGS = ("term ", "vote ", "commit ", "x    ", "next ", "match ")
FULL_HEADINGS = ("currentTerm  ", "votedFor  ", "commitIndex  ", "applied x  ", "nextIndex  ", "matchIndex  ")
LOG_HEADING = "← log index"
NAME_WIDTH = 17


def draw_nodes(view: View, width: int, *, wide: bool, spaced: bool) -> Block:
    nodes = view.run.cluster.nodes
    # nextIndex and matchIndex are those of the selected node if it leads, and otherwise of the newest leader.
    leaders = [node for node in nodes.values() if node.is_leader]
    leader = max(leaders, key=lambda node: (node.id == view.node, node.running.term), default=None)
    headings = FULL_HEADINGS if wide else SHORT_HEADINGS
    pen = Pen(width).field(" NODES", NAME_WIDTH, "title").write("".join(headings), "quiet")
    cells = {id: [_cell(node, entry, wide) for entry in node.entries] for id, node in nodes.items()}
    columns = _log_columns(list(cells.values()), pen.room)
    for index, cell_width in columns.items():
        pen.field(str(index).center(cell_width), cell_width + 1, "quiet")
    if pen.room >= len(LOG_HEADING):
        pen.write(LOG_HEADING, "quiet")
    block = Block(width).add(pen.line())
    for id, node in nodes.items():
        role = node.core.role.kind.value if node.core else "down"
        pen = Pen(width).write(*((f"▸{id} ", "title-focus") if id == view.node else (f" {id} ", "strong")))
        pen.write(f" {GLYPHS[role]} {role}", role).to(NAME_WIDTH)
        for heading, (text, ink) in zip(headings, _state(node, leader), strict=True):
            pen.field(text, len(heading), ink if node.core else "quiet")
        if len(cells[id]) < min(columns, default=0):
            pen.write(f"← ends at {len(cells[id])}", "quiet")
        for index, cell_width in columns.items():
            for text, ink in cells[id][index - 1 : index]:
                pen.write(text.center(cell_width), ink).skip()
        block.add(pen.line(), f"select_node('{id}')")
        if spaced:
            block.add(())
    return block


def _state(node: Node, leader: Node | None) -> list[Span]:
    ballot = node.core or node.disk.hard_state
    progress = leader.running.progress.get(node.id) if leader else None
    return [
        (str(ballot.term), term_ink(ballot.term)),
        (ballot.vote or "–", PLAIN),
        (str(node.core.log.commit) if node.core else "–", PLAIN),
        (node.value if node.core else "–", "strong"),
        (str(progress.next) if progress else "", PLAIN),
        (str(progress.match) if progress else "", PLAIN),
    ]


def _cell(node: Node, entry: Entry, wide: bool) -> Span:
    """An entry is solid once its node knows that it is committed, and starred until it is on disk."""
    text = f"t{entry.term}"
    if entry.kind is EntryKind.TRANSACTIONS:
        text += f" x={entry.data.decode()}"
    elif wide:
        text += " no-op" if entry.kind is EntryKind.NOOP else " config"
    if not node.disk.holds(entry.index, entry.term):
        text += "*"
    commit = node.core.log.commit if node.core else node.machine.index  # what it had applied before it crashed
    return f" {text} " if wide else text.center(4), term_ink(entry.term, fill=entry.index <= commit, cell=True)


def _log_columns(logs: list[list[Span]], room: int) -> dict[int, int]:
    """Return the width of each of the last indexes that fit."""
    columns = {}
    for index in range(max(map(len, logs)), 0, -1):
        width = max(len(log[index - 1][0]) for log in logs if len(log) >= index)
        room -= width + 1
        if room < 0:
            break
        columns[index] = width
    return dict(sorted(columns.items()))
