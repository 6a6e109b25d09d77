"""Sorts messages into the rows of the live diagram.

Votes, refusals, catching up, a leader's no-op and the writes to the user's key get rows. All other messages, such as
heartbeats and other clients' writes, are *routine*.

Streams overtake each other. So only a node's own reports decide what its message is, and rows are sorted by time.
"""

import enum
from bisect import insort
from collections import defaultdict
from itertools import takewhile
from operator import attrgetter

import attrs

from swarmtui.console.model.messages.flights import Flight
from swarmtui.objects.entry_contents import KeyChange
from swarmtui.wire.message_calls import MessageKind, MessageReport

ROWS_MAX = 80
SAME_ROW_S = 0.3  # equal messages that are sent within this time share a row


class RowKind(enum.Enum):
    PRE_VOTE = enum.auto()
    WOULD_VOTE = enum.auto()
    WOULD_NOT_VOTE = enum.auto()
    VOTE = enum.auto()
    VOTE_GRANTED = enum.auto()
    VOTE_REFUSED = enum.auto()
    TAKE_OVER = enum.auto()
    ENTRY = enum.auto()
    STORED = enum.auto()
    COMMIT = enum.auto()
    REFUSED = enum.auto()
    CATCH_UP = enum.auto()
    SNAPSHOT = enum.auto()
    CAUGHT_UP = enum.auto()


PRE_VOTE_KINDS = frozenset({RowKind.PRE_VOTE, RowKind.WOULD_VOTE, RowKind.WOULD_NOT_VOTE})
ELECTION_KINDS = PRE_VOTE_KINDS | {RowKind.VOTE, RowKind.VOTE_GRANTED, RowKind.VOTE_REFUSED, RowKind.TAKE_OVER}
# These can be sent again and again, as by a node that is cut off or far behind.
REPEATING_KINDS = PRE_VOTE_KINDS | {RowKind.REFUSED, RowKind.CATCH_UP, RowKind.SNAPSHOT, RowKind.CAUGHT_UP}


@attrs.frozen
class Topic:
    """What the messages of one row have in common. `hub` is the candidate or the leader that sends or gets them."""

    kind: RowKind
    hub: str
    term: int
    index: int = 0  # of the entry that they carry, acknowledge or declare committed
    write: KeyChange | None = None  # of an ENTRY; None for a no-op
    follower: str = ""  # the one that catches up


@attrs.define(eq=False)
class Row:
    """`first` is the first entry of a catch-up, whose `flights` have only its latest message.

    `is_repeated` means that the row has taken the place of an earlier one of the same topic.
    """

    topic: Topic
    flights: list[Flight]
    began_at: float
    first: int = 0
    is_repeated: bool = False


def entry_topic(leader: str, follower: str, report: MessageReport, used_key: str) -> Topic | None:
    """Return what an AppendEntries is about, or None if its entries are routine."""
    for entry in reversed(report.entries):
        write = next((change for change in reversed(entry.changes) if change.key == used_key), None)
        if entry.index > report.commit and (write or entry.begins_term):
            return Topic(RowKind.ENTRY, leader, report.term, entry.index, write)
    if report.first <= min(report.last, report.commit):
        return Topic(RowKind.CATCH_UP, leader, report.term, follower=follower)
    return None


