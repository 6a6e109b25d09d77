"""Retells an election as a few steps: who noticed, who asked, who voted, who won, and the first commit.

Each step comes from events that the nodes reported, and has a time at which all of them have happened.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import groupby

import attrs

from swarmtui.explain.elections import describe_reason, new_role
from swarmtui.explain.explanation import join_names, natural_order
from swarmtui.objects.events import Event

STEPS_MAX = 12  # split votes can repeat any number of times
BEFORE_S = 0.001
AGE_MAX_S = 30.0  # an older fault or attempt is not part of the election's story


@attrs.frozen
class Step:
    """One sentence about an election, and the nodes that act in it."""

    time: float
    nodes: tuple[str, ...]
    text: str


def election_steps(events: Iterable[Event]) -> list[Step]:
    """Return the steps of the last election that had a winner, oldest first, or none if there was no such election."""
    ordered = sorted(events, key=lambda event: event.time)
    wins = [event for event in ordered if new_role(event) == "leader"]
    if not wins:
        return []
    win, earlier = wins[-1], wins[-2] if len(wins) > 1 else None
    since = [event for event in ordered if (earlier.time if earlier else 0) < event.time <= win.time]
    campaign = _campaign(since, win, earlier.term if earlier else 0)
    commits = (one for one in ordered if one.data.get("milestone") == "leading" and one.term == win.term)
    steps = _merge_alike([*campaign, *commits])
    del steps[1 : 1 - STEPS_MAX]
    began = campaign[0].time
    faults = [event for event in since if event.kind == "fault" and event.time > began - AGE_MAX_S]
    # A fault is reported once it is in effect, which can be after the first node has noticed it.
    opening = [Step(min(fault.time, began - BEFORE_S), (), fault.text) for fault in faults[-1:]]
    if earlier is not None and not any(new_role(one) and one.node == earlier.node for one in since if one.time < began):
        before = opening[0].time if opening else began
        opening.insert(0, Step(before - BEFORE_S, (earlier.node,), f"{earlier.node} leads term {earlier.term}"))
    return [*opening, *steps]


def _campaign(events: Sequence[Event], win: Event, last_term: int) -> list[Event]:
    """Return the events that led to the win, after the one in `last_term`. A repeated pre-vote is told only once."""
    asked = [event.time for event in events if event.node == win.node and _starts_asking(event)]
    oldest = max(asked, default=win.time) - AGE_MAX_S
    told: list[Event] = []
    askers: set[tuple[str, int]] = set()
    for event in events:
        is_late_vote = event.term <= last_term and event.data.get("what") == "vote granted"
        if event.kind != "election" or event.time < oldest or is_late_vote or not _predicate(event):
            continue
        if _starts_asking(event):
            if (event.node, event.term) in askers:
                continue
            askers.add((event.node, event.term))
        told.append(event)
    return told


def _starts_asking(event: Event) -> bool:
    return new_role(event) == "pre-candidate" or event.data.get("what") == "pre-vote asked again"


def _is_answer(event: Event) -> bool:
    return "to" in event.data


def _merge_alike(events: Sequence[Event]) -> list[Step]:
    """Make one step of what several nodes do alike between two moves of a candidate. Noticing precedes answering."""
    steps: list[Step] = []
    for is_reaction, group in groupby(events, lambda event: _is_answer(event) or new_role(event) == "follower"):
        run = list(group)
        if is_reaction:  # a node that refuses and agrees a moment later has noticed in between
            last = {(one.node, one.data.get("to")): one for one in run}
            run = sorted(last.values(), key=_is_answer)
        alike: dict[str, list[Event]] = {}
        for event in run:
            alike.setdefault(_predicate(event), []).append(event)
        for predicate, same in alike.items():
            nodes = tuple(natural_order({event.node for event in same}))
            time = max([event.time for event in same] + [step.time for step in steps[-1:]])
            steps.append(Step(time, nodes, f"{join_names(nodes)} {predicate}"))
    return steps


def _predicate(event: Event) -> str:
    """Say what the node did, in words that also suit several nodes. Return "" for an event that is left out."""
    data, to = event.data, event.data.get("to")
    if _starts_asking(event):
        return f"asked who would vote for it: {describe_reason(event)}"
    match new_role(event) or data.get("what") or data.get("milestone"):
        case "follower" if data.get("rule") == "dial-refused":
            return "noticed that the leader's port is closed"
        case "follower" if data.get("rule") == "contact-lost":
            return "stepped down: no majority answers"
        case "pre-vote granted":
            return f"would vote for {to}"
        case "candidate":
            return f"started term {event.term}, voted for itself and asked for votes"
        case "vote granted":
            return f"voted for {to}"
        case "vote refused" | "pre-vote refused" if to:
            return f"refused {to}: {describe_reason(event, to)}"
        case "leader":
            votes = natural_order(data.get("votes", ()))
            return f"won term {event.term}" + (f" with the votes of {join_names(votes)}" if votes else "")
        case "leading":
            return f"committed the first entry of term {event.term}: writes work"
    return ""
