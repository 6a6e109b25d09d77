"""Turns the events of real elections into rows of a sequence diagram.

Nodes report decisions, not messages. A request is drawn only if its answer was reported, so lost requests do not
appear. An answer is drawn as arrived only if the candidate reported it: as a refusal, or among the votes that
elected it.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable, Iterator, Sequence

import attrs

from swarmtui.console.model.election_steps import began_with_closed_port, notices_closed_port
from swarmtui.console.panes.sequence_diagram import DiagramRow
from swarmtui.explain.campaigns import without_earlier_attempts
from swarmtui.explain.elections import describe_reason, new_role
from swarmtui.explain.explanation import join_names, natural_order
from swarmtui.explain.faults import is_dropped
from swarmtui.objects.events import Event

PRE_VOTE_STARTS = ("pre-candidate", "pre-vote asked again")
ANSWERS = ("vote granted", "vote refused", "pre-vote granted", "pre-vote refused")
LEADER_LOSSES = ("dial-refused", "contact-lost")


def elections_in(events: Iterable[Event]) -> dict[int, list[Event]]:
    """Group election events, oldest first, by the term being contested. Pre-votes take place in the term before.

    An answer that a fault dropped gets the field `dropped`.
    """
    by_time = sorted((event for event in events if event.kind in ("election", "fault")), key=lambda event: event.time)
    faults = [event for event in by_time if event.kind == "fault"]
    terms: defaultdict[int, list[Event]] = defaultdict(list)
    pre_vote_terms: dict[str, int] = {}  # the term of each node's latest pre-vote
    for event in by_time:
        if event.kind != "election":
            continue
        step = _election_step(event)
        data = event.data
        asked_term = data.get("asked") or data.get("operands", {}).get("asked")
        if step in PRE_VOTE_STARTS:
            term = pre_vote_terms[event.node] = event.term + 1
        elif step in ANSWERS and asked_term:
            term = asked_term
        elif step.startswith("pre-vote"):
            term = pre_vote_terms.get(data.get("to", event.node), event.term + 1)
        elif step == "vote refused":  # a voter in contact with its leader does not adopt the candidate's term
            term = max(event.term, pre_vote_terms.get(data.get("to", ""), 0))
        elif step == "follower" and data.get("rule") in LEADER_LOSSES:  # it has lost the leader of the term before
            term = event.term + 1
        else:
            term = event.term
        is_lost = step in ANSWERS and "to" in data and is_dropped(event.node, data["to"], event.time, faults)
        terms[term].append(attrs.evolve(event, data={**data, "dropped": True}) if is_lost else event)
    contested = (*PRE_VOTE_STARTS, *ANSWERS, "candidate", "leader")
    elections = {}
    for term in sorted(terms):
        if any(_election_step(event) in contested for event in terms[term]):
            elections[term] = without_earlier_attempts(terms[term], term, terms.get(term - 1, ()))
    return elections


def participants(events: Sequence[Event]) -> list[str]:
    """Return the nodes that took part in an election, and the voters that its winner names."""
    names = [name for _, row in election_rows(events) for name in (row.source, row.target) if name]
    return natural_order([*names, *(name for event in events for name in event.data.get("voters", ()))])


def election_rows(events: Sequence[Event]) -> Iterator[tuple[float, DiagramRow]]:
    """Yield the rows of one election, each with the time of the event that it is drawn from."""
    if not began_with_closed_port(events):
        events = [event for event in events if not notices_closed_port(event)]
    events = _leader_first(events)
    arrived, repeated = _match_answers(events)
    # Draw the request before the voter's change of term, because the request caused that change.
    answers = {(event.node, event.seq, event.data.get("to")) for event in events if _election_step(event) in ANSWERS}
    in_new_term: set[tuple[str, int]] = set()
    for position, event in enumerate(events):
        sender = event.data.get("operands", {}).get("of", "")
        if position in repeated:
            continue
        if event.data.get("rule") == "newer-term" and (event.node, event.seq + 1, sender) in answers:
            in_new_term.add((event.node, event.seq + 1))
        else:
            rows = _event_to_rows(event, has_arrived=position in arrived)
            if (event.node, event.seq) in in_new_term:
                rows.insert(1, DiagramRow(event.node, "", f"{event.node} moves to term {event.term}", ink="follower"))
            yield from ((event.time, row) for row in rows)


def fold_pre_votes(timed_rows: Iterable[tuple[float, DiagramRow]]) -> list[tuple[float, DiagramRow]]:
    """Merge the rows of each group into its first row, which then has all their arrows and counts the repetitions.

    A group is one node's pre-vote requests, or the answers to them that have the same outcome.
    """
    groups: dict[Hashable, list[tuple[float, DiagramRow]]] = {}
    for position, (time, row) in enumerate(timed_rows):
        groups.setdefault(row.group or position, []).append((time, row))
    folded = []
    for group in groups.values():
        time, first = group[0]
        arrows = Counter((row.source, row.target) for _, row in group)
        repeats = max(arrows.values())
        detail = first.detail if repeats == 1 else f"{first.detail} ×{repeats}".lstrip()
        folded.append((time, attrs.evolve(first, more=tuple(arrows)[1:], detail=detail)))
    return folded


def _match_answers(events: Sequence[Event]) -> tuple[set[int], set[int]]:
    """Return two sets of positions in `events`: the answers known to have arrived, and the duplicates.

    Both ends can report one answer. The voter's event has the field `to`, and the candidate's has `by`. If both exist,
    the voter's event counts as arrived and the candidate's is the duplicate. A vote has also arrived if the winner
    lists its voter.
    """
    wins = (event for event in events if new_role(event) == "leader")
    counted = {(voter, win.node) for win in wins for voter in win.data.get("votes", ())}
    unconfirmed: defaultdict[tuple[str, str, str], list[int]] = defaultdict(list)
    arrived: set[int] = set()
    repeated: set[int] = set()
    for position, event in enumerate(events):
        step = _election_step(event)
        data = event.data
        if step not in ANSWERS:
            continue
        if "by" in data:
            if sent := unconfirmed[data["by"], event.node, step]:
                repeated.add(position)
            arrived.add(sent.pop() if sent else position)
        elif step == "vote granted" and (event.node, data.get("to")) in counted:
            arrived.add(position)
        else:
            unconfirmed[event.node, data.get("to", ""), step].append(position)
    return arrived, repeated


def _leader_first(events: Sequence[Event]) -> list[Event]:
    """Put the leader's win before its followers' reports, which can have earlier timestamps."""
    first_heard_at = min((event.time for event in events if event.data.get("rule") == "leader-heard"), default=math.inf)
    retimed = []
    for event in events:
        is_win = _election_step(event) == "leader"
        retimed.append(attrs.evolve(event, time=min(event.time, first_heard_at)) if is_win else event)
    return sorted(retimed, key=lambda event: (event.time, event.data.get("rule") == "leader-heard"))


def _election_step(event: Event) -> str:
    """Return the node's new role, or else what it did, such as `vote granted`."""
    return new_role(event) or str(event.data.get("what", ""))


