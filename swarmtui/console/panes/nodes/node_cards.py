"""Turns what the nodes reported into cards."""

from collections.abc import Sequence

from swarmtui.console.drawing.ink import Line, Span, one_line
from swarmtui.console.drawing.node_card import Card, CardStyle
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, NodeRow
from swarmtui.console.model.node_condition import LOOKS, NodeCondition
from swarmtui.health.managers.quorum import QuorumHealth
from swarmtui.objects.constraints import ZONE_LABEL
from swarmtui.objects.states import Availability, NodeState
from swarmtui.util.durations import format_age

VOTES_SHOWN_S = 60.0  # an election is too fast to watch, so its votes and the former leader stay marked this long

CARD_STYLES = {
    NodeCondition.LEADER: CardStyle.LEADER,
    NodeCondition.DOUBTED: CardStyle.CANDIDATE,
    NodeCondition.CANDIDATE: CardStyle.CANDIDATE,
    NodeCondition.PRE_CANDIDATE: CardStyle.CANDIDATE,
}
AVAILABILITIES = {Availability.DRAIN: "drained", Availability.PAUSE: "no new tasks"}


def has_fresh_election(snapshot: ClusterSnapshot) -> bool:
    """Whether the leader took over from another a short while ago."""
    since = snapshot.leadership.since
    is_successor = snapshot.capabilities.shows_raft and len(snapshot.managers) > 1 and len(snapshot.leaders) > 1
    return is_successor and since is not None and snapshot.now - since < VOTES_SHOWN_S


def build_card(
    node: NodeRow,
    snapshot: ClusterSnapshot,
    body: tuple[Line, ...] = (),
    *,
    more_tasks: int = 0,
    is_selected: bool = False,
    arrow_ink: str = "",
) -> Card:
    source = _followed_node(node, snapshot)
    link_label = ""
    if source is not None and node.name in source.votes:
        is_recent_vote = source.condition is NodeCondition.CANDIDATE or _is_leader_new(snapshot)
        if is_recent_vote:
            link_label = f"voted for {one_line(source.name)}"
    return Card(
        name=one_line(node.name),
        standing=card_style(node.condition),
        role=role_text(node.condition),
        term=node.term if node.is_manager else 0,
        timer=node.timer[0] / node.timer[1] if node.timer and node.is_manager else None,
        timer_text="" if node.stopped_timer_s is None else f"{node.stopped_timer_s:.2f}s",
        votes=tuple(name in node.votes for name in node.electorate or snapshot.voters) if node.votes else (),
        note=_status_note(node, snapshot),
        zone=_zone(node, snapshot),
        body=body,
        more_tasks=more_tasks,
        arrow_ink=arrow_ink,
        follows="" if source is None else one_line(source.name),
        link_label=link_label,
        is_selected=is_selected,
    )


def _followed_node(node: NodeRow, snapshot: ClusterSnapshot) -> NodeRow | None:
    """Return the leader that reaches this node, or the candidate that has its vote."""
    if not node.condition.is_responding:
        return None
    for other in snapshot.managers:
        if other is not node and other.term == node.term:
            if other.condition in (NodeCondition.LEADER, NodeCondition.DOUBTED) and node.name in other.reached:
                return other
            has_voted = node.name in other.votes | other.late_votes
            if other.condition is NodeCondition.LEADER and snapshot.quorum.awaited and has_voted:
                return other
            if other.condition is NodeCondition.CANDIDATE and has_voted:
                return other
    return None


def _status_note(node: NodeRow, snapshot: ClusterSnapshot) -> Span | None:
    """Return the note for a node's card, or None to show its votes or election timer instead."""
    if not snapshot.capabilities.shows_raft:
        return _swarm_note(node)
    if node.condition.is_dead and _was_recently_leader(node, snapshot):
        return "was leader", "quiet"
    if not node.condition.is_responding:
        if node.since is None:
            return "", "quiet"
        age = format_age(snapshot.now - node.since)
        return f"{age} ago" if node.condition.is_dead else f"for {age}", "quiet"
    if node.condition is NodeCondition.DOUBTED:
        return "no quorum", "warn"
    is_asking = node.condition is NodeCondition.PRE_CANDIDATE  # the note explains why its pre-votes fail
    if node.cut_off and (len(snapshot.sides) == 1 or not node.is_manager or is_asking):
        return "cut off", "bad"
    votes = node.votes.intersection(node.electorate or snapshot.voters)
    if node.condition is NodeCondition.CANDIDATE and len(votes) >= snapshot.quorum.needed:
        return "votes sent", ""  # the votes were cast but have not arrived, or it would lead
    if node.condition is NodeCondition.LEADER and (len(votes) < snapshot.quorum.needed or not _is_leader_new(snapshot)):
        return "", ""  # its votes are unknown, or too old to be of interest
    return None


def _was_recently_leader(node: NodeRow, snapshot: ClusterSnapshot) -> bool:
    """Whether the node was leading when it was last heard, and its successor is new."""
    if not has_fresh_election(snapshot):
        return False
    name, term, _ = snapshot.leaders[-2]
    return (name, term) == (node.name, node.term)


def _is_leader_new(snapshot: ClusterSnapshot) -> bool:
    return snapshot.now - (snapshot.leadership.since or 0.0) < VOTES_SHOWN_S


def _zone(node: NodeRow, snapshot: ClusterSnapshot) -> str:
    """Return the node's zone if it explains where tasks are."""
    if node.record is None or not any(service.uses_zones for service in snapshot.services):
        return ""
    return one_line(node.record.spec.labels.get(ZONE_LABEL, ""))


def _swarm_note(node: NodeRow) -> Span:
    if change := role_change(node):
        return change, "warn"
    if node.is_manager and node.record is not None and node.record.status.state is not NodeState.READY:
        return node.record.status.state.value, "down"
    return one_line(node.address), "quiet"


def role_change(node: NodeRow) -> str:
    """Return `promoting` or `demoting` while a node's role differs from its spec, and otherwise ""."""
    if node.record is None or node.record.spec.role is node.record.role or not node.condition.is_responding:
        return ""
    return "demoting" if node.is_manager else "promoting"


def side_caption(side: Sequence[NodeRow], snapshot: ClusterSnapshot, width: int) -> str:
    """Return a caption for a side of a partition that is too small to elect a leader, or "" for any other side."""
    voters = sum(node.name in snapshot.voters and node.condition.is_responding for node in side)
    is_cut_off = len(snapshot.sides) > 1 and any(node.cut_off for node in side)
    if voters >= snapshot.quorum.needed or not (is_cut_off or snapshot.quorum.health is QuorumHealth.NO_QUORUM):
        return ""
    reason = f"a leader needs {snapshot.quorum.needed} of {len(snapshot.voters)} votes"
    texts = (f"cut off: {reason}", "cut off: too few to elect", "cut off") if is_cut_off else (reason, "no quorum")
    return next((text for text in texts if len(text) <= width and voters), texts[-1])


def card_style(condition: NodeCondition) -> CardStyle:
    if condition.is_responding:
        return CARD_STYLES.get(condition, CardStyle.FOLLOWER)
    if condition is NodeCondition.EXCLUDED:
        return CardStyle.EXCLUDED
    return CardStyle.DEAD if condition.is_dead else CardStyle.UNKNOWN


def role_text(condition: NodeCondition) -> str:
    look = LOOKS[condition]
    return look.word if card_style(condition) is CardStyle.FOLLOWER else f"{look.glyph} {look.word}"


def availability_spans(node: NodeRow) -> list[Span]:
    return [(AVAILABILITIES[node.availability], "paused")] if node.availability in AVAILABILITIES else []
