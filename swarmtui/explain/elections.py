"""Explains elections: who won a term and why, and each vote and refusal."""

import itertools
from collections import Counter
from collections.abc import Collection, Mapping, Sequence

from swarmtui.explain import rules
from swarmtui.explain.event_fields import (
    PRE_VOTE_ANSWERS,
    PRE_VOTE_STARTS,
    candidate_of,
    election_step,
    reason_in_text,
    reason_operands,
    recipient,
    requested_term,
    voter_of,
    voters_at_win,
    winning_votes,
)
from swarmtui.explain.explanation import Explanation, join_names, natural_order
from swarmtui.explain.facts import Facts
from swarmtui.explain.faults import why_unreachable
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import (
    EventName,
    RaftRole,
    Reason,
    ReasonCode,
    RoleChange,
    event_name,
    new_role,
    reason_code,
)
from swarmtui.objects.membership import majority
from swarmtui.util.durations import format_duration

LATE_VOTE_S = 1.0  # if an older version's win names no votes, one that is cast this long after it counts as late

REASON_TEXTS: Mapping[str, str] = {
    "genesis": "it is the first manager of a new cluster",
    "timer": "its {timer} timer ran out",
    "timer/asked": "the timeout command expired its timer",
    "only-voter": "it is the only voter",
    "dial-refused": "it found the leader's port closed",
    "transfer-asked": "{by} transferred leadership to it",
    "leader-heard": "it heard from {leader}",
    "newer-term": "it learned of term {seen} from {of}",
    "election-lost": "{refused} of {voters} voters refused it",
    "contact-lost": "for {patience} it reached only {heard} voters, itself included; it needs {needed}",
    "living-leader": "it heard from its leader {leader} only {age} ago",
    "living-leader/itself": "it is the leader and heard from a majority only {age} ago",
    "rival": "{rival} is already a candidate in term {mine}",
    "old-term": "{other}'s term {asked} is older than its own term {mine}",
    "old-term/pre-vote": "term {asked} has already begun",
    "voted": "it already voted for {vote} in term {mine}",
    "log-behind": "its log ends at {my_last}, {other}'s at {its_last}",
    "log-behind/term": (
        "its log ends at {my_last} in term {my_term}, {other}'s at {its_last} in the older term {its_term}"
    ),
    "conflict": "its entry {index} has term {here}, {other}'s has term {asked}; their logs may match at {go_on_at}",
    "conflict/missing": "it has no entry {index}; {other} retries after entry {go_on_at}",
    "no-quorum": "it reaches {answering} managers, itself included; it needs {needed}",
}
"""The text of common reasons, from the reporting node's point of view. Other reasons use the event's own text.

A key is the reason's code in `raft.reasons`, and `code/variant` is a special case that `_text_key` recognizes.
The placeholders are the reason's operands, without any `_ms` suffix, and `other` is the node that made the request.
"""


def describe_reason(event: Event, requester: str = "") -> str:
    """Return the reason for an event. `requester` is the node whose request was answered."""
    reason = Reason.from_event(event)
    if reason is None or reason.operands is None:
        return reason_in_text(event)
    try:
        durations = {
            key.removesuffix("_ms"): format_duration(_real_seconds(value, event))
            for key, value in reason.operands.items()
            if key.endswith("_ms")
        }
        return REASON_TEXTS[_text_key(event)].format_map({**reason.operands, **durations, "other": requester})
    except KeyError, TypeError:  # an event from another swarmtui version may lack the fields that the text needs
        return reason_in_text(event)