class Topics:
    """Finds the topics of each message. Those of a reply and of a commit depend on the messages before them."""

    def __init__(self) -> None:
        # By (leader, follower):
        self._unanswered: dict[tuple[str, str], tuple[Topic, int]] = {}  # with the index that a reply must reach
        self._uncommitted: dict[tuple[str, str], list[Topic]] = defaultdict(list)

    def add_arrival(self, source: str, target: str, report: MessageReport, used_key: str) -> None:
        if report.kind == MessageKind.APPEND and (topic := entry_topic(source, target, report, used_key)):
            self._unanswered[source, target] = topic, topic.index or report.last

    def of_sent(self, source: str, target: str, report: MessageReport, used_key: str) -> list[Topic]:
        """Return the rows in which a message is drawn. It has two if it brings both a commit and a new entry."""
        term = report.term
        match report.kind:
            case MessageKind.APPEND:
                return self._of_append(source, target, report, used_key)
            case MessageKind.APPEND_REPLY:
                return self._of_reply(target, source, report)
            case MessageKind.PRE_VOTE:
                return [Topic(RowKind.PRE_VOTE, source, term)]
            case MessageKind.PRE_VOTE_REPLY:
                return [Topic(RowKind.WOULD_NOT_VOTE if report.is_refusal else RowKind.WOULD_VOTE, target, term)]
            case MessageKind.VOTE:
                return [Topic(RowKind.VOTE, source, term)]
            case MessageKind.VOTE_REPLY:
                return [Topic(RowKind.VOTE_REFUSED if report.is_refusal else RowKind.VOTE_GRANTED, target, term)]
            case MessageKind.TIMEOUT_NOW:
                return [Topic(RowKind.TAKE_OVER, source, term)]
            case MessageKind.SNAPSHOT:
                return [Topic(RowKind.SNAPSHOT, source, term, follower=target)]
            case MessageKind.SNAPSHOT_REPLY:
                return [Topic(RowKind.CAUGHT_UP, target, term, follower=source)]
        return []

    def _of_append(self, leader: str, follower: str, report: MessageReport, used_key: str) -> list[Topic]:
        topics = []
        waiting = [topic for topic in self._uncommitted[leader, follower] if topic.term == report.term]
        if committed := [topic.index for topic in waiting if topic.index <= report.commit]:
            topics.append(Topic(RowKind.COMMIT, leader, report.term, max(committed)))
        waiting = [topic for topic in waiting if topic.index > report.commit]
        if topic := entry_topic(leader, follower, report, used_key):
            topics.append(topic)
            if topic.kind is RowKind.ENTRY:
                waiting.append(topic)
        self._uncommitted[leader, follower] = waiting[-ROWS_MAX:]
        return topics

    def _of_reply(self, leader: str, follower: str, report: MessageReport) -> list[Topic]:
        if report.is_refusal:
            self._unanswered.pop((leader, follower), None)
            return [Topic(RowKind.REFUSED, leader, report.term)]
        asked, index = self._unanswered.get((leader, follower), (None, 0))
        if asked is None or asked.term != report.term or report.last < index:
            return []
        del self._unanswered[leader, follower]
        kind = RowKind.STORED if asked.kind is RowKind.ENTRY else RowKind.CAUGHT_UP
        return [attrs.evolve(asked, kind=kind, write=None)]


def add_to_rows(rows: list[Row], topic: Topic, flight: Flight) -> None:
    """Add a message to the row of its topic, or begin a new one."""
    row = next((row for row in reversed(rows) if row.topic == topic), None)
    if row is not None and topic.kind in REPEATING_KINDS and row in takewhile(_is_repeating, reversed(rows)):
        # Nothing else has happened since, so the message takes the place of the one that it repeats.
        kept = [other for other in row.flights if not _is_replaced(other, flight, topic)]
        row.is_repeated |= len(kept) < len(row.flights)
        row.flights = [*kept, flight]
        row.first = min(row.first, flight.report.first)
        return
    if row is not None and _is_simultaneous(flight, row):
        row.flights.append(flight)
        if flight.sent_at < row.began_at:  # its report was overtaken, and it may be the cause of the rows in between
            row.began_at = flight.sent_at
            rows.sort(key=attrgetter("began_at"))
        return
    new_row = Row(topic, [flight], flight.sent_at, flight.report.first)
    if (
        row is not None
        and topic.kind in PRE_VOTE_KINDS
        and any(_is_replaced(old, flight, topic) for old in row.flights)
    ):
        rows.remove(row)
        new_row.is_repeated = True
    insort(rows, new_row, key=attrgetter("began_at"))
    del rows[:-ROWS_MAX]


def _is_repeating(row: Row) -> bool:
    return row.topic.kind in REPEATING_KINDS


def _is_on_same_link(flight: Flight, other: Flight) -> bool:
    return flight.source == other.source and flight.target == other.target


def _is_replaced(old: Flight, new: Flight, topic: Topic) -> bool:
    is_earlier_round = topic.kind is RowKind.PRE_VOTE and new.sent_at - old.sent_at >= SAME_ROW_S
    return is_earlier_round or _is_on_same_link(old, new)


def _is_simultaneous(flight: Flight, row: Row) -> bool:
    is_close = abs(flight.sent_at - row.flights[0].sent_at) < SAME_ROW_S
    return is_close and not any(_is_on_same_link(flight, other) for other in row.flights)
