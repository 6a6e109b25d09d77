"""Counts the answers that have reached a candidate or a leader. Only that node's own reports are used."""

import attrs

from swarmtui.console.model.messages.rows import RowKind, Topic
from swarmtui.objects.membership import majority
from swarmtui.wire.message_calls import MessageKind, MessageReport, MessageReports

ANSWER_KINDS = {
    RowKind.PRE_VOTE: MessageKind.PRE_VOTE_REPLY,
    RowKind.VOTE: MessageKind.VOTE_REPLY,
    RowKind.ENTRY: MessageKind.APPEND_REPLY,
}


@attrs.define
class Count:
    """The nodes that have agreed to what `topic.hub` asked at `asked_at`, including itself.

    A joint configuration has two `electorates`, and needs a majority of each.
    """

    topic: Topic
    asked_at: float
    electorates: tuple[frozenset[str], ...]
    agreed: set[str]
    is_committed: bool = False  # whether the leader has said so of an entry

    @property
    def voters_that_agreed(self) -> set[str]:
        return self.agreed & frozenset[str]().union(*self.electorates)

    @property
    def has_majority(self) -> bool:
        return all(len(self.agreed & voters) >= majority(len(voters)) for voters in self.electorates)


class Counts:
    def __init__(self) -> None:
        self.pre_vote: Count | None = None
        self.votes: list[Count] = []  # one for each candidate of the highest term
        self.no_op: Count | None = None
        self.write: Count | None = None

    @property
    def _all(self) -> list[Count]:
        return [count for count in (self.pre_vote, *self.votes, self.no_op, self.write) if count is not None]

    @property
    def highest_term(self) -> int:
        """The highest term in which a node has asked for votes or sent an entry."""
        return max((count.topic.term for count in self._all if count is not self.pre_vote), default=0)

    def add_request(self, topic: Topic, report: MessageReport, batch: MessageReports) -> None:
        """Begin to count the answers to a request, unless that has begun with its copy to another node."""
        if topic.kind not in ANSWER_KINDS:
            return
        electorates = tuple(frozenset(voters) for voters in (batch.voters, batch.outgoing) if voters)
        count = Count(topic, report.time, electorates, {topic.hub})
        if topic.kind is RowKind.PRE_VOTE:  # a pre-vote is repeated in the same term, and then counted anew
            self.pre_vote = _later(self.pre_vote, count)
        elif any(other.topic == topic for other in self._all):
            return
        elif topic.kind is RowKind.VOTE:
            term = max(other.topic.term for other in (*self.votes, count))
            self.votes = [other for other in (*self.votes, count) if other.topic.term == term]
        elif topic.write is None:
            self.no_op = _later(self.no_op, count)
        else:
            self.write = _later(self.write, count)

    def add_answer(self, source: str, target: str, report: MessageReport) -> None:
        for count in self._all:
            topic = count.topic
            is_answer = report.kind == ANSWER_KINDS[topic.kind] and target == topic.hub and report.term == topic.term
            if is_answer and not report.is_refusal and report.last >= topic.index:
                count.agreed.add(source)

    def add_state(self, node: str, batch: MessageReports) -> None:
        for count in filter(None, (self.no_op, self.write)):
            if node == count.topic.hub and batch.term == count.topic.term and batch.commit >= count.topic.index:
                count.is_committed = True


def _later(known: Count | None, new: Count) -> Count:
    return new if known is None or new.asked_at >= known.asked_at else known