def _text_key(event: Event) -> str:
    """Return the key of the event's reason in `REASON_TEXTS`."""
    operands = reason_operands(event)
    match reason_code(event):
        case ReasonCode.LOG_BEHIND if operands.my_term != operands.its_term:
            return "log-behind/term"
        case ReasonCode.TIMER if operands.forced:
            return "timer/asked"
        case ReasonCode.LIVING_LEADER if operands.leader is None:
            return "living-leader/itself"
        case ReasonCode.OLD_TERM if event_name(event) == EventName.PRE_VOTE_REFUSED:
            return "old-term/pre-vote"
        case ReasonCode.CONFLICT if operands.here == 0:
            return "conflict/missing"
    return reason_code(event)


def _real_seconds(duration_ms: float, event: Event) -> float:
    """Return one of the event's durations in real seconds. Events record milliseconds at normal speed."""
    reason = Reason.from_event(event)
    pace = reason.pace if reason and reason.pace else 1
    return duration_ms / 1000 * pace


def find_win(events: Sequence[Event], term: int) -> Event | None:
    """Return the event in which a node became the leader of `term`, if there is one."""
    wins = (event for event in reversed(events) if event.term == term and new_role(event) == RaftRole.LEADER)
    return next(wins, None)


def votes_in_term(events: Sequence[Event], term: int) -> dict[str, str]:
    """Return the candidate that each node is known to have voted for in `term`, by the voter's name."""
    votes: dict[str, str] = {}
    for event in events:
        if event.term != term:
            continue
        if new_role(event) in (RaftRole.CANDIDATE, RaftRole.LEADER):
            votes |= dict.fromkeys((event.node, *winning_votes(event)), event.node)
        elif event_name(event) == EventName.VOTE_GRANTED:
            votes[event.node] = recipient(event)
    return votes


def split_votes(
    counted: Collection[str], cast_at: Mapping[str, float], won_at: float
) -> tuple[frozenset[str], frozenset[str]]:
    """Return the voters that elected a winner, and those whose votes for it were late.

    `counted` are the voters that the winner named, and `cast_at` has the time of each known vote for it.
    """
    if not counted:
        counted = [voter for voter, moment in cast_at.items() if moment <= won_at + LATE_VOTE_S]
    return frozenset(counted), frozenset(cast_at).difference(counted)


def votes_for_winner(events: Sequence[Event], win: Event) -> tuple[frozenset[str], frozenset[str]]:
    """Return `split_votes` for the votes that these events report."""
    cast_at = {win.node: win.time}
    for event in events:
        if event.term == win.term and event_name(event) == EventName.VOTE_GRANTED and recipient(event) == win.node:
            cast_at.setdefault(event.node, event.time)
    return split_votes(winning_votes(win), cast_at, win.time)


def describe_win(events: Sequence[Event], term: int) -> str:
    """Describe who won `term` and why, or return "" if no winner is known."""
    win = find_win(events, term)
    if win is None:
        return ""
    cause = describe_reason(win)
    if reason_code(win) == ReasonCode.TIMER and not reason_operands(win).forced and _timed_out_first(win, events):
        cause += " first"
    counted, late = votes_for_winner(events, win)
    text = f"{win.node} won: {cause}"
    if voters := counted - {win.node}:
        text += f"; {join_names(voters)} voted for it"
        if late:
            text += f", and {join_names(late)} too late"
    return text


def _timed_out_first(win: Event, events: Sequence[Event]) -> bool:
    """Return whether the winner's election timer was the first to expire."""
    by_timer = (event for event in events if event.time <= win.time and reason_code(event) == ReasonCode.TIMER)
    timeouts = [event for event in by_timer if new_role(event) in ("", RaftRole.PRE_CANDIDATE)]
    expired_at = max((event.time for event in timeouts if event.node == win.node), default=win.time)
    started_at = expired_at - _real_seconds(reason_operands(win).timer_ms, win)
    return not any(started_at < event.time < expired_at for event in timeouts if event.node != win.node)


