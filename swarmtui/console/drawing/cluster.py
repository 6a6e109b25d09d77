"""Draws a row of node cards, with a divider at each network partition and each leader's links below."""

from collections.abc import Sequence
from itertools import chain, repeat
from typing import NamedTuple

from rich.cells import cell_len

from swarmtui.console.drawing.ink import Line, Pen, Span, fit_to_width, merge_spans
from swarmtui.console.drawing.node_card import CARD_ROWS, CARD_WIDTH_MIN, Card, CardStyle, node_card

CARD_WIDTH_MAX = 26
ROOMY_CARD_WIDTH = 18
LINK_LABEL_MARGIN = 5  # a link's label is at least this much narrower than a card, for its spaces and the line's ends
WALL = "╳"

Sides = Sequence[Sequence[Card]]


class ChipBand(NamedTuple):
    """The `height` rows of the cards that have their chips. With a `margin`, the `key` is named left of them."""

    height: int = 0
    key: str = ""
    margin: int = 0


NO_CHIPS = ChipBand()


def place_cards(sides: Sequence[int], width: int, margin: int = 0) -> tuple[int, list[int]]:
    """Return the card width and each card's column, given the number of cards on each side of a partition.

    At least `margin` cells stay free on the left. A width below `CARD_WIDTH_MIN` means that the cards do not fit.
    """
    count = max(1, sum(sides))
    walls = len(sides) - 1
    # Try ever tighter spacings. `gap` cells separate two cards, and `wall` cells the sides of a partition.
    for gap, wall, card_width_min in ((2, 6, ROOMY_CARD_WIDTH), (1, 3, CARD_WIDTH_MIN + 1), (0, 1, 0)):
        between = gap * (count - 1 - walls) + wall * walls
        card_width = min(CARD_WIDTH_MAX, (width - margin - between) // count)
        if card_width >= card_width_min:
            break
    column = max(margin, (width - between - card_width * count) // 2)
    columns = []
    for size in sides:
        columns += [column + position * (card_width + gap) for position in range(size)]
        column += size * (card_width + gap) - gap + wall
    return card_width, columns


def card_middles(sides: Sequence[Sequence[str]], width: int, margin: int = 0) -> dict[str, int]:
    """Return the column of the middle of each card, given the nodes' names on each side of a partition."""
    card_width, columns = place_cards([len(side) for side in sides], width, margin)
    return {name: column + card_width // 2 for name, column in zip(chain(*sides), columns, strict=True)}


def cluster_rows(
    sides: Sides, width: int, task_rows: int = 0, captions: Sequence[str] = (), chips: ChipBand = NO_CHIPS
) -> list[Line]:
    """Draw the cards, and below each side of a partition its links, or its caption if it has no links."""
    card_width, columns = place_cards([len(side) for side in sides], width, chips.margin)
    pens = [Pen(width) for _ in range(CARD_ROWS + chips.height + task_rows + 1)]
    if chips.margin:
        chip_row = CARD_ROWS - 1 + chips.height // 2  # CARD_ROWS includes the bottom edge
        pens[chip_row].move_to(columns[0] - cell_len(chips.key) - 1).write(chips.key, "strong")
    first = 0
    for side, caption in zip(sides, chain(captions, repeat("")), strict=False):
        side_columns = columns[first : first + len(side)]
        if first:
            space = side_columns[0] - columns[first - 1] - card_width
            wall = WALL if space % 2 else WALL * 2  # so that it can be centred exactly
            for pen in pens:
                pen.move_to(side_columns[0] - (space + len(wall)) // 2).write(wall, "bad")
        for card, column in zip(side, side_columns, strict=True):
            for pen, line in zip(pens, node_card(card, card_width, task_rows, chips.height), strict=False):
                pen.move_to(column).write_measured(line, card_width)
        if any(card.follows for card in side):
            pens[-1].move_to(side_columns[0]).write_spans(
                _draw_links(side, [column - side_columns[0] for column in side_columns], card_width)
            )
        elif side:
            room = side_columns[-1] + card_width - side_columns[0]
            pens[-1].move_to(side_columns[0]).write(fit_to_width(caption.center(room), room), "bad")
        first += len(side)
    return [pen.line() for pen in pens]


def _draw_links(cards: Sequence[Card], columns: Sequence[int], card_width: int) -> Line:
    """Draw the links between cards. The arrows point in the direction of AppendEntries and RequestVote."""
    cells: list[Span] = [(" ", "")] * (columns[-1] + card_width)
    middles = {card.name: column + card_width // 2 for card, column in zip(cards, columns, strict=True)}
    for source in sorted(cards, key=lambda card: card.standing is CardStyle.LEADER):
        linked = [card for card in cards if card.follows == source.name and card is not source]
        if not linked:
            continue
        is_leader = source.standing is CardStyle.LEADER
        origin = middles[source.name]
        ink = "link" if is_leader else "warn"
        ends = sorted(chain([origin], (middles[card.name] for card in linked)))
        cells[ends[0] : ends[-1]] = [("─" if is_leader else "╌", ink)] * (ends[-1] - ends[0])
        for end in ends:
            left_corner, junction, right_corner = tuple("┖┸┚" if end == origin else "╰┴╯")
            if end == ends[0]:
                cells[end] = left_corner, ink
            elif end == ends[-1]:
                cells[end] = right_corner, ink
            else:
                cells[end] = junction, ink
        for card in linked:
            middle = middles[card.name]
            labels = card.link_label, card.link_label.partition(" ")[0]
            label = next((f" {text} " for text in labels if 0 < len(text) <= card_width - LINK_LABEL_MARGIN), "")
            text = label or ("◂" if middle < origin else "▸")
            start = middle + 1 if middle < origin else middle - len(text)
            cells[start : start + len(text)] = [(letter, ink) for letter in text]
    return merge_spans(cells)
