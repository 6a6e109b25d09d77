"""Summarises an election as a few steps: who noticed, who asked, who voted and who won.

Each step comes from events that the nodes reported, and has a time at which all of them have happened. Its arrows
are those of `election_messages`.
"""

import math
from collections.abc import Iterable, Mapping, Sequence
from itertools import groupby

import attrs

from swarmtui.console.model.exchange import Delivery, Exchange, event_at, merged, messages
from swarmtui.console.stories.election_messages import (
    PRE_VOTE,
    REQUEST_VOTE,
    began_with_closed_port,
    election_exchanges,
    elections_in,
    notices_closed_port,
)
from swarmtui.console.stories.fault_order import with_fault_steps
from swarmtui.console.stories.fault_steps import ends_fault, exited_node, fault_step, same_command
from swarmtui.console.stories.quorum_steps import STEP_DOWN_RULE, Outage, find_outages, outage_steps, steps_down
from swarmtui.console.stories.roles import roles_after
from swarmtui.console.stories.story import Phase, Scene, Step
from swarmtui.console.stories.vote_counts import with_late_votes, with_vote_count
from swarmtui.console.stories.write_steps import share
from swarmtui.explain.campaigns import pre_vote_asker, without_earlier_attempts
from swarmtui.explain.causal_order import in_causal_order
from swarmtui.explain.elections import describe_reason
from swarmtui.explain.event_fields import (
    GRANTS,
    PRE_VOTE_ANSWERS,
    election_step,
    reason_operands,
    recipient,
    requested_term,
    starts_pre_vote,
    voters_at_win,
    winning_votes,
)
from swarmtui.explain.explanation import join_names, natural_order
from swarmtui.explain.faults import REPORT_DELAY_S, blocking_fault, fault_between, is_fault_or_repair, why_unreachable
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import (
    EventName,
    HostFault,
    RaftRole,
    ReasonCode,
    event_name,
    new_role,
    reason_code,
)
from swarmtui.objects.faults.fault_kinds import traits_of

CAMPAIGN_STEPS_MAX = 8  # a longer campaign is told without the rivals' pre-votes and votes
BEFORE_S = 0.001  # subtracted from a step's time to place another step just before it
TIMER_END_S = 0.02  # a timer is shown this long before it runs out, because it then starts again
KILL_REPORT_DELAY_S = 1.0  # how long after a node has found the leader's port closed the kill may be reported
PROMPT_ANSWER_S = 1.0  # a later answer may be to a repeated request, or from a node that was paused
AGE_MAX_S = 30.0  # a fault or an attempt counts as recent for this long before an election

RULES: Mapping[str, str] = {
    RaftRole.PRE_CANDIDATE: "This trial round is called a pre-vote.",
    EventName.PRE_VOTE_ASKED_AGAIN: "It repeats this trial round, the pre-vote, until a majority agrees.",
    EventName.PRE_VOTE_GRANTED: (
        "A manager agrees only if it hears no leader either. "
        "The arrows are dashed because the asker does not report which answers it got."
    ),
    RaftRole.CANDIDATE: "Each election has a new number, the term. The winner needs a majority of the managers.",
    EventName.VOTE_GRANTED: "Each manager has one vote per term, for the first to ask whose log is up to date.",
}

TimedExchanges = Mapping[int, Sequence[tuple[float, Exchange]]]  # by the term that is contested


@attrs.frozen
class ElectionSummary:
    """The steps up to `win`, and the faults and repairs that led to it. `outage` is the lost quorum that it ended."""

    steps: Sequence[Step]
    win: Event
    faults: Sequence[Event]
    outage: Outage | None = None


def undecided_term(events: Iterable[Event]) -> int:
    """Return the latest term if it has a candidate and no winner so far, or else 0."""
    candidacies = []
    for event in events:
        role = new_role(event)
        if role in (RaftRole.CANDIDATE, RaftRole.LEADER):
            candidacies.append((event.term, role == RaftRole.LEADER))
    term, is_won = max(candidacies, default=(0, True))
    return 0 if is_won else term


