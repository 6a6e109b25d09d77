"""Turns the events of real elections into exchanges.

Nodes report decisions, not messages. A request is drawn as arrived only if its answer was reported. A candidate asks
every voter, so its other requests are drawn as sent. An answer is drawn as arrived only if the candidate reported it:
as a refusal, or among the votes that elected it.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence

import attrs

from swarmtui.console.model.exchange import Arrow, Delivery, Exchange, event_at, merged, messages
from swarmtui.explain.campaigns import without_earlier_attempts
from swarmtui.explain.causal_order import in_causal_order
from swarmtui.explain.elections import describe_reason
from swarmtui.explain.event_fields import (
    GRANTS,
    PRE_VOTE_ANSWERS,
    PRE_VOTE_STARTS,
    candidate_of,
    election_step,
    reason_operands,
    recipient,
    requested_term,
    starts_pre_vote,
    voter_of,
    voters_at_win,
    winning_votes,
)
from swarmtui.explain.explanation import join_names, natural_order
from swarmtui.explain.faults import is_dropped
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import EventName, RaftNote, RaftRole, ReasonCode, new_role, reason_code

ANSWERS = (EventName.VOTE_GRANTED, EventName.VOTE_REFUSED, *PRE_VOTE_ANSWERS)
PRE_VOTE = "PreVote"
REQUEST_VOTE = "RequestVote"
NO_ANSWER = "(no answer)"
LEADER_LOSSES = (ReasonCode.DIAL_REFUSED, ReasonCode.CONTACT_LOST)


@attrs.define
class VoteAnswer:
    """One voter's answer to one request for a vote or a pre-vote.

    `report` is the voter's event, or the candidate's if the voter has reported none. `moves_voter` means that the
    request made the voter move to the candidate's term.
    """

    report: Event
    delivery: Delivery
    moves_voter: bool = False


def elections_in(events: Iterable[Event]) -> dict[int, list[Event]]:
    """Group election events, oldest first, by the term being contested. Pre-votes take place in the term before.

    An answer that a fault dropped gets the field `dropped`.
    """
    relevant = (event for event in events if event.kind in (EventKind.ELECTION, EventKind.FAULT))
    ordered = in_causal_order(relevant)
    faults = [event for event in ordered if event.kind == EventKind.FAULT]
    terms: defaultdict[int, list[Event]] = defaultdict(list)
    pre_vote_terms: dict[str, int] = {}  # the term of each node's latest pre-vote
    for event in ordered:
        if event.kind != EventKind.ELECTION:
            continue
        step = election_step(event)
        term = contested_term(event, pre_vote_terms)
        if step in PRE_VOTE_STARTS:
            pre_vote_terms[event.node] = term
        terms[term].append(_marked_if_dropped(event, faults) if step in ANSWERS else event)
    contested = (*PRE_VOTE_STARTS, *ANSWERS, RaftRole.CANDIDATE, RaftRole.LEADER)
    elections = {}
    for term in sorted(terms):
        if any(election_step(event) in contested for event in terms[term]):
            elections[term] = without_earlier_attempts(terms[term], term, terms.get(term - 1, ()))
    return elections


def contested_term(event: Event, pre_vote_terms: Mapping[str, int]) -> int:
    """Return the term whose election the event belongs to, given the term of each node's latest pre-vote."""
    step = election_step(event)
    if step in PRE_VOTE_STARTS:
        return event.term + 1
    if step in ANSWERS and (asked_term := requested_term(event)):
        return asked_term
    if step in PRE_VOTE_ANSWERS:
        return pre_vote_terms.get(candidate_of(event), event.term + 1)
    if step == EventName.VOTE_REFUSED:  # a voter in contact with its leader does not adopt the candidate's term
        return max(event.term, pre_vote_terms.get(recipient(event), 0))
    if step == RaftRole.FOLLOWER and reason_code(event) in LEADER_LOSSES:
        return event.term + 1  # it has lost the leader of the term before
    return event.term


