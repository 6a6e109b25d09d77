"""Separates the events of an election from earlier pre-votes that led nowhere.

A pre-vote does not raise the term. So a node that was cut off an hour ago asked about the same term as today's winner.
"""

import math
from collections.abc import Sequence

from swarmtui.explain.event_fields import PRE_VOTE_ANSWERS, candidate_of, recipient, starts_pre_vote
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import EventName, RaftRole, ReasonCode, event_name, new_role, reason_code


def without_earlier_attempts(events: Sequence[Event], term: int, before: Sequence[Event] = ()) -> list[Event]:
    """Return the ordered events without the attempts that played no part in the election for `term`.

    An attempt is a pre-vote with its answers. Two kinds are dropped:

    - those of a node that then heard from the leader of an older term again, and so gave up. `before` holds earlier
      events, which are searched for that too;
    - those from before the first event of any node that took part in the election.

    If that would leave no attempt at all, nothing is dropped.
    """
    gave_up_at = {
        event.node: event.time
        for event in (*before, *events)
        if reason_code(event) == ReasonCode.LEADER_HEARD and event.term < term
    }
    candidates = {event.node for event in events if new_role(event) == RaftRole.CANDIDATE}
    still_asking = candidates - gave_up_at.keys()
    asking: set[str] = set()  # the nodes that have started a pre-vote that is kept
    relevant = []
    for event in events:
        # A grant still counts for its asker after its voter has heard from the leader again.
        is_counted = event_name(event) == EventName.PRE_VOTE_GRANTED and pre_vote_asker(event) in still_asking
        is_counted |= event.term >= term  # it came after the node had given up, even if at the same time
        if event.time <= gave_up_at.get(event.node, -math.inf) and not is_counted:
            continue
        if starts_pre_vote(event):
            asking.add(event.node)
        asker = pre_vote_asker(event)
        # An answer may be reported after the asker gave up. Drop it too, unless that node has begun to ask again.
        if asker in asking or asker not in gave_up_at:
            relevant.append(event)
    involved = _involved_nodes(relevant)
    began_at = next((event.time for event in relevant if event.node in involved), -math.inf)
    relevant = [event for event in relevant if event.time >= began_at or not pre_vote_asker(event)]
    return relevant if involved or asking else list(events)


def pre_vote_asker(event: Event) -> str:
    """Return the node whose pre-vote this event starts or answers, or "" for any other event."""
    is_pre_vote = starts_pre_vote(event) or event_name(event) in PRE_VOTE_ANSWERS
    return candidate_of(event) if is_pre_vote else ""


def _involved_nodes(events: Sequence[Event]) -> set[str]:
    """Return the candidates, and the nodes that answered one of them or were answered by one."""
    candidates = {event.node for event in events if new_role(event) in (RaftRole.CANDIDATE, RaftRole.LEADER)}
    pairs = ({event.node, recipient(event)} for event in events if recipient(event))
    return candidates.union(*(pair for pair in pairs if pair & candidates))
