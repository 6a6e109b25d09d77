"""Turns the events of real elections into exchanges.

Nodes report decisions, not messages. A request is drawn as arrived only if its answer was reported. A candidate asks
every voter, so its other requests are drawn as sent. An answer is drawn as arrived only if the candidate reported it:
as a refusal, or among the votes that elected it.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable, Iterator, Sequence

import attrs

from swarmtui.console.model.exchange import Arrow, Delivery, Exchange, event_at, merged, messages
from swarmtui.explain.campaigns import without_earlier_attempts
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


def elections_in(events: Iterable[Event]) -> dict[int, list[Event]]:
    """Group election events, oldest first, by the term being contested. Pre-votes take place in the term before.

    An answer that a fault dropped gets the field `dropped`.
    """
    relevant = (event for event in events if event.kind in (EventKind.ELECTION, EventKind.FAULT))
    by_time = sorted(relevant, key=lambda event: event.time)
    faults = [event for event in by_time if event.kind == EventKind.FAULT]
    terms: defaultdict[int, list[Event]] = defaultdict(list)
    pre_vote_terms: dict[str, int] = {}  # the term of each node's latest pre-vote
    for event in by_time:
        if event.kind != EventKind.ELECTION:
            continue
        step = election_step(event)
        asked_term = requested_term(event)
        if step in PRE_VOTE_STARTS:
            term = pre_vote_terms[event.node] = event.term + 1
        elif step in ANSWERS and asked_term:
            term = asked_term
        elif step in PRE_VOTE_ANSWERS:
            term = pre_vote_terms.get(candidate_of(event), event.term + 1)
        elif step == EventName.VOTE_REFUSED:  # a voter in contact with its leader does not adopt the candidate's term
            term = max(event.term, pre_vote_terms.get(recipient(event), 0))
        elif step == RaftRole.FOLLOWER and reason_code(event) in LEADER_LOSSES:
            term = event.term + 1  # it has lost the leader of the term before
        else:
            term = event.term
        terms[term].append(_marked_if_dropped(event, faults) if step in ANSWERS else event)
    contested = (*PRE_VOTE_STARTS, *ANSWERS, RaftRole.CANDIDATE, RaftRole.LEADER)
    elections = {}
    for term in sorted(terms):
        if any(election_step(event) in contested for event in terms[term]):
            elections[term] = without_earlier_attempts(terms[term], term, terms.get(term - 1, ()))
    return elections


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
    names = [name for _, row in election_exchanges(events) for name in row.participants]
    return natural_order([*names, *(name for event in events for name in voters_at_win(event))])


def election_exchanges(events: Sequence[Event], voters: Sequence[str] = ()) -> Iterator[tuple[float, Exchange]]:
    """Yield the rows of one election, each with the time of the event that it is drawn from.

    `voters` are used if the election has no winner that names them.
    """
    voters = [name for event in events for name in voters_at_win(event)] or voters
    if not began_with_closed_port(events):
        events = [event for event in events if not notices_closed_port(event)]
    events = _leader_first(events)
    arrived, repeated = _match_answers(events)
    # Draw the request before the voter's change of term, because the request caused that change.
    answers = {(event.node, event.seq, recipient(event)) for event in events if election_step(event) in ANSWERS}
    in_new_term: set[tuple[str, int]] = set()
    for position, event in enumerate(events):
        sender = reason_operands(event).of
        if position in repeated:
            continue
        if reason_code(event) == ReasonCode.NEWER_TERM and (event.node, event.seq + 1, sender) in answers:
            in_new_term.add((event.node, event.seq + 1))
        else:
            rows = _event_to_rows(event, has_arrived=position in arrived)
            if (event.node, event.seq) in in_new_term:
                rows.insert(1, event_at(event.node, f"{event.node} moves to term {event.term}", ink="follower"))
            if election_step(event) == RaftRole.CANDIDATE:
                rows += _unanswered_requests(event.node, voters, events)
            yield from ((event.time, row) for row in rows)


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


def _match_answers(events: Sequence[Event]) -> tuple[set[int], set[int]]:
    """Return two sets of positions in `events`: the answers known to have arrived, and the duplicates.

    Both ends can report one answer. The voter's event has the field `to`, and the candidate's has `by`. If both exist,
    the voter's event counts as arrived and the candidate's is the duplicate. A vote has also arrived if the winner
    lists its voter.
    """
    wins = (event for event in events if new_role(event) == RaftRole.LEADER)
    counted = {(voter, win.node) for win in wins for voter in winning_votes(win)}
    unconfirmed: defaultdict[tuple[str, str, str], list[int]] = defaultdict(list)
    arrived: set[int] = set()
    repeated: set[int] = set()
    for position, event in enumerate(events):
        step = election_step(event)
        if step not in ANSWERS:
            continue
        if voter_of(event) != event.node:
            if sent := unconfirmed[voter_of(event), event.node, step]:
                repeated.add(position)
            arrived.add(sent.pop() if sent else position)
        elif step == EventName.VOTE_GRANTED and (event.node, recipient(event)) in counted:
            arrived.add(position)
        else:
            unconfirmed[event.node, recipient(event), step].append(position)
    return arrived, repeated


def _leader_first(events: Sequence[Event]) -> list[Event]:
    """Put the leader's win before its followers' reports, which can have earlier timestamps."""
    heard_times = (event.time for event in events if reason_code(event) == ReasonCode.LEADER_HEARD)
    first_heard_at = min(heard_times, default=math.inf)
    retimed = []
    for event in events:
        is_win = election_step(event) == RaftRole.LEADER
        retimed.append(attrs.evolve(event, time=min(event.time, first_heard_at)) if is_win else event)
    return sorted(retimed, key=lambda event: (event.time, reason_code(event) == ReasonCode.LEADER_HEARD))


def _request_and_answer(event: Event, *, has_arrived: bool) -> list[Exchange]:
    step = election_step(event)
    voter = voter_of(event)
    candidate = candidate_of(event)
    delivery = Delivery.ARRIVED
    if not has_arrived:
        note = RaftNote.from_event(event)
        delivery = Delivery.LOST if note is not None and note.dropped else Delivery.UNKNOWN
    request = messages(PRE_VOTE if step in PRE_VOTE_ANSWERS else REQUEST_VOTE, [Arrow(candidate, voter)])
    answer = messages(step, [Arrow(voter, candidate, delivery)], "good")
    if step not in GRANTS:
        answer = messages(f"{step}:", answer.arrows, "bad", describe_reason(event, candidate))
    if step not in PRE_VOTE_ANSWERS:
        return [request, answer]
    refusal = (voter, reason_code(event)) if answer.detail else None
    group = candidate, refusal, delivery
    return [attrs.evolve(request, group=(candidate, "request")), attrs.evolve(answer, group=group)]


def _event_to_rows(event: Event, *, has_arrived: bool) -> list[Exchange]:
    node = event.node
    step = election_step(event)
    if step in ANSWERS:
        return _request_and_answer(event, has_arrived=has_arrived)
    if step in PRE_VOTE_STARTS:
        start = event_at(node, f"{node} starts a pre-vote:", "candidate", describe_reason(event), "△")
        return [attrs.evolve(start, group=node)]
    if step == RaftRole.CANDIDATE:
        return [event_at(node, f"{node} becomes a candidate", "candidate", "and votes for itself", "▲")]
    if step == RaftRole.LEADER:
        votes = f"with the votes of {join_names(winning_votes(event))}" if winning_votes(event) else ""
        return [event_at(node, f"{node} becomes leader", "leader", votes, "◆")]
    leader = reason_operands(event).leader if reason_code(event) == ReasonCode.LEADER_HEARD else None
    if leader:
        return [messages(f"{node} hears from leader {leader}", [Arrow(leader, node)], "follower")]
    if new_role(event):
        return [event_at(node, f"{node} is a {step}:", "follower", describe_reason(event))]
    return [event_at(node, event.text, "quiet")]