def _marked_if_dropped(answer: Event, faults: Sequence[Event]) -> Event:
    note = RaftNote.from_event(answer)
    if note and note.to and is_dropped(answer.node, note.to, answer.time, faults):
        note.dropped = True
        return attrs.evolve(answer, data=note.as_dict())
    return answer


def notices_closed_port(event: Event) -> bool:
    return new_role(event) == RaftRole.FOLLOWER and reason_code(event) == ReasonCode.DIAL_REFUSED


def began_with_closed_port(events: Iterable[Event]) -> bool:
    """Whether a node started a pre-vote because the leader's port was closed, without waiting for its timer."""
    return any(starts_pre_vote(event) and reason_code(event) == ReasonCode.DIAL_REFUSED for event in events)


def participants(events: Sequence[Event]) -> list[str]:
    """Return the nodes that took part in an election, and the voters that its winner names."""
    names = [*row.participants for _, row in election_exchanges(events)]
    return natural_order([*names, *(name for event in events for name in voters_at_win(event))])


def election_exchanges(events: Sequence[Event], voters: Sequence[str] = ()) -> Iterator[tuple[float, Exchange]]:
    """Yield the rows of one election, each with the time of the event that it is drawn from.

    `voters` are used if the election has no winner that names them.
    """
    voters = [*voters_at_win(event) for event in events] or voters
    if not began_with_closed_port(events):
        events = [event for event in events if not notices_closed_port(event)]
    for item in _with_vote_answers(events):
        if isinstance(item, VoteAnswer):
            yield from ((item.report.time, row) for row in _answer_rows(item))
            continue
        yield item.time, _event_row(item)
        if election_step(item) == RaftRole.CANDIDATE:
            yield from ((item.time, row) for row in _unanswered_requests(item.node, voters, events))


def _with_vote_answers(events: Sequence[Event]) -> list[Event | VoteAnswer]:
    """Replace the events that belong to one answer with a `VoteAnswer`.

    There are up to three: the voter's move to the candidate's term, the voter's report, and the candidate's report.
    """
    wins = (event for event in events if new_role(event) == RaftRole.LEADER)
    counted_votes = {(voter, win.node) for win in wins for voter in winning_votes(win)}
    items: list[Event | VoteAnswer] = []
    unconfirmed: defaultdict[tuple[str, str, str], list[VoteAnswer]] = defaultdict(list)
    last_events: dict[str, Event] = {}  # by node
    for event in events:
        step = election_step(event)
        if step not in ANSWERS:
            items.append(event)
            last_events[event.node] = event
            continue
        sent = unconfirmed[voter_of(event), candidate_of(event), step]
        if voter_of(event) == event.node:
            answer = VoteAnswer(event, _delivery(event, counted_votes))
            previous = last_events.get(event.node)
            if previous is not None and _is_move_for_answer(previous, event):
                answer.moves_voter = True
                items.remove(last_events.pop(event.node))
            items.append(answer)
            if answer.delivery is not Delivery.ARRIVED:
                sent.append(answer)
        elif sent:  # the candidate confirms the voter's report
            sent.pop().delivery = Delivery.ARRIVED
        else:
            items.append(VoteAnswer(event, Delivery.ARRIVED))
    return items


def _delivery(answer: Event, counted_votes: Collection[tuple[str, str]]) -> Delivery:
    """Return what became of the answer that a voter reports. `counted_votes` has each (voter, winner)."""
    if election_step(answer) == EventName.VOTE_GRANTED and (answer.node, recipient(answer)) in counted_votes:
        return Delivery.ARRIVED
    note = RaftNote.from_event(answer)
    return Delivery.LOST if note is not None and note.dropped else Delivery.UNKNOWN


def _is_move_for_answer(event: Event, answer: Event) -> bool:
    """Whether the voter moved to a newer term in this event, on the request that it then answered."""
    is_directly_before = event.seq + 1 == answer.seq
    is_move = reason_code(event) == ReasonCode.NEWER_TERM
    return is_directly_before and is_move and reason_operands(event).of == recipient(answer)


