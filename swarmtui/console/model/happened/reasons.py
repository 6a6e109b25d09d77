"""Adds reasons from `explain` to the banner: election results, discarded entries and pending tasks."""

from collections import deque

import attrs

from swarmtui.console.model.cluster_assessment import ClusterAssessment
from swarmtui.console.model.cluster_snapshot import Banner
from swarmtui.console.model.happened.drain import Drain
from swarmtui.console.model.happened.host_changes import HEARD_LATE_S
from swarmtui.console.model.happened.incident import Incident
from swarmtui.console.model.happened.incident_tracker import SETTLES_AFTER_S, Measured
from swarmtui.console.model.happened.recovery import Recovery
from swarmtui.explain.elections import describe_leaderless_terms, describe_win, find_win
from swarmtui.explain.entries import describe_truncations, is_truncation
from swarmtui.explain.event_fields import PRE_VOTE_ANSWERS
from swarmtui.explain.facts import Facts, ReportedRaftState
from swarmtui.explain.tasks import why_not_replaced
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import event_name
from swarmtui.objects.membership import node_of
from swarmtui.objects.records import Record

EVENTS_KEPT = 300


def collect_facts(assessment: ClusterAssessment, records: tuple[Record, ...], pace: float) -> Facts:
    """Collect the facts for `explain`. The events are left empty, for the caller to fill in."""
    raft_states = {}
    for name, node in assessment.nodes.items():
        mark = node.mark
        if name in assessment.responding_nodes and mark is not None:
            vote = assessment.names.get(node_of(mark.vote), mark.vote)
            followed_leader = assessment.names.get(node_of(mark.leader_id), mark.leader_id)
            raft_states[name] = ReportedRaftState(
                mark.raft_role, mark.term, vote, followed_leader, mark.first, mark.last, mark.commit
            )
    leader = assessment.leadership.name
    halted = assessment.dead_or_paused_nodes
    return Facts(assessment.now, records, (), raft_states, assessment.voters, leader, pace=pace, halted=halted)


class Reasons:
    """Adds reasons to banners. It keeps the few relevant events, to avoid scanning all events for each frame."""

    def __init__(self) -> None:
        self._events: deque[Event] = deque(maxlen=EVENTS_KEPT)

    def add_event(self, event: Event) -> None:
        is_answer_to_pre_vote = event_name(event) in PRE_VOTE_ANSWERS
        if (event.kind in (EventKind.ELECTION, EventKind.FAULT) and not is_answer_to_pre_vote) or is_truncation(event):
            self._events.append(event)

    def with_reasons(self, banner: Banner, measured: Measured | None, facts: Facts) -> Banner:
        """Return the banner with explanations in `why`. `measured` is the incident, recovery or drain that it shows."""
        facts = attrs.evolve(facts, events=self._events)
        win = find_win(self._events, banner.term) if banner.term else None
        reasons = _election_reasons(win, facts) if win is not None else []
        if isinstance(measured, Recovery):
            first = measured.began - HEARD_LATE_S
            last = measured.began + SETTLES_AFTER_S
            reasons.insert(0, describe_truncations(event for event in self._events if first < event.time < last))
        elif measured is not None and facts.leader and not banner.settled:
            reasons.append(_why_not_replaced(measured, facts))
        return attrs.evolve(banner, why=tuple(filter(None, reasons)) or banner.why)


def _election_reasons(win: Event, facts: Facts) -> list[str]:
    return list(filter(None, (describe_leaderless_terms(win.term, facts), describe_win(facts.events, win.term))))


def _why_not_replaced(incident: Incident | Drain, facts: Facts) -> str:
    """Explain why the first of the slots that still lack a new task has none, or return ""."""
    name = next((name for name in incident.slots if name not in incident.replaced_after_s), "")
    old = facts.tasks.get(incident.slots[name]) if name else None
    why = why_not_replaced(old, facts) if old is not None else ""
    return f"{name} not replaced yet: {why}" if why else ""
