"""Turns the lab's nodes into the console's cards."""

from swarmtui.console.drawing.cluster import cluster_rows, place_cards
from swarmtui.console.drawing.ink import CHANGED, PLAIN, Span
from swarmtui.console.drawing.log_boxes import CHANGE_MARK
from swarmtui.console.drawing.node_card import Card, CardStyle
from swarmtui.console.model.node_condition import LOOKS, NodeCondition
from swarmtui.lab.cluster import LabCluster
from swarmtui.lab.node import LabNode
from swarmtui.lab.screen.state import Changes, NodeChange, ShownNode, partition_sides
from swarmtui.lab.screen.view import Block, LabView
from swarmtui.raft.candidate import Candidate

ONE_ROW_WIDTH_MIN = 22  # a narrower card needs two rows for the node's value and what has changed
CARD_STYLES = {
    NodeCondition.LEADER: CardStyle.LEADER,
    NodeCondition.DOUBTED: CardStyle.CANDIDATE,
    NodeCondition.FOLLOWER: CardStyle.FOLLOWER,
    NodeCondition.CANDIDATE: CardStyle.CANDIDATE,
    NodeCondition.DOWN: CardStyle.DEAD,
}


def draw_cards(view: LabView, changes: Changes, width: int) -> Block:
    cluster = view.run.cluster
    sides = partition_sides(cluster)
    card_width, columns = place_cards(list(map(len, sides)), width)
    word_rows = 2 if cluster.client.requests and card_width < ONE_ROW_WIDTH_MIN else 1
    cards = [[_node_card(view, cluster.nodes[id], changes[id]) for id in side] for side in sides]
    block = Block(width, cluster_rows(cards, width, word_rows, ("", "cut off")))
    for id, x in zip((id for side in sides for id in side), columns, strict=True):
        block.targets += [(y, range(x, x + card_width), f"select_node('{id}')") for y in range(block.height - 1)]
    return block


def _node_card(view: LabView, node: LabNode, change: NodeChange) -> Card:
    cluster = view.run.cluster
    now = change.now
    leader_terms = (other.running_core.term for other in cluster.nodes.values() if other.is_leader)
    is_replaced = node.is_leader and now.term < max(leader_terms)  # a newer leader exists, unknown to this one
    condition = NodeCondition.DOUBTED if is_replaced else now.condition
    look = LOOKS[condition]
    standing = CARD_STYLES[condition]
    votes = _granting_voters(node)
    note: Span | None
    if is_replaced:
        note = ("old term", "warn")
    elif votes:
        note = None
    elif _has_voted_late(node.id, now, cluster):
        note = ("voted late", "quiet")
    elif now.vote:
        note = (f"voted {now.vote}", PLAIN)
    else:
        note = ("no vote", "quiet")
    source = _followed_node(node, cluster)
    return Card(
        name=node.id,
        standing=standing,
        role=look.word if standing is CardStyle.FOLLOWER else f"{look.glyph} {look.word}",
        term=now.term,
        votes=tuple(id in votes for id in cluster.nodes),
        note=note,
        tasks=_status_spans(node, change, has_value=bool(cluster.client.requests)),
        follows=source.id if source else "",
        is_selected=node.id == view.selected_node,
    )


def _granting_voters(node: LabNode) -> tuple[str, ...]:
    """Return the nodes that have voted for this candidate or that elected this leader, or () for any other node."""
    if node.core and isinstance(node.core.role, Candidate):
        return tuple(id for id, is_granted in node.core.role.votes.items() if is_granted)
    return node.elected_by if node.is_leader else ()


def _has_voted_late(id: str, shown: ShownNode, cluster: LabCluster) -> bool:
    """Whether this node's candidate has won without its vote."""
    candidate = cluster.nodes.get(shown.vote)
    if candidate is None or not candidate.is_leader:
        return False
    return candidate.running_core.term == shown.term and id not in candidate.elected_by


def _followed_node(node: LabNode, cluster: LabCluster) -> LabNode | None:
    """Return the leader that this node follows, or the candidate that it voted for, if they can reach each other."""
    source = cluster.nodes.get(node.core.role.leader or node.core.vote) if node.core else None
    if source is None or source is node or cluster.why_undeliverable(node.id, source.id):
        return None
    return source if source.running_core.term == node.running_core.term and _granting_voters(source) else None


def _status_spans(node: LabNode, change: NodeChange, *, has_value: bool) -> tuple[Span, ...]:
    """Return a card's status: the value of x, if `has_value` asks for it, and a stalled disk or the latest change."""
    before, now = change
    words = []
    if has_value and now.value:
        words.append((f"x={now.value}", "strong" if now.value == before.value else CHANGED))
    if node.is_stalled:
        words.append(("disk stalls", "warn"))
    elif text := _what_changed(change):
        words.append((f"{CHANGE_MARK} {text}", CHANGED))
    return tuple(words)


def _what_changed(change: NodeChange) -> str:
    """Describe the most important change in a word or two."""
    before, now = change
    if now.condition is NodeCondition.LEADER and (before.condition, before.term) != (now.condition, now.term):
        return "elected"
    if before.condition is not now.condition:
        if NodeCondition.DOWN in (before.condition, now.condition):
            return "crashed" if now.condition is NodeCondition.DOWN else "restarted"
        if before.condition is NodeCondition.LEADER:
            return "deposed"
    if before.term != now.term:
        return "new term"
    if before.vote != now.vote:
        return "new vote" if now.vote else "vote lost"
    return ""