def _unanswered_requests(candidate: str, voters: Sequence[str], events: Sequence[Event]) -> list[Exchange]:
    """Return a row for each voter whose answer to the candidate's RequestVote nobody has reported."""
    answered = {candidate}
    for event in events:
        step = election_step(event)
        if step in (EventName.VOTE_GRANTED, EventName.VOTE_REFUSED) and candidate_of(event) == candidate:
            answered.add(voter_of(event))
        elif step == RaftRole.LEADER and event.node == candidate:
            answered.update(winning_votes(event))
    return [unanswered_request(candidate, voter, REQUEST_VOTE) for voter in voters if voter not in answered]


def unanswered_request(candidate: str, voter: str, text: str) -> Exchange:
    arrow = Arrow(candidate, voter, Delivery.UNKNOWN)
    return Exchange(text, NO_ANSWER, arrows=(arrow,), group=(candidate, text, NO_ANSWER))


def fold_pre_votes(timed_rows: Iterable[tuple[float, Exchange]]) -> list[tuple[float, Exchange]]:
    """Merge the rows of each group into its first row, which then has all their arrows and counts the repetitions.

    A group is one node's pre-vote requests, the answers to them that have the same outcome, or its unanswered requests.
    """
    groups: dict[Hashable, list[tuple[float, Exchange]]] = {}
    for position, (time, row) in enumerate(timed_rows):
        groups.setdefault(row.group or position, []).append((time, row))
    folded = []
    for group in groups.values():
        time, first = group[0]
        rows = [row for _, row in group]
        repeats = max(Counter(row.arrows for row in rows).values())
        detail = first.detail if repeats == 1 else f"{first.detail} ×{repeats}".lstrip()
        folded.append((time, attrs.evolve(merged(rows), detail=detail)))
    return folded


def _answer_rows(answer: VoteAnswer) -> list[Exchange]:
    """Draw the request, the change of term that it caused, and the answer."""
    report = answer.report
    step = election_step(report)
    voter = voter_of(report)
    candidate = candidate_of(report)
    request = messages(PRE_VOTE if step in PRE_VOTE_ANSWERS else REQUEST_VOTE, [Arrow(candidate, voter)])
    reply = messages(step, [Arrow(voter, candidate, answer.delivery)], "good")
    if step not in GRANTS:
        reply = messages(f"{step}:", reply.arrows, "bad", describe_reason(report, candidate))
    if step in PRE_VOTE_ANSWERS:
        refusal = (voter, reason_code(report)) if reply.detail else None
        request = attrs.evolve(request, group=(candidate, "request"))
        reply = attrs.evolve(reply, group=(candidate, refusal, answer.delivery))
    if answer.moves_voter:
        return [request, event_at(voter, f"{voter} moves to term {report.term}", ink="follower"), reply]
    return [request, reply]


def _event_row(event: Event) -> Exchange:
    node = event.node
    step = election_step(event)
    if step in PRE_VOTE_STARTS:
        start = event_at(node, f"{node} starts a pre-vote:", "candidate", describe_reason(event), "△")
        return attrs.evolve(start, group=node)
    if step == RaftRole.CANDIDATE:
        return event_at(node, f"{node} becomes a candidate", "candidate", "and votes for itself", "▲")
    if step == RaftRole.LEADER:
        votes = f"with the votes of {join_names(winning_votes(event))}" if winning_votes(event) else ""
        return event_at(node, f"{node} becomes leader", "leader", votes, "◆")
    leader = reason_operands(event).leader if reason_code(event) == ReasonCode.LEADER_HEARD else None
    if leader:
        return messages(f"{node} hears from leader {leader}", [Arrow(leader, node)], "follower")
    if new_role(event):
        return event_at(node, f"{node} is a {step}:", "follower", describe_reason(event))
    return event_at(node, event.text, "quiet")