def describe_leaderless_terms(won_term: int, facts: Facts) -> str:
    """Describe the terms without a winner just before `won_term`, or return "" if there were none."""
    first = won_term
    while votes_in_term(facts.events, first - 1) and not _leader_in_term(first - 1, facts):
        first -= 1
    parts = []
    for cause, group in itertools.groupby(range(first, won_term), lambda term: _why_no_winner(term, facts)[0]):
        start, *later_terms = group
        terms = f"terms {start} to {later_terms[-1]}" if later_terms else f"term {start}"
        parts.append(f"{terms} had no winner: {cause}")
    return "; ".join(parts)


def _why_no_winner(term: int, facts: Facts) -> tuple[str, rules.CitedRule]:
    """Return why a past term had a candidate but no leader, and the rule to cite."""
    counts = Counter(_known_votes(term, facts).values())
    candidate, count = counts.most_common(1)[0]
    if len(counts) > 1 and count < facts.quorum_size:
        return f"{join_names(counts)} split the votes", rules.ONE_VOTE
    roles = [event for event in facts.events if new_role(event)]
    term_ended_at = min((event.time for event in roles if event.term > term), default=facts.now)
    pre_votes = (event for event in roles if new_role(event) == RaftRole.PRE_CANDIDATE)
    retry = next((event for event in pre_votes if event.node == candidate and event.term == term), None)
    if retry is None:
        state = why_unreachable(candidate, candidate, term_ended_at, facts.events)
        if state:
            return f"the candidate {candidate} was {state}", rules.ELECTION
    if retry is not None and reason_code(retry) == ReasonCode.DIAL_REFUSED:  # only from version 0.5.0 and earlier
        return f"{candidate} started over before its votes arrived", rules.EARLY
    if count < facts.quorum_size:
        return f"too few voted for {candidate}", rules.MAJORITY
    if retry is not None:
        return f"{candidate}'s timer ran out before its votes arrived", rules.ELECTION
    return f"the next term began before {candidate}'s votes arrived", rules.TERMS


def _known_votes(term: int, facts: Facts) -> dict[str, str]:
    """Return the votes of `term` that the events or the nodes' current states show, by the voter's name."""
    reported = {
        name: raft_state.vote
        for name, raft_state in facts.raft_states.items()
        if raft_state.term == term and raft_state.vote
    }
    return votes_in_term(facts.events, term) | reported


def _leader_in_term(term: int, facts: Facts) -> str:
    """Return the leader of `term` as reported by itself or a follower, or "" if unknown."""
    if win := find_win(facts.events, term):
        return win.node
    leaders = [raft_state.follows for raft_state in facts.raft_states.values() if raft_state.term == term]
    changes = (RoleChange.from_event(event) for event in facts.events if event.term == term)
    leaders += [facts.node_name(change.leader) for change in changes if change and change.leader]
    return next(filter(None, leaders), "")


def describe_election_event(event: Event, events: Sequence[Event]) -> str:
    node = event.node
    term = event.term
    match election_step(event):
        case RaftRole.LEADER:
            return describe_win(events, term) or describe_win([event], term)
        case RaftRole.PRE_CANDIDATE | EventName.PRE_VOTE_ASKED_AGAIN:
            return f"{node} asked whether it would win term {term + 1}: {describe_reason(event)}"
        case RaftRole.CANDIDATE:
            return f"{node} became a candidate in term {term} and voted for itself: {describe_reason(event)}"
        case RaftRole.FOLLOWER | RaftRole.LEARNER as role:
            if _previous_role(event, events) == RaftRole.LEADER or reason_code(event) == ReasonCode.CONTACT_LOST:
                return f"{node} stepped down: {describe_reason(event)}"
            return f"{node} is a {role} in term {term}: {describe_reason(event)}"
        case EventName.VOTE_GRANTED:
            requester = recipient(event)
            return (
                f"{node} voted for {requester}: it had not voted in term {term} yet, "
                f"and {requester}'s log is not behind its own"
            )
        case EventName.PRE_VOTE_GRANTED:
            requester = recipient(event)
            asked_term = requested_term(event) or term + 1
            return (
                f"{node} would vote for {requester} in term {asked_term}: it hears no leader, "
                f"and {requester}'s log is not behind its own"
            )
        case EventName.VOTE_REFUSED | EventName.PRE_VOTE_REFUSED as subtype:
            candidate = candidate_of(event)
            refused = f"{candidate}'s pre-vote" if subtype == EventName.PRE_VOTE_REFUSED else candidate
            return f"{voter_of(event)} refused {refused}: {describe_reason(event, candidate)}"
    return f"{node}: {event.text}"


