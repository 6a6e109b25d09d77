"""Draws the managers' cards, which a large window has above the logs."""

from swarmtui.console.drawing.cluster import NO_CHIPS, ChipBand, cluster_rows, place_cards
from swarmtui.console.drawing.ink import PLAIN, Span, one_line
from swarmtui.console.drawing.node_card import Card, CardStyle
from swarmtui.console.model.node_condition import CAMPAIGNING, LOOKS, NodeCondition
from swarmtui.console.raft_screen.block import Block
from swarmtui.console.raft_screen.logs import timer_of
from swarmtui.console.raft_screen.picture import Manager, RaftPicture
from swarmtui.steps.step import NodeState, Role

CARD_WIDTH_MIN = 16
KEY_WIDTH_MAX = 12
CARD_STYLES = {
    NodeCondition.LEADER: CardStyle.LEADER,
    NodeCondition.DOUBTED: CardStyle.CANDIDATE,
    NodeCondition.FOLLOWER: CardStyle.FOLLOWER,
    NodeCondition.LEARNER: CardStyle.FOLLOWER,
    NodeCondition.PRE_CANDIDATE: CardStyle.CANDIDATE,
    NodeCondition.CANDIDATE: CardStyle.CANDIDATE,
    NodeCondition.KILLED: CardStyle.DEAD,
    NodeCondition.STOPPED: CardStyle.DEAD,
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
    band = _chip_band(picture)
    card_width, columns = place_cards([len(picture.names)], width, band.margin)
    cards = [_card(manager, picture) for manager in picture.managers]
    block = Block(width, cluster_rows([cards], width, task_rows=1, chips=band)[:-1])  # the last row is for links
    for name, x in zip(picture.names, columns, strict=True):
        block.targets += [(y, range(x, x + card_width), name) for y in range(block.height)]
    return block


def _card(manager: Manager, picture: RaftPicture) -> Card:
    look = LOOKS[manager.condition]
    style = CARD_STYLES.get(manager.condition, CardStyle.UNKNOWN)
    state = manager.state
    counts_votes = manager.condition is NodeCondition.LEADER or manager.condition in CAMPAIGNING
    votes = tuple(name in state.votes for name in state.members.voters) if state and counts_votes else ()
    words: list[Span] = []
    if state is not None and not counts_votes:
        words.append(_vote(manager, state, picture))
    note = ("cut off", "bad") if manager.is_cut_off else picture.notes.get(manager.name)
    timer = timer_of(manager, picture)
    return Card(
        name=one_line(manager.name),
        standing=style,
        role=look.word if style is CardStyle.FOLLOWER else f"{look.glyph} {look.word}",
        term=state.term if state else 0,
        timer=timer,
        votes=votes if any(votes) else (),
        note=words.pop() if words and (timer is None or note) else None,
        tasks=(note,) if note else tuple(words),
        chip=picture.chips.get(manager.name),
        is_selected=manager.name == picture.selected_node,
    )


def _vote(manager: Manager, state: NodeState, picture: RaftPicture) -> Span:
    if manager.condition is NodeCondition.DOUBTED:
        return "old term", "warn"
    if not state.vote:
        return "no vote", "quiet"
    winner = picture.states.get(state.vote)
    has_won = winner is not None and winner.role == Role.LEADER and winner.term == state.term
    if winner is not None and has_won and manager.name not in winner.votes:
        return "voted late", "quiet"
    return f"voted {one_line(state.vote)}", PLAIN
