"""Words the two lines above the live diagram: the votes of the latest election, and the copies of the latest entry."""

from collections.abc import Sequence

import attrs

from swarmtui.console.drawing.ink import Line, Pen, Span, line_width
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, NodeRow
from swarmtui.console.model.log_cache import LogCache
from swarmtui.console.model.messages.counts import Count, Counts
from swarmtui.console.model.messages.live_messages import LiveMessages
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.panes.nodes.message_rows import value_span
from swarmtui.explain.explanation import natural_order
from swarmtui.objects.membership import majority

RECEIVED = "; votes received: "
CONFIRMED = " copies confirmed: "
COMMITTED: Span = " committed ", "good-fill"
NOT_COMMITTED: Span = " not committed ", "warn-fill"
NEVER_COMMITTED: Span = " never committed ", "bad-fill"


def election_line(counts: Counts, snapshot: ClusterSnapshot, width: int) -> Line:
    """Count a pre-vote only while nobody leads, because a node that is cut off holds one after another."""
    pre_vote = counts.pre_vote
    if pre_vote is not None and pre_vote.topic.term > counts.highest_term and not snapshot.leadership.name:
        heading = f"{pre_vote.topic.hub} asks who would vote for it in term {pre_vote.topic.term}"
        return _line([(heading, "strong")], _shares(pre_vote, ": "), width)
    if not counts.votes:
        return ()
    term = counts.votes[0].topic.term
    if winner := next((count for count in counts.votes if count.has_majority), None):
        return _line([(f"{winner.topic.hub} won term {term}", "strong")], _shares(winner, RECEIVED), width)
    if len(counts.votes) == 1:
        (count,) = counts.votes
        return _line([(f"{count.topic.hub} asks for votes in term {term}", "strong")], _shares(count, RECEIVED), width)
    rivals = ", ".join(f"{count.topic.hub} has {len(count.voters_that_agreed)}" for count in counts.votes)
    heading = f"{len(counts.votes)} candidates ask for votes in term {term}"
    return _line([(heading, "strong")], [f": {rivals}; {_needed(counts.votes[0])}"], width)


def with_received_votes(node: NodeRow, counts: Counts) -> NodeRow:
    """Leave out the votes that are still on their way, which a candidate's card would otherwise count."""
    count = next(
        (count for count in counts.votes if (count.topic.hub, count.topic.term) == (node.name, node.term)), None
    )
    if count is None or node.condition is not NodeCondition.CANDIDATE:
        return node
    return attrs.evolve(node, votes=frozenset(count.voters_that_agreed))


def entry_line(messages: LiveMessages, snapshot: ClusterSnapshot, log: LogCache, width: int) -> Line:
    """Count the user's last write. A new leader's no-op takes its place only if that write is committed."""
    counts = messages.counts
    count = counts.write or counts.no_op
    if count is None:
        return ()
    verdict = _verdict(count, counts, log)
    if verdict == COMMITTED and counts.no_op is not None and counts.no_op.asked_at > count.asked_at:
        count = counts.no_op
        verdict = _verdict(count, counts, log)
    if messages.flood_at(count.asked_at):
        return ()
    topic = count.topic
    heading = [(f"entry {topic.index} ", "strong"), value_span(topic.write, snapshot), (" ", ""), verdict]
    if verdict == NEVER_COMMITTED:
        return _line(heading, [f" the majority has another entry {topic.index}"], width)
    if verdict == COMMITTED and not (count.is_committed and count.has_majority):
        return _line(heading, [""], width)  # the answers were not seen, or a later leader has committed it
    return _line(heading, _shares(count, CONFIRMED), width)


def _verdict(count: Count, counts: Counts, log: LogCache) -> Span:
    """While the entry's leader is the latest, only its own word counts, so that no commit precedes its answers."""
    if count.is_committed:
        return COMMITTED
    committed = log.committed_entry(count.topic.index) if counts.highest_term > count.topic.term else None
    if committed is None:
        return NOT_COMMITTED
    return COMMITTED if committed.term == count.topic.term else NEVER_COMMITTED


def _shares(count: Count, lead_in: str) -> list[str]:
    """Return the forms of `n1 n2 (2 of 5), needs 3`, the longest first."""
    shares = [f"{len(count.agreed & voters)} of {len(voters)}" for voters in count.electorates]
    share = shares[0] if len(shares) == 1 else f"{shares[0]} new and {shares[1]} old voters"
    needed = "" if count.has_majority else f", {_needed(count)}"
    names = " ".join(natural_order(count.voters_that_agreed))
    return [f"{lead_in}{names} ({share}){needed}", f"{lead_in}{share}{needed}", f" {share}{needed}"]


def _needed(count: Count) -> str:
    return "needs " + " and ".join(str(majority(len(voters))) for voters in count.electorates)


def _line(heading: Sequence[Span], endings: Sequence[str], width: int) -> Line:
    room = width - 1 - line_width(heading)
    ending = next((text for text in endings if len(text) <= room), endings[-1])
    return Pen(width).skip().write_spans(heading).write(ending).line()