def summarise_election(events: Iterable[Event], term: int = 0) -> ElectionSummary | None:
    """Summarise the election for `term`, by default the last one. Return None if it had no winner."""
    ordered = in_causal_order(events)
    wins = [event for event in ordered if new_role(event) == RaftRole.LEADER]
    if term:
        wins = [win for win in wins if win.term <= term]
    if not wins or term not in (0, wins[-1].term):
        return None
    win = wins[-1]
    previous_win = wins[-2] if len(wins) > 1 else None
    previous_time = previous_win.time if previous_win else 0
    previous_term = previous_win.term if previous_win else 0
    since_previous_win = [event for event in ordered[: ordered.index(win) + 1] if event.time > previous_time]
    outage = _outage_before(win, previous_win, ordered)
    if outage is None:
        campaign = _campaign(since_previous_win, win, previous_term)
        summary = _after_fault(campaign, win, previous_win.node if previous_win else "", since_previous_win, ordered)
    else:
        campaign = _campaign(_since_return(since_previous_win, outage), win, previous_term)
        summary = _after_outage(campaign, win, outage, ordered)
    before = (summary.steps[0].moment if outage is None else outage.began_at) - BEFORE_S
    if previous_win and previous_time < before and _still_leads(previous_win.node, before, since_previous_win):
        return attrs.evolve(summary, steps=[_old_leader_step(previous_win, before), *summary.steps])
    return summary


def _after_fault(
    campaign: Sequence[Event], win: Event, old_leader: str, recent: Sequence[Event], events: Sequence[Event]
) -> ElectionSummary:
    """Summarise an election for which there was a majority all along. `recent` are the events since the last one."""
    first = campaign[0]
    faults = _relevant_faults(recent, old_leader, win.node, first.time)
    cause = _cause(faults, first)
    causes = same_command(cause, faults) if cause is not None else []
    later_faults = [fault for fault in faults if fault.time > first.time and fault not in causes]
    steps = with_fault_steps(_campaign_steps(campaign, win, events), later_faults, events)
    if cause is not None:
        steps = _with_timers(steps, campaign, cause)
        steps.insert(0, fault_step(causes, min(cause.time, first.time - BEFORE_S)))
    return ElectionSummary(steps, win, [*causes, *later_faults])


def _after_outage(campaign: Sequence[Event], win: Event, outage: Outage, events: Sequence[Event]) -> ElectionSummary:
    """Summarise a lost quorum, and the election that followed its return."""
    later_faults = [event for event in events if outage.ended_at < event.time < win.time and is_fault_or_repair(event)]
    steps = with_fault_steps(_campaign_steps(campaign, win, events), later_faults, events)
    *without_quorum, back = outage_steps(outage, events, math.inf)
    # The host can report a repair after the election that it allowed, which the cards must not show yet.
    stood_at = next((event.time for event in campaign if new_role(event) == RaftRole.CANDIDATE), win.time)
    back = attrs.evolve(back, moment=min(back.moment, stood_at - BEFORE_S))
    return ElectionSummary([*without_quorum, back, *steps], win, [*outage.faults, *later_faults], outage)


def _outage_before(win: Event, previous_win: Event | None, events: Sequence[Event]) -> Outage | None:
    """Return the lost quorum after which this election took place, unless the old leader outlasted it."""
    # The host can report a repair after the election that it allowed.
    known = [event for event in events if event.time <= win.time + (REPORT_DELAY_S if ends_fault(event) else 0.0)]
    outages = find_outages(known, voters_at_win(win)) if voters_at_win(win) else []
    if not outages or outages[-1].recovery is None:
        return None
    outage = outages[-1]
    if previous_win is None:
        return outage if win.time - outage.ended_at < AGE_MAX_S else None
    if outage.began_at < previous_win.time and not outage.interrupts(previous_win):
        return None
    since_win = [event for event in known if event.time > previous_win.time]
    settled_at = outage.ended_at + PROMPT_ANSWER_S
    has_outlasted = win.time > settled_at and _still_leads(previous_win.node, settled_at, since_win)
    return None if has_outlasted else outage