def _previous_role(event: Event, events: Sequence[Event]) -> str:
    """Return the node's role before this event, or "" if it is unknown or the node restarted in between.

    A node numbers its events from 1 after each start. So a restart shows as an earlier event whose `seq` is not lower.
    """
    seq = event.seq
    for earlier in reversed(events):
        if earlier.node == event.node and earlier.time <= event.time and earlier != event:
            if earlier.seq >= seq:
                break
            if role := new_role(earlier):
                return role
            seq = earlier.seq
    return ""


def cited_rules(event: Event) -> list[rules.CitedRule]:
    """Return the rules that explain an election event, most specific first. There is always at least one."""
    step = election_step(event)
    reason_rule = rules.BY_REASON.get(reason_code(event))
    cited = []
    if reason_rule:
        cited.append(reason_rule)
    elif step == EventName.VOTE_GRANTED:
        cited += [rules.ONE_VOTE, rules.UP_TO_DATE]
    if step in (*PRE_VOTE_STARTS, *PRE_VOTE_ANSWERS):
        cited.append(rules.PRE_VOTE)
    return cited or [rules.ELECTION]


def explain_term(term: int, facts: Facts) -> Explanation:
    title = f"term {term}"
    events = [event for event in facts.events if event.kind == EventKind.ELECTION]
    votes = _known_votes(term, facts)
    win = find_win(events, term)
    if facts.raft_states and term > facts.term and not votes:
        return Explanation(title, [f"Term {term} has not begun: the current term is {facts.term}."], [rules.ELECTION])
    refusals = _vote_refusals(events, term, win)
    supporters = {name for name, vote in votes.items() if win and vote == win.node}
    counted = votes_for_winner(events, win)[0] if win else frozenset()
    late_voters = supporters - counted
    voters = (win and voters_at_win(win)) or facts.voters
    rows = []
    for name in natural_order([*votes, *voters]):
        why = _describe_voter(name, votes.get(name, ""), name in late_voters, refusals, events)
        rows.append((name, votes.get(name, "-"), why or _why_no_vote(name, term, facts)))
    if win is None:
        text, rule = _describe_term_without_win(term, votes, facts)
        answer = [text]
        cited = [rule]
    else:
        tally = f"Including its own, that is {len(counted)} of {len(rows)} votes; it needed {majority(len(rows))}."
        if leaderless_terms := describe_leaderless_terms(term, facts):
            tally += f" Before that, {leaderless_terms}."
        elected = f"It was elected at {facts.format_time(win.time)}. {_describe_end_of_leadership(win, facts)}"
        answer = [f"{describe_win(events, term)}. {tally}", elected]
        cited = cited_rules(win)
    cited += [cited_rules(event)[0] for event in refusals]
    return Explanation(title, answer, cited, ("NODE", "VOTE", "WHY"), rows if votes else ())


def _vote_refusals(events: Sequence[Event], term: int, win: Event | None) -> list[Event]:
    """Return each voter's last refusal of each candidate for `term`.

    A refused pre-vote, which takes place in the previous term, counts only if the candidate's log was behind.
    """
    last_refusals: dict[tuple[str, str], Event] = {}
    for event in events:
        subtype = event_name(event)
        is_before_win = win is None or event.time <= win.time
        is_pre_vote_refusal = subtype == EventName.PRE_VOTE_REFUSED and event.term == term - 1 and is_before_win
        is_vote_refusal = subtype == EventName.VOTE_REFUSED and event.term == term
        if is_vote_refusal or (is_pre_vote_refusal and reason_code(event) == ReasonCode.LOG_BEHIND):
            last_refusals[voter_of(event), candidate_of(event)] = event
    return list(last_refusals.values())