def _event_to_rows(event: Event, *, has_arrived: bool) -> list[DiagramRow]:
    node = event.node
    step = _election_step(event)
    data = event.data
    if step in ANSWERS:
        voter = data.get("by", node)
        candidate = data.get("to", node)
        request = DiagramRow(candidate, voter, "PreVote" if step.startswith("pre-") else "RequestVote")
        answer = DiagramRow(voter, candidate, step, ink="good")
        if not step.endswith("granted"):
            answer = DiagramRow(voter, candidate, f"{step}:", describe_reason(event, candidate), "bad")
        is_lost = not has_arrived and bool(data.get("dropped"))
        answer = attrs.evolve(answer, lost=is_lost, in_flight=not (has_arrived or is_lost))
        if not step.startswith("pre-"):
            return [request, answer]
        refusal = (voter, data.get("rule")) if answer.detail else None
        group = candidate, refusal, answer.lost, answer.in_flight
        return [attrs.evolve(request, group=(candidate, "request")), attrs.evolve(answer, group=group)]
    if step in PRE_VOTE_STARTS:
        text = f"{node} starts a pre-vote:"
        return [DiagramRow(node, "", text, describe_reason(event), "candidate", glyph="△", group=node)]
    if step == "candidate":
        return [DiagramRow(node, "", f"{node} becomes a candidate", "and votes for itself", "candidate", glyph="▲")]
    if step == "leader":
        votes = f"with the votes of {join_names(data['votes'])}" if data.get("votes") else ""
        return [DiagramRow(node, "", f"{node} becomes leader", votes, "leader", glyph="◆")]
    leader = data.get("operands", {}).get("leader") if data.get("rule") == "leader-heard" else None
    if leader:
        return [DiagramRow(leader, node, f"{node} hears from leader {leader}", ink="follower")]
    if new_role(event):
        return [DiagramRow(node, "", f"{node} is a {step}:", describe_reason(event), "follower")]
    return [DiagramRow(node, "", event.text, ink="quiet")]