def _since_return(events: Sequence[Event], outage: Outage) -> list[Event]:
    """Leave out the attempts that found no majority, except for the answers that a candidate went on to count."""
    returned_at = outage.ended_at - REPORT_DELAY_S
    asked_at: dict[str, float] = {}
    counted_since: dict[str, float] = {}  # when each candidate began the pre-vote that it won first
    for event in events:
        if starts_pre_vote(event):
            asked_at[event.node] = event.time - REPORT_DELAY_S
        elif new_role(event) == RaftRole.CANDIDATE and event.time >= returned_at:
            counted_since.setdefault(event.node, asked_at.get(event.node, returned_at))
    kept = []
    for event in events:
        is_told = steps_down(event) and event.time < outage.ended_at
        since = outage.ended_at if starts_pre_vote(event) or notices_closed_port(event) else returned_at
        if event_name(event) == EventName.PRE_VOTE_GRANTED:
            since = min(since, counted_since.get(recipient(event), since))
        led_nowhere = pre_vote_asker(event) not in ("", *counted_since)
        if event.time >= since and not (is_told or led_nowhere):
            kept.append(event)
    return kept


def _old_leader_step(win: Event, before: float) -> Step:
    margin_s = min(REPORT_DELAY_S, (before - win.time) / 2)  # a fault takes effect before its event's time
    leads = event_at(win.node, "leads", "leader", glyph="◆")
    why = "Its regular messages, the heartbeats, keep refilling each follower's election timer."
    return Step(Phase.BEFORE, f"{win.node} leads term {win.term}", before - margin_s, (leads,), why, is_timed=False)


def _campaign_steps(campaign: Sequence[Event], win: Event, events: Sequence[Event]) -> list[Step]:
    redundant_askers = _redundant_askers(campaign)
    described = [event for event in campaign if pre_vote_asker(event) not in redundant_askers]
    exchanges = {term: list(election_exchanges(election)) for term, election in elections_in(events).items()}
    steps = _merge_into_steps(described, exchanges, win)
    if len(steps) > CAMPAIGN_STEPS_MAX:
        steps = _merge_into_steps([event for event in described if _is_decisive(event, win)], exchanges, win)
        redundant_askers = {event.node for event in campaign if starts_pre_vote(event)} - {win.node}
    position = next((position for position, step in enumerate(steps) if step.phase is Phase.PRE_VOTE), None)
    if position is not None:
        steps[position] = _with_other_askers(steps[position], redundant_askers, campaign, events)
    steps[-1] = with_late_votes(steps[-1], win, events)
    return [_without_held_requests(step, events) for step in steps]


def _without_held_requests(step: Step, events: Sequence[Event]) -> Step:
    """Draw a request as only sent if a fault kept it from a voter, which answered once the fault had ended."""
    exchanges = []
    for exchange in step.exchanges:
        arrows = []
        for arrow in exchange.arrows:
            is_request = exchange.text in (PRE_VOTE, REQUEST_VOTE)
            is_held = is_request and blocking_fault(arrow.source, arrow.target, step.moment, events) is not None
            arrows.append(arrow._replace(delivery=Delivery.UNKNOWN) if is_held else arrow)
        exchanges.append(attrs.evolve(exchange, arrows=tuple(arrows)))
    return attrs.evolve(step, exchanges=tuple(exchanges))


def _with_other_askers(step: Step, askers: set[str], campaign: Sequence[Event], events: Sequence[Event]) -> Step:
    """Name those of the askers that asked before the next repair, as the others may have been dead until then."""
    until = next((event.time for event in events if event.time > step.moment and ends_fault(event)), math.inf)
    names = askers.intersection(event.node for event in campaign if starts_pre_vote(event) and event.time < until)
    names = {name for name in names if blocking_fault(name, name, step.moment, events) is None}
    if not names:
        return step
    why = f"{step.why} The other rounds led to no win.".lstrip()
    return attrs.evolve(step, text=f"{step.text}; {join_names(names)} asked too", why=why)


def _is_decisive(event: Event, win: Event) -> bool:
    """Whether the event is a candidacy, a step-down, part of the winner's campaign, or shows why a rival lost."""
    if new_role(event) == RaftRole.CANDIDATE or steps_down(event) or reason_code(event) == ReasonCode.LOG_BEHIND:
        return True
    if _is_answer(event):
        return event_name(event) in GRANTS and recipient(event) == win.node
    return event.node == win.node


def _redundant_askers(campaign: Sequence[Event]) -> set[str]:
    """Return the nodes whose pre-votes only repeat that of the first node, and led to nothing.

    A node is not redundant if it became a candidate, or if it was refused because its log is behind.
    """
    askers = [event.node for event in campaign if starts_pre_vote(event)]
    candidates = {event.node for event in campaign if new_role(event) in (RaftRole.CANDIDATE, RaftRole.LEADER)}
    outdated = {recipient(event) for event in campaign if reason_code(event) == ReasonCode.LOG_BEHIND}
    return set(askers).difference(askers[:1], candidates, outdated)


