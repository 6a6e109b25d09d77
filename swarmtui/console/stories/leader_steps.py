"""Tells a change of leader where it is not the subject: a whole election in one step, and a leader that missed it."""

from collections.abc import Sequence
from itertools import pairwise

import attrs

from swarmtui.console.model.exchange import Arrow, event_at, messages
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.stories.election_messages import REQUEST_VOTE
from swarmtui.console.stories.fault_steps import ends_fault
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.roles import roles_after
from swarmtui.console.stories.story import Phase, Scene, Step
from swarmtui.explain.event_fields import reason_operands, winning_votes
from swarmtui.explain.explanation import join_names
from swarmtui.explain.faults import REPORT_DELAY_S
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import EventName, FaultAction, HostFault, new_role
from swarmtui.objects.faults.fault_kinds import traits_of

JUST_BEFORE_S = 0.001


def election_in_one_step(win: Event, old_leader: str) -> Step:
    """Return the election that replaced `old_leader`. Only the votes that its winner counted are drawn."""
    votes = winning_votes(win)
    voters = [name for name in votes if name != win.node]
    text = f"meanwhile, {win.node} won term {win.term}"
    if votes:
        text += f" with the votes of {join_names(votes)}"
    why = f"The majority no longer heard from {old_leader}, so it elected a new leader."
    if old_leader == win.node:
        why = f"{old_leader} had lost its leadership, and was elected again."
    exchanges = [event_at(win.node, f"leader of term {win.term}", "leader", glyph="◆")]
    if voters:
        requests = messages(REQUEST_VOTE, (Arrow(win.node, name) for name in voters), "key")
        answers = messages(EventName.VOTE_GRANTED, (Arrow(name, win.node) for name in voters), "good")
        exchanges = [requests, answers, *exchanges]
    notes = dict.fromkeys(voters, (f"voted {win.node}", "good")) | {win.node: ("elected", "strong")}
    return Step(Phase.WIN, text, win.time, tuple(exchanges), why, Scene(notes), roles=roles_after([win]))


def new_term_steps(reports: Reports) -> dict[int, Step]:
    """Return the step in which a leader that was paused learns of a newer term, by the term that it had led."""
    steps = {}
    for name, term, led_at in reports.snapshot.leaders:
        role_changes = (event for event in reports.events if event.node == name and new_role(event))
        change = next((event for event in role_changes if event.time > led_at), None)
        if change is not None and change.term > term and _was_only_paused(name, led_at, change.time, reports):
            steps[term] = _new_term(change, term)
    return steps


def with_new_terms(steps: Sequence[Step], until: float, reports: Reports) -> list[Step]:
    """Insert the step of each paused leader that learned of a newer term between the first step and `until`."""
    told = list(steps)
    for new_term in new_term_steps(reports).values():
        repaired_at = _repair_reported_at(new_term.moment, reports.events)
        if repaired_at < steps[0].moment or new_term.moment >= until:
            continue
        latest = {Phase.FAULT: repaired_at, Phase.QUORUM: repaired_at}
        is_earlier = [
            step.moment <= latest.get(step.phase, new_term.moment) and not _acts_in_term(step, new_term)
            for step in told
        ]
        position = max((number + 1 for number, earlier in enumerate(is_earlier) if earlier), default=0)
        told.insert(position, new_term)
    return told


def _repair_reported_at(effect_at: float, events: Sequence[Event]) -> float:
    """Return a time by which the host had reported the repair with this effect, which it can do afterwards."""
    times = (event.time for event in events if ends_fault(event) and 0 <= event.time - effect_at <= REPORT_DELAY_S)
    return max(times, default=effect_at)


def _acts_in_term(step: Step, new_term: Step) -> bool:
    """Whether the old leader has the new term in this step, as when it votes on the request that told it of that."""
    return any(name in step.roles and step.roles[name].term >= role.term for name, role in new_term.roles.items())


def with_resumed_leader(steps: Sequence[Step]) -> list[Step]:
    """Show a leader that was resumed as it was before it learned of the new term, which takes it no time."""
    shown = list(steps)
    for position, (step, following) in enumerate(pairwise(steps)):
        if following.phase is Phase.NEW_TERM and step.phase in (Phase.FAULT, Phase.HEAL):
            conditions = dict.fromkeys(following.exchanges[0].nodes, NodeCondition.DOUBTED)
            conditions |= step.scene.conditions
            moment = min(step.moment, following.moment - JUST_BEFORE_S)
            shown[position] = attrs.evolve(step, moment=moment, scene=attrs.evolve(step.scene, conditions=conditions))
    return shown


def _was_only_paused(name: str, since: float, until: float, reports: Reports) -> bool:
    """Whether the node was paused in this time, and not killed or stopped. A restarted leader is a follower."""
    faults = filter(None, (HostFault.from_event(event) for event in reports.events if since < event.time < until))
    begun = [traits_of(fault.kind) for fault in faults if fault.action == FaultAction.BEGIN and name in fault.nodes]
    halts = [traits for traits in begun if traits.is_power]
    return bool(halts) and not any(traits.ends_process for traits in halts)


def _new_term(change: Event, led_term: int) -> Step:
    operands = reason_operands(change)
    text = f"{change.node} learned of term {change.term}"
    if sender := operands.of or operands.leader:
        text += f" from {sender}"
    why = (
        f"It was paused, so it still acted as the leader of term {led_term}. "
        "Every message carries its sender's term, and a higher one ends a leadership."
    )
    row = event_at(change.node, f"term {led_term} → {change.term}: steps down", "warn", glyph="▼")
    scene = Scene({change.node: ("was leader", "warn")}, returned=frozenset({change.node}))
    text += ", and stepped down"
    return Step(Phase.NEW_TERM, text, change.time, (row,), why, scene, roles=roles_after([change]))
