"""Draws the managers' cards, which a large window has above the logs."""

from itertools import chain

from swarmtui.console.drawing.cluster import NO_CHIPS, ChipBand, cluster_rows, place_cards
from swarmtui.console.drawing.ink import PLAIN, Span, one_line
from swarmtui.console.drawing.node_card import Card, CardStyle
from swarmtui.console.model.node_condition import CAMPAIGNING, LOOKS, NodeCondition
from swarmtui.console.raft_screen.block import Block
from swarmtui.console.raft_screen.logs import timer_of, trouble_of
from swarmtui.console.raft_screen.picture import Manager, RaftPicture
from swarmtui.steps.step import Role

CARD_WIDTH_MIN = 16
KEY_WIDTH_MAX = 12
CARD_STYLES = {
    NodeCondition.LEADER: CardStyle.LEADER,
    NodeCondition.DOUBTED: CardStyle.CANDIDATE,
    NodeCondition.FOLLOWER: CardStyle.FOLLOWER,
    NodeCondition.LEARNER: CardStyle.FOLLOWER,
    NodeCondition.PRE_CANDIDATE: CardStyle.CANDIDATE,
    NodeCondition.CANDIDATE: CardStyle.CANDIDATE,
    NodeCondition.WORKER: CardStyle.FOLLOWER,
}


def _chip_band(picture: RaftPicture) -> ChipBand:
    if not picture.chips:
        return NO_CHIPS
    key = one_line(picture.key)[:KEY_WIDTH_MAX]
    return ChipBand(1, key, len(f" {key} "))


def do_cards_fit(picture: RaftPicture, width: int) -> bool:
    card_width, _ = place_cards([len(picture.names)], width, KEY_WIDTH_MAX + 2)
    return bool(picture.names) and card_width >= CARD_WIDTH_MIN


def draw_cards(picture: RaftPicture, width: int) -> Block:
    """Draw the cards, with a wall between the sides of a partition."""
    band = _chip_band(picture)
    card_width, columns = place_cards([len(side) for side in picture.sides], width, band.margin)
    cards = {manager.name: _card(manager, picture) for manager in picture.managers}
    sides = [[cards[name] for name in side] for side in picture.sides]
    block = Block(width, cluster_rows(sides, width, task_rows=1, chips=band)[:-1])  # the last row is for links
    for name, x in zip(chain(*picture.sides), columns, strict=True):
        block.targets += [(y, range(x, x + card_width), name) for y in range(block.height)]
    return block


def _card(manager: Manager, picture: RaftPicture) -> Card:
    look = LOOKS[manager.condition]
    style = CardStyle.DEAD if manager.condition.is_dead else CARD_STYLES.get(manager.condition, CardStyle.UNKNOWN)
    state = manager.state
    # A leader's votes are in the row of its election, because the voters may have changed since.
    is_campaigning = manager.condition in CAMPAIGNING
    votes = tuple(name in state.votes for name in state.members.voters) if state and is_campaigning else ()
    note = trouble_of(manager, picture) or _open_vote(manager, picture)
    return Card(
        name=one_line(manager.name),
        standing=style,
        role=look.word if style is CardStyle.FOLLOWER else f"{look.glyph} {look.word}",
        term=state.term if state else 0,
        timer=timer_of(manager, picture),
        votes=votes if any(votes) else (),
        tasks=(note,) if note else (),
        chip=picture.chips.get(manager.name),
        is_selected=manager.name == picture.selected_node,
    )


def _open_vote(manager: Manager, picture: RaftPicture) -> Span | None:
    """Name the candidate for which the manager has voted, until it knows who has won."""
    state = manager.state
    if state is None or state.leader or state.vote in ("", manager.name):
        return None
    candidate = picture.states.get(state.vote)
    if candidate is None or candidate.role != Role.CANDIDATE or candidate.term != state.term:
        return None
    return f"voted {one_line(state.vote)}", PLAIN