def _with_timers(steps: list[Step], campaign: Sequence[Event], cause: Event) -> list[Step]:
    """Add a step for the wait, if the election began because a timer ran out."""
    pre_vote = next(filter(starts_pre_vote, campaign), None)
    if pre_vote is None or reason_code(pre_vote) != ReasonCode.TIMER or reason_operands(pre_vote).forced:
        return steps
    if pre_vote.time - TIMER_END_S <= cause.time:
        return steps
    text = f"without heartbeats the timers ran down, {pre_vote.node}'s first"
    why = "Each timer has a random length, so that one manager usually asks before the others."
    timed_out = event_at(pre_vote.node, "timed out first", "candidate")
    wait = Step(Phase.TIMEOUT, text, pre_vote.time - TIMER_END_S, (timed_out,), why, is_timed=False)
    return sorted([wait, *steps], key=lambda step: step.moment)


def _relevant_faults(events: Sequence[Event], old_leader: str, winner: str, began_at: float) -> list[Event]:
    """Return the recent faults, repairs and exits, and the fault that made the old leader unreachable.

    That one can be of any age, because slow motion and `pace stop` delay the election.
    """
    faults = [event for event in events if is_fault_or_repair(event) or exited_node(event)]
    leader_fault = fault_between(old_leader, winner, began_at, faults)
    of_any_age = same_command(leader_fault.event, faults) if leader_fault else []
    return [event for event in faults if event.time > began_at - AGE_MAX_S or event in of_any_age]


def _cause(faults: Sequence[Event], first: Event) -> Event | None:
    """Return the fault that is closest before the election's `first` event."""
    # A node can find the port closed before the kill is reported.
    latest = first.time + (KILL_REPORT_DELAY_S if reason_code(first) == ReasonCode.DIAL_REFUSED else 0.0)
    possible = [fault for fault in reversed(faults) if fault.time <= latest]
    return min(possible, key=lambda fault: abs(fault.time - first.time), default=None)


def _still_leads(leader: str, moment: float, events_since_win: Sequence[Event]) -> bool:
    past = [event for event in events_since_win if event.time <= moment]
    has_stepped_down = any(new_role(event) and event.node == leader for event in past)
    faults = filter(None, map(HostFault.from_event, past))
    has_ended = any(leader in fault.nodes and traits_of(fault.kind).ends_process for fault in faults)
    has_ended |= any(exited_node(event) == leader for event in past)
    return not (has_stepped_down or has_ended or why_unreachable(leader, leader, moment, past))


def _campaign(events: Sequence[Event], win: Event, last_term: int) -> list[Event]:
    """Return the events that led to the win, since the election of `last_term`. Repeated pre-votes are left out."""
    pre_vote_times = [event.time for event in events if event.node == win.node and starts_pre_vote(event)]
    oldest = max(pre_vote_times, default=win.time) - AGE_MAX_S
    campaign: list[Event] = []
    pre_votes: set[tuple[object, ...]] = set()
    of_elections = [
        event for event in events if event.kind == EventKind.ELECTION and not _is_late_answer(event, last_term)
    ]
    candidates = {event.node for event in of_elections if new_role(event) in (RaftRole.CANDIDATE, RaftRole.LEADER)}
    is_early = began_with_closed_port(of_elections)
    has_candidate = False
    for event in without_earlier_attempts(of_elections, win.term):
        # A closed port matters only if it starts the election, and not once the cards show votes.
        is_irrelevant_notice = notices_closed_port(event) and (has_candidate or not is_early)
        is_unused_grant = event_name(event) == EventName.PRE_VOTE_GRANTED and recipient(event) not in candidates
        if event.time < oldest or is_irrelevant_notice or is_unused_grant or not _describe_action(event):
            continue
        has_candidate |= new_role(event) == RaftRole.CANDIDATE
        if asker := pre_vote_asker(event):
            message = event.node, event.term, asker, starts_pre_vote(event), event_name(event) in GRANTS
            if message in pre_votes:
                continue
            pre_votes.add(message)
        campaign.append(event)
    return campaign


