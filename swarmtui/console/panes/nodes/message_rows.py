"""Turns the rows of live messages into the exchanges that a sequence diagram draws."""

from collections.abc import Iterator, Sequence
from itertools import groupby

from swarmtui.console.drawing.ink import Span, one_line, shorten
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.model.exchange import Arrow, Delivery, Exchange
from swarmtui.console.model.messages.flights import Flight
from swarmtui.console.model.messages.live_messages import Flood, LiveMessages
from swarmtui.console.model.messages.rows import ELECTION_KINDS, PRE_VOTE_KINDS, Row, RowKind
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.value_colours import Value, assign_colours
from swarmtui.objects.entry_contents import KeyChange
from swarmtui.wire.message_calls import MessageKind

VALUE_LETTERS_MAX = 12
UNFOLDED_ROWS_MAX = 3  # those of one entry; a flood with more rows is folded into one
FOLDED = Exchange("too many messages to draw", ink="quiet")
AWAITED = Exchange()  # keeps the place of the answers to a repeated pre-vote
LOOKS = {  # the name, the detail and the ink
    RowKind.PRE_VOTE: ("pre-vote?", "term {term}", "key"),
    RowKind.WOULD_VOTE: ("would vote", "", "good"),
    RowKind.WOULD_NOT_VOTE: ("would not", "", "warn"),
    RowKind.VOTE: ("vote?", "term {term}", "key"),
    RowKind.VOTE_GRANTED: ("yes to {hub}", "", "good"),
    RowKind.VOTE_REFUSED: ("no to {hub}", "", "warn"),
    RowKind.TAKE_OVER: ("take over", "", "key"),
    RowKind.STORED: ("stored", "{index}", "good"),
    RowKind.COMMIT: ("commit", "{index}", "key"),
    RowKind.REFUSED: ("refused", "", "warn"),
    RowKind.CATCH_UP: ("entries", "{first}–{last}", "key"),
    RowKind.SNAPSHOT: ("snapshot", "up to {last}", "key"),
    RowKind.CAUGHT_UP: ("stored", "up to {last}", "good"),
}
LEADING = (NodeCondition.LEADER, NodeCondition.DOUBTED)


def newest_exchanges(messages: LiveMessages, snapshot: ClusterSnapshot) -> Iterator[Exchange]:
    """Yield the diagram's rows, the newest first."""

    def flood_of(row: Row) -> Flood | None:
        return None if row.topic.kind in ELECTION_KINDS else messages.flood_at(row.began_at)

    for flood, group in groupby(reversed(messages.rows), flood_of):
        rows = list(group)
        if flood is not None and len(rows) > UNFOLDED_ROWS_MAX:
            yield FOLDED
            continue
        yield from filter(None, (_row_exchange(row, messages, snapshot) for row in rows))


def _row_exchange(row: Row, messages: LiveMessages, snapshot: ClusterSnapshot) -> Exchange | None:
    flights = row.flights
    if row.topic.kind not in ELECTION_KINDS:  # whose reports are never omitted
        flights = [flight for flight in flights if not messages.may_have_arrived_unreported(flight)]
    elif row.topic.kind is RowKind.PRE_VOTE:
        flights = _futile_requests(row) or flights
    elif row.topic.kind in PRE_VOTE_KINDS and (request := _pre_vote_before(row, messages.rows)):
        if _futile_requests(request):
            return None
        flights = [flight for flight in flights if flight.sent_at >= request.flights[0].sent_at]
        if not flights:
            return AWAITED
    return _exchange(row, flights, snapshot) if flights else None


def _futile_requests(pre_vote: Row) -> list[Flight]:
    """Return the lost requests of a node that is cut off and asks again and again. Only they are drawn."""
    lost = [flight for flight in pre_vote.flights if flight.report.is_dropped]
    return lost if pre_vote.is_repeated and 2 * len(lost) > len(pre_vote.flights) else []


