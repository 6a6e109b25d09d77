"""Adds to an election's steps which votes its winner has counted, and which came too late."""

from collections.abc import Sequence

import attrs

from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.stories.story import Role, Step
from swarmtui.explain.elections import votes_for_winner
from swarmtui.explain.event_fields import recipient, voters_at_win, winning_votes
from swarmtui.explain.explanation import join_names
from swarmtui.explain.faults import blocking_fault
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import EventName, RaftRole, ReasonCode, event_name, new_role, reason_code
from swarmtui.objects.membership import majority


def with_vote_count(step: Step, events: Sequence[Event], told: Sequence[Event], win: Event) -> Step:
    """Show the votes that have reached the winner on its card, and name the step's votes that have not.

    `events` are those of the step, and `told` those of all steps up to and including it.
    """
    counted = set(winning_votes(win))
    is_candidate = any(_is_candidacy_of(win, event) for event in told)
    if not counted or not is_candidate:
        return step
    arrived = counted & {win.node, *_voters_for(win, told)}
    count = "1 vote" if len(arrived) == 1 else f"{len(arrived)} votes"
    notes = {win.node: (count, "strong"), **step.scene.notes}
    text = step.text
    why = step.why
    if any(_is_candidacy_of(win, event) for event in events) and _lacks_pre_votes(told, win):
        why = f"A majority had agreed, but not all of them have reported that. {why}"
    if late := _voters_for(win, events) - counted:
        subject = f"the vote of {join_names(late)} has" if len(late) == 1 else f"the votes of {join_names(late)} have"
        text += f"; {subject} not arrived yet"
    return attrs.evolve(step, text=text, why=why, scene=attrs.evolve(step.scene, notes=notes))


def with_late_votes(won: Step, win: Event, events: Sequence[Event]) -> Step:
    """Name the voters whose votes had not reached the winner when it won.

    A node that was paused or cut off then may answer the request long afterwards, which is no part of this step.
    """
    _, uncounted = votes_for_winner(events, win)
    late = [name for name in uncounted if blocking_fault(win.node, name, won.moment, events) is None]
    if not late:
        return won
    notes = {**won.scene.notes, **dict.fromkeys(late, ("late vote", "quiet"))}
    text = f"{won.text}; {join_names(late)} voted too late"
    roles = {**won.roles, **dict.fromkeys(late, Role(NodeCondition.FOLLOWER, win.term))}
    return attrs.evolve(won, text=text, scene=attrs.evolve(won.scene, notes=notes), roles=roles)


def _lacks_pre_votes(told: Sequence[Event], win: Event) -> bool:
    """Whether the steps show too few pre-votes for the winner, as when a voter has only just been started."""
    if reason_code(win) == ReasonCode.TRANSFER_ASKED:
        return False
    grants = (event for event in told if event_name(event) == EventName.PRE_VOTE_GRANTED)
    agreeing = {win.node, *(grant.node for grant in grants if recipient(grant) == win.node)}
    return len(agreeing) < majority(len(voters_at_win(win)))


def _is_candidacy_of(win: Event, event: Event) -> bool:
    return new_role(event) == RaftRole.CANDIDATE and (event.node, event.term) == (win.node, win.term)


def _voters_for(win: Event, events: Sequence[Event]) -> set[str]:
    votes = (event for event in events if event_name(event) == EventName.VOTE_GRANTED)
    return {vote.node for vote in votes if (vote.term, recipient(vote)) == (win.term, win.node)}