def _is_late_answer(event: Event, last_term: int) -> bool:
    """Whether the event answers a request of the previous election, which was won without this answer."""
    if not _is_answer(event):
        return False
    asked_term = requested_term(event)
    if not asked_term:
        is_pre_vote = event_name(event) in PRE_VOTE_ANSWERS
        asked_term = event.term + 1 if is_pre_vote else event.term
    return asked_term <= last_term


def _is_answer(event: Event) -> bool:
    return event.kind == EventKind.ELECTION and bool(recipient(event))


def _merge_into_steps(events: Sequence[Event], exchanges: TimedExchanges, win: Event) -> list[Step]:
    """Turn events into steps. Nodes that do the same thing between two actions of a candidate share a step."""
    runs: list[list[Event]] = []
    for is_reaction, group in groupby(events, lambda event: _is_answer(event) or new_role(event) == RaftRole.FOLLOWER):
        if is_reaction:
            runs += _split_reactions(group)
        else:
            runs.append(list(group))
    steps: list[Step] = []
    told: list[Event] = []
    for run in runs:
        by_action: dict[str, list[Event]] = {}
        for event in run:
            by_action.setdefault(_describe_action(event), []).append(event)
        for action, same_events in by_action.items():
            first = same_events[0]
            names = {event.node for event in same_events}
            are_rivals = len(names) > 1 and (starts_pre_vote(first) or new_role(first) == RaftRole.CANDIDATE)
            text = f"{join_names(names)} each {action}" if are_rivals else f"{join_names(names)} {action}"
            time = max([event.time for event in same_events] + [step.moment for step in steps[-1:]])
            drawn = _step_exchanges(same_events, exchanges)
            why = _rule(same_events, win)
            step = Step(_phase(first), text, time, drawn, why, _scene(same_events), roles=roles_after(same_events))
            told += same_events
            steps.append(with_vote_count(step, same_events, told, win))
    return steps


def _split_reactions(reactions: Iterable[Event]) -> list[list[Event]]:
    """Return the answers from before the leader's absence was noticed, the notices, and the other answers."""
    # Keep each node's last answer: it may refuse, notice the leader's absence, and then agree.
    last_reactions = {(event.node, recipient(event)): event for event in reactions}.values()
    notices = [event for event in last_reactions if not _is_answer(event)]
    noticed_at = min((notice.time for notice in notices), default=0.0)
    earlier_answers = []
    later_answers = []
    for answer in filter(_is_answer, last_reactions):
        # A node may agree just before it reports the absence. It then shares a step with the others that agree.
        margin_s = PROMPT_ANSWER_S if event_name(answer) in GRANTS else 0.0
        if answer.time < noticed_at - margin_s:
            earlier_answers.append(answer)
        else:
            later_answers.append(answer)
    return [earlier_answers, notices, later_answers]


def _phase(event: Event) -> Phase:
    if steps_down(event):
        return Phase.STEP_DOWN
    if new_role(event) == RaftRole.LEADER:
        return Phase.WIN
    if new_role(event) == RaftRole.FOLLOWER:
        return Phase.DETECT
    return Phase.PRE_VOTE if pre_vote_asker(event) else Phase.VOTE


def _votes_won(win: Event) -> str:
    return share(len(winning_votes(win)), len(voters_at_win(win)))


def _rule(events: Sequence[Event], win: Event) -> str:
    event = events[0]
    includes_winner = any((other.node, other.term) == (win.node, win.term) for other in events)
    if new_role(event) == RaftRole.CANDIDATE and not includes_winner:
        return "This attempt found no majority. A term can have several candidates, but only one winner."
    if winning_votes(event):
        majority = f"It was the first to collect a majority, {_votes_won(event)} votes."
        return f"{majority} It had asked because {describe_reason(event)}."
    return STEP_DOWN_RULE if steps_down(event) else RULES.get(election_step(event), "")


def _scene(events: Sequence[Event]) -> Scene:
    """Return the notes for the cards of the nodes that did the same thing."""
    first = events[0]
    if votes := winning_votes(first):
        voters = dict.fromkeys(votes, (f"voted {first.node}", "good"))
        return Scene({**voters, first.node: (f"won {_votes_won(first)}", "strong")})
    if new_role(first) == RaftRole.CANDIDATE:
        return Scene({event.node: ("1 vote", "strong") for event in events})
    if starts_pre_vote(first) and reason_code(first) == ReasonCode.TIMER:
        return Scene({event.node: ("timed out", "candidate") for event in events})  # its timer has started again
    if not _is_answer(first):
        return Scene()
    if event_name(first) not in GRANTS:
        note = ("refused", "bad")
    elif pre_vote_asker(first):
        note = ("agrees", "good")
    else:
        note = (f"voted {recipient(first)}", "good")
    return Scene({event.node: note for event in events})


