"""Finds what there is to replay of a log entry, a fault, an election or a row of "What happened"."""

import attrs

from swarmtui.console.model.cluster_snapshot import Banner
from swarmtui.console.stories.changes import change_story, tasks_story
from swarmtui.console.stories.fault_steps import ends_fault, exited_node, same_command
from swarmtui.console.stories.own_changes import ROLE_VERBS, OwnChange
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.story import Story
from swarmtui.explain.causal_order import is_same_event
from swarmtui.explain.event_fields import is_spec_change
from swarmtui.explain.faults import is_fault_or_repair
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import HostFault, RaftRole, new_role
from swarmtui.steps.passages import (
    FAULT_CAUSES,
    SAME_COMMAND_S,
    Passage,
    find_consequences,
    find_election,
    find_entry,
    find_member_change,
    from_campaign_after,
    nearest_campaign_term,
)

CAUSE_DISTANCE_S = 1.0  # a row of "What happened" begins within this time of the event that caused it


class NoReplay(Exception):
    """The reports are not enough for a replay. `explain` may still know the `subject`: an event or an entry's index."""

    def __init__(self, message: str, subject: Event | int | None = None) -> None:
        super().__init__(message)
        self.subject = subject


@attrs.frozen
class Replay:
    """The managers' steps, the story of the tasks, or first the one and then the other."""

    passage: Passage | None = None
    story: Story | None = None


def own_replay(own: OwnChange, reports: Reports) -> Replay:
    """Return the replay of what a command of this console did. Raises NoReplay."""
    event = own.fault or own.win
    if event is not None and not any(is_same_event(event, known) for known in reports.events):
        raise NoReplay(f"“{own.text}” is older than the events that the console keeps")
    if own.fault is not None:
        return fault_replay(own.fault, reports)
    if own.win is not None:
        return _asked_election(own.win.term, own.made_at, reports)
    if own.index and (own.last_member_change or own.verb in ROLE_VERBS):
        passage = find_member_change(reports.steps, reports.position, own.index)
        return Replay(passage) if passage else _steps_of_entry(own.index, reports, own.term)
    if own.index:
        return entry_replay(own.index, reports, own.term)
    if own.is_running:
        raise NoReplay(f"“{own.text}” is still running, and no node has reported a change for it yet")
    raise NoReplay(f"“{own.text}” made no change that a replay can follow; select a log entry to replay that")


def _asked_election(term: int, asked_at: float, reports: Reports) -> Replay:
    """The command has caused this election, so the replay leaves out the faults and campaigns before it."""
    election = election_replay(reports, term).passage
    assert election is not None
    return Replay(from_campaign_after(reports.steps, election, asked_at))


def banner_replay(banner: Banner, reports: Reports) -> Replay:
    """Return the replay of a row of "What happened". Raises NoReplay."""
    if banner.term:
        return election_replay(reports, banner.term)
    causes = [event for event in reports.events if is_fault_or_repair(event) or is_spec_change(event)]
    cause = min(causes, key=lambda event: abs(event.time - banner.since), default=None)
    if cause is None or abs(cause.time - banner.since) > CAUSE_DISTANCE_S:
        raise NoReplay(f"no reported change or fault belongs to “{banner.cause}”")
    if cause.kind == EventKind.FAULT:
        return fault_replay(cause, reports)
    return entry_replay(cause.index, reports)


def entry_replay(index: int, reports: Reports, term: int = 0) -> Replay:
    """Return the story of the tasks that an entry has led to, or else the entry's steps. Raises NoReplay."""
    changes = (event for event in reports.events if event.index == index and is_spec_change(event))
    change = next((event for event in changes if not term or event.term >= term), None)
    states = reports.steps.states_at(reports.position).values()
    is_overwritten = any(state.commit >= index and state.term_at(index) not in (0, term) for state in states)
    if change is None or (term and is_overwritten):
        return _steps_of_entry(index, reports, term)
    return Replay(story=change_story(change, reports))


def _steps_of_entry(index: int, reports: Reports, term: int) -> Replay:
    passage = find_entry(reports.steps, reports.position, index, term)
    if passage is None:
        raise NoReplay(f"no manager has reported the steps of entry {index}", index)
    return Replay(passage)


def election_replay(reports: Reports, term: int = 0, at: float = 0.0) -> Replay:
    """Return the election for `term`, the one that was going on `at` a time, or the last one. Raises NoReplay."""
    history = reports.steps
    if at:
        term = nearest_campaign_term(history, at)
    passage = find_election(history, history.last_position if term else reports.position, term)
    wins = [event for event in reports.events if new_role(event) == RaftRole.LEADER and term in (0, event.term)]
    if passage is None:
        raise NoReplay("no manager has reported the steps of an election", wins[-1] if wins else None)
    first = history.steps[passage.start]
    if first.cause not in FAULT_CAUSES:
        return Replay(passage)
    causes = (event for event in reports.events if is_fault_or_repair(event) or exited_node(event))
    fault = next((event for event in causes if abs(event.time - first.time) < SAME_COMMAND_S), None)
    return Replay(passage, tasks_story(same_command(fault, reports.events), reports) if fault else None)


def fault_replay(fault: Event, reports: Reports) -> Replay:
    """Return what a fault or its end has done to the managers, and to the tasks."""
    faults = same_command(fault, reports.events)
    details = [details for event in faults if (details := HostFault.from_event(event)) and not details.services]
    managers = {node.name for node in reports.snapshot.managers} & {*detail.nodes for detail in details}
    passage = find_consequences(reports.steps, reports.position, fault.time, managers) if managers else None
    story = tasks_story(faults, reports, tells_nothing=passage is None and not managers)
    if passage is None and story is None:
        what = "repair" if ends_fault(fault) else "fault"
        raise NoReplay(f"no manager has reported its steps after that {what}", fault)
    return Replay(passage, story)
