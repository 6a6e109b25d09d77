"""Parses the text of one console frame and finds statements that Raft rules out in any cluster state."""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from swarmtui.console.panes.bars.status_line import StatusLine
from swarmtui.console.panes.nodes.node_strip import NodeStrip
from swarmtui.console.panes.raft_log.log_figure import log_figure
from swarmtui.console.panes.raft_log.log_table import state_text
from swarmtui.console.view import View

WIDTH = 180  # wide enough that nothing is abbreviated
LISTED_ENTRIES = 20
CARD_TOP = re.compile(r"[╭┏╔]\S (\w+) \S+?[╮┓╗]")
BOX = re.compile(r"\[\s*\d+\]|\(\s*\d+\)|!\s*\d+!|[·?▤]")


class Frame(NamedTuple):
    """The text of the header, the cards, the figure of the log and the states in the list of entries."""

    header: str
    cards: str
    log: str
    states: str


def frame_of(view: View) -> Frame:
    snapshot = view.snapshot
    names = [node.name for node in snapshot.managers]
    rows = view.log.rows(names, snapshot.voters, snapshot.leadership.name, view.log.last_index, LISTED_ENTRIES)
    panes = StatusLine().draw(view, WIDTH, 1), NodeStrip().draw(view, WIDTH, 7), log_figure(view, 76, 8).lines
    texts = ("\n".join("".join(text for text, _ in line) for line in lines) for lines in panes)
    return Frame(*texts, "\n".join(map(state_text, rows)))


def forbidden_statements(frame: Frame, voters: Sequence[str]) -> Iterator[str]:
    cards = _cards(frame.cards)
    yield from _of_leaders(frame.header, cards)
    yield from _of_votes(cards, len(voters))
    yield from _of_boxes(frame.log, voters)
    for copies, of in re.findall(r"committed (\d+)/(\d+)", frame.states):
        if 2 * int(copies) <= int(of):
            yield f"an entry is listed as committed on {copies} of {of}"


def _cards(text: str) -> dict[str, str]:
    """Return the text of each card, by node name."""
    lines = text.strip("\n").splitlines()
    return {
        top[1]: "\n".join(line[top.start() : top.end()] for line in lines[1:-1]) for top in CARD_TOP.finditer(lines[0])
    }


def _term(card: str) -> int:
    return int(found[1]) if (found := re.search(r" term (\d+) ", card)) else 0


def _of_leaders(header: str, cards: dict[str, str]) -> Iterator[str]:
    leaders = [(name, _term(card)) for name, card in cards.items() if "LEADER " in card]
    named = [(name, int(term)) for name, term in re.findall(r"(\w+) leads term (\d+)", header)]
    if len(leaders) > 1:
        yield "two nodes are drawn as the leader"
    elif cards and named != leaders:
        yield f"the header names {named} as the leader, and the cards show {leaders}"
    if "writes work" in header:
        count = re.search(r"(\d+) of (\d+) managers", header)
        if not named or count is None or 2 * int(count[1]) <= int(count[2]):
            yield "writes work without a leader that has a majority"
    claims = Counter(_term(card) for card in cards.values() if "LEADER" in card)
    yield from (f"term {term} has two leaders" for term, count in claims.items() if count > 1)


def _of_votes(cards: dict[str, str], voter_count: int) -> Iterator[str]:
    cast: Counter[int] = Counter()
    for name, card in cards.items():
        tallies = re.findall(r"(won) (\d+) of (\d+) votes", card)
        tallies += [("has", count, voter_count) for count in re.findall(r"(\d+)(?: votes?)?, needs", card)]
        for verb, count, voters in tallies:
            cast[_term(card)] += int(count)
            if verb == "won" and 2 * int(count) <= int(voters):
                yield f"{name} won with the votes of a minority"
            if cast[_term(card)] > int(voters):
                yield f"a node votes twice in term {_term(card)}"


def _of_boxes(log: str, voters: Sequence[str]) -> Iterator[str]:
    labelled = (line[2:].partition(" ") for line in log.splitlines()[1:])
    rows = {name: BOX.findall(boxes) for name, _, boxes in labelled if name.isalnum()}
    for column in zip(*rows.values(), strict=True):
        terms = {box[1:-1] for box in column if box.startswith("[")}
        if len(terms) > 1:
            yield f"two entries are committed at one index: {column}"
        without = sum(
            name in voters and box not in "?▤" and box[1:-1] not in terms
            for name, box in zip(rows, column, strict=True)
        )
        if terms and 2 * (len(voters) - without) <= len(voters):
            yield f"an entry is committed on a minority: {column}"
    for name, boxes in rows.items():
        held = [int(box[1:-1]) for box in boxes if len(box) > 1]
        if held != sorted(held):
            yield f"terms fall along the log of {name}: {held}"