def _step_exchanges(events: Sequence[Event], exchanges: TimedExchanges) -> tuple[Exchange, ...]:
    """Return what to draw for nodes that did the same thing."""
    first = events[0]
    nodes = tuple(natural_order(event.node for event in events))
    if _is_answer(first):
        return _answers(events, exchanges)
    if starts_pre_vote(first):
        asks = Exchange("asks", ink="candidate", nodes=nodes, glyph="△")
        return asks, *_requests(PRE_VOTE, events, exchanges.get(first.term + 1, ()))
    if new_role(first) == RaftRole.CANDIDATE:
        stands = Exchange("candidate", ink="candidate", nodes=nodes, glyph="▲")
        return stands, *_requests(REQUEST_VOTE, events, exchanges.get(first.term, ()))
    if new_role(first) == RaftRole.LEADER:
        votes = f"with {_votes_won(first)} votes" if winning_votes(first) else ""
        return (event_at(first.node, "leader", "leader", votes, "◆"),)
    return (Exchange("no leader", ink="follower", nodes=nodes),)


def _requests(name: str, askings: Sequence[Event], election: Sequence[tuple[float, Exchange]]) -> list[Exchange]:
    """Return each node's requests. One is known to have arrived in this step only if it was answered promptly."""
    timed_arrows = [(time, row.arrows[0]) for time, row in election if row.text == name]
    requests = []
    for asking in askings:
        own = [(time, arrow) for time, arrow in timed_arrows if arrow.source == asking.node]
        arrows = {arrow.target: arrow._replace(delivery=Delivery.UNKNOWN) for _, arrow in own}
        arrows |= {arrow.target: arrow for time, arrow in own if abs(time - asking.time) <= PROMPT_ANSWER_S}
        if arrows:
            requests.append(messages(name, arrows.values(), "key"))
    return requests


def _answers(events: Sequence[Event], exchanges: TimedExchanges) -> tuple[Exchange, ...]:
    name = event_name(events[0])
    reported = {(event.time, event.node, recipient(event)) for event in events}
    answers = []
    for election in exchanges.values():
        for time, row in election:
            if row.arrows and row.text.removesuffix(":") == name:
                arrow = row.arrows[0]
                if (time, arrow.source, arrow.target) in reported:
                    answers.append(row)
    return (attrs.evolve(merged(answers), text=name, detail=""),) if answers else ()


def _describe_action(event: Event) -> str:
    """Say what the node did, in words that also suit several nodes. Return "" for an event that is left out."""
    to = recipient(event)
    if starts_pre_vote(event):
        return f"asked who would vote for it: {describe_reason(event)}"
    match election_step(event):
        case RaftRole.FOLLOWER if reason_code(event) == ReasonCode.DIAL_REFUSED:
            return "noticed that the leader's port is closed"
        case RaftRole.FOLLOWER if reason_code(event) == ReasonCode.CONTACT_LOST:
            return "stepped down: no majority answers"
        case EventName.PRE_VOTE_GRANTED:
            return f"would vote for {to}"
        case RaftRole.CANDIDATE if reason_code(event) == ReasonCode.TRANSFER_ASKED:
            return f"started term {event.term} and asked for votes: {describe_reason(event)}"
        case RaftRole.CANDIDATE:
            return f"started term {event.term}, voted for itself and asked for votes"
        case EventName.VOTE_GRANTED:
            return f"voted for {to}"
        case EventName.VOTE_REFUSED if to and reason_code(event) == ReasonCode.VOTED:
            return f"refused {to}, having voted for {reason_operands(event).vote} in term {event.term}"
        case EventName.VOTE_REFUSED | EventName.PRE_VOTE_REFUSED if to:
            return f"refused {to}: {describe_reason(event, to)}"
        case RaftRole.LEADER:
            votes = natural_order(winning_votes(event))
            if votes:
                return f"won term {event.term} with the votes of {join_names(votes)}"
            return f"won term {event.term}"
    return ""