def _describe_voter(name: str, vote: str, is_late: bool, refusals: Sequence[Event], events: Sequence[Event]) -> str:
    """Return the WHY column for the voter `name`, or "" if it neither voted nor refused. `vote` is its candidate."""
    parts = [describe_election_event(event, events) for event in refusals if voter_of(event) == name]
    if is_late:
        parts.insert(0, f"its vote was late: {vote} won without it")
    elif vote:
        parts.insert(0, "it voted for itself" if vote == name else f"{vote} asked first with a log not behind its own")
    return "; ".join(parts)


def _why_no_vote(name: str, term: int, facts: Facts) -> str:
    """Explain why neither a vote nor a refusal is known for a voter."""
    of_term = [event for event in facts.events if event.term == term]
    candidacies = (event for event in of_term if new_role(event) == RaftRole.CANDIDATE)
    request = find_win(of_term, term) or next(candidacies, None)
    if request is not None:
        if state := why_unreachable(name, request.node, request.time, facts.events):
            return f"it was {state}"
        if reason_code(request) == ReasonCode.DIAL_REFUSED and reason_operands(request).leader == name:
            return "its process was gone"
    if any(event.node == name and reason_code(event) == ReasonCode.LEADER_HEARD for event in of_term):
        return "it heard from the winner before any request for its vote"
    if name not in facts.raft_states:
        return "no vote is known: it is not responding"
    return "no vote is known: its events show no request"


def _describe_term_without_win(term: int, votes: Mapping[str, str], facts: Facts) -> tuple[str, rules.CitedRule]:
    """Describe a term for which no event shows a winner, and return the rule to cite."""
    if leader := _leader_in_term(term, facts):
        return f"{leader} won term {term}. The events of that election are no longer kept.", rules.ELECTION
    if not votes and term == 1:
        return "Term 1 had no election: a new cluster begins in it, with an entry that lists its voters.", rules.FIRST
    if not votes:
        return f"The retained events include no election for term {term}.", rules.ELECTION
    counts = Counter(votes.values())
    results = ", ".join(f"{name} got {counts[name]}" for name in natural_order(counts))
    tally = f"{facts.quorum_size} of {len(facts.voters)} votes are needed, and {results}"
    if term < facts.term:
        cause, rule = _why_no_winner(term, facts)
        return f"Nobody won term {term}: {cause}. {tally}.", rule
    if max(counts.values()) >= facts.quorum_size:
        return f"Nobody has won term {term} yet: {tally}, but the votes have not all reached it.", rules.ONE_VOTE
    return f"Nobody has won term {term} yet: {tally}.", rules.ONE_VOTE


def _describe_end_of_leadership(win: Event, facts: Facts) -> str:
    """Say that the winner still leads, or how its leadership ended."""
    if facts.leader == win.node and facts.raft_states[win.node].term == win.term:
        return "It is still the leader."
    later = [event for event in facts.events if event.time > win.time and new_role(event)]
    next_role_change = next((event for event in later if event.node == win.node), None)
    if next_role_change is not None and _previous_role(next_role_change, facts.events) == RaftRole.LEADER:
        description = describe_election_event(next_role_change, facts.events)
        return f"At {facts.format_time(next_role_change.time)} {description}."
    next_win = next((event for event in later if new_role(event) == RaftRole.LEADER), None)
    if next_win is not None:
        return f"At {facts.format_time(next_win.time)} {next_win.node} took over, in term {next_win.term}."
    return "It cannot reach a majority now." if win.node in facts.raft_states else "It is not responding."