def _pre_vote_before(answers: Row, rows: Sequence[Row]) -> Row | None:
    earlier_rows = reversed(rows[: rows.index(answers)])
    requests = (row for row in earlier_rows if row.topic.kind is RowKind.PRE_VOTE)
    return next((row for row in requests if row.topic.hub == answers.topic.hub), None)


def _exchange(row: Row, flights: Sequence[Flight], snapshot: ClusterSnapshot) -> Exchange:
    topic = row.topic
    arrows = tuple(flight.arrow(snapshot.now) for flight in flights)
    if topic.kind is RowKind.ENTRY:
        name, name_ink = value_span(topic.write, snapshot)
        return Exchange(name.strip(), str(topic.index), "key", arrows, name_ink=name_ink)
    name, detail, ink = LOOKS[topic.kind]
    last = flights[-1].report.last
    if topic.kind is RowKind.CATCH_UP and row.first == last:
        return Exchange("entry", str(last), ink, arrows)
    detail = detail.format(term=topic.term, index=topic.index, first=row.first, last=last)
    return Exchange(name.format(hub=topic.hub), detail, ink, arrows)


def value_span(write: KeyChange | None, snapshot: ClusterSnapshot) -> Span:
    """Return what an entry carries, in the colour that its chips have or will get."""
    if write is None:
        return " no-op ", "quiet-fill"
    if write.value is None:
        return " delete ", "value-unset-fill"
    known = next((known for known in snapshot.used_keys if known.key == write.key), None)
    earlier = {} if known is None else known.colours
    value = next((value for value in earlier if value.text == write.value), Value(write.value, ""))
    shown = [] if known is None else [period.value for period in known.latest.values()]
    colour = assign_colours([*shown, value], earlier)[value]
    return f" {shorten(one_line(write.value), VALUE_LETTERS_MAX)} ", f"value-{colour}-fill"


def routine_exchanges(messages: LiveMessages, snapshot: ClusterSnapshot) -> tuple[Exchange, Exchange]:
    """Return the leaders' routine messages that get through, and those that do not, with any lost replies."""
    now = snapshot.now
    leaders = {node.name for node in snapshot.managers if node.condition in LEADING}
    responding = {node.name for node in snapshot.managers if node.condition.is_responding}
    working: list[Flight] = []
    failing: list[Flight] = []
    for (source, target), recent in messages.routine.items():
        is_reply = recent[-1].report.kind == MessageKind.APPEND_REPLY
        if source not in responding or (target if is_reply else source) not in leaders:
            continue
        flights = [flight for flight in recent if not messages.may_have_arrived_unreported(flight)]
        ended = [flight for flight in flights if not flight.is_travelling(now)]
        moving = [flight for flight in flights if flight.is_slow and flight.is_travelling(now)]
        if ended and not ended[-1].has_arrived:
            if not is_reply or ended[-1].report.is_dropped:
                failing.append(ended[-1])
        elif not is_reply:
            working += moving[:1] or ended[-1:]
    return _working_exchange(working, now), _failing_exchange(failing, now)


def _working_exchange(flights: Sequence[Flight], now: float) -> Exchange:
    moving = next((flight.report for flight in flights if flight.is_travelling(now)), None)
    name = "heartbeats"
    if moving is not None:
        name = "other write" if moving.first <= moving.last else "heartbeat"
    return Exchange(name, ink="quiet", arrows=tuple(flight.arrow(now) for flight in flights))


def _failing_exchange(flights: Sequence[Flight], now: float) -> Exchange:
    arrows = [flight.arrow(now) for flight in flights]
    lost = [flight for flight in flights if flight.report.is_dropped]
    if not lost:
        return Exchange("heartbeats", fate(arrows), "quiet", tuple(arrows))
    are_replies = all(flight.report.kind == MessageKind.APPEND_REPLY for flight in lost)
    return Exchange("replies" if are_replies else "heartbeats", fate(arrows), "error", tuple(arrows))


def fate(arrows: Sequence[Arrow]) -> str:
    """Say what has become of messages that have not arrived."""
    return "(lost)" if any(arrow.delivery is Delivery.LOST for arrow in arrows) else "(sent)"
