"""Puts a story together for a log entry, a fault, an election or a row of "What happened"."""

import heapq
import math
from collections.abc import Iterable, Sequence

import attrs

from swarmtui.console.drawing.log_boxes import EntryState
from swarmtui.console.model.cluster_snapshot import Banner
from swarmtui.console.model.exchange import Arrow, event_at, messages
from swarmtui.console.stories.catch_up_steps import catch_up_steps, caught_up_after, with_log_before_catch_up
from swarmtui.console.stories.election_steps import ElectionSummary, summarise_election
from swarmtui.console.stories.entry_facts import EntryFacts, entry_facts
from swarmtui.console.stories.entry_values import followed_key, last_used_key
from swarmtui.console.stories.fault_order import in_order_with_faults
from swarmtui.console.stories.fault_steps import (
    ends_fault,
    fault_step,
    next_command_time,
    same_command,
    votes_needed,
)
from swarmtui.console.stories.leader_steps import with_new_terms, with_resumed_leader
from swarmtui.console.stories.lost_tasks import (
    Sequel,
    after_faults,
    replacements_on,
    waiting_for_replacement,
    with_deaths,
)
from swarmtui.console.stories.member_steps import describe_change, member_steps, voters_before, waiting_for_members
from swarmtui.console.stories.members import member_changes
from swarmtui.console.stories.own_changes import ROLE_VERBS, EntryKey, OwnChange
from swarmtui.console.stories.quorum_steps import (
    Outage,
    find_outages,
    outage_steps,
    present_outage,
    with_returned_nodes,
)
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.roles import leading, with_roles
from swarmtui.console.stories.story import EntryCopies, FollowedTask, Kind, Phase, Scene, Step, Story, TaskStage
from swarmtui.console.stories.task_facts import SHUTDOWN, end_reports, is_stop, new_tasks
from swarmtui.console.stories.task_steps import follow_one, stop_step, with_earlier_tasks
from swarmtui.console.stories.turning_points import choose_steps
from swarmtui.console.stories.update_steps import follow_update
from swarmtui.console.stories.write_steps import APPEND_ENTRIES, STORED, write_steps
from swarmtui.explain.causal_order import is_same_event
from swarmtui.explain.entries import truncations_in
from swarmtui.explain.event_fields import discarded_entries, is_spec_change, new_availability
from swarmtui.explain.explanation import join_names
from swarmtui.explain.faults import REPORT_DELAY_S, is_fault_or_repair
from swarmtui.health.managers.quorum import QuorumHealth
from swarmtui.objects import older_wording
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import (
    EventName,
    RaftRole,
    RecordChange,
    Replacement,
    event_name,
    new_role,
    recorded_state,
)
from swarmtui.objects.slots.restart_rule import ReplacementCause
from swarmtui.objects.states import Availability

CAUSE_DISTANCE_S = 1.0  # a row of "What happened" begins within this time of the event that caused it


class NoStory(Exception):
    """The reports are not enough for a story. The message says what is missing."""


def _story(
    kind: Kind,
    subject: str,
    steps: Sequence[Step],
    reports: Reports,
    task: FollowedTask | None = None,
    *,
    leader: str = "",
    members: Iterable[str] = (),
) -> Story:
    """Make a story in which time never runs backwards, although a node can report an effect before its cause."""
    ordered: list[Step] = []
    for step in with_resumed_leader(steps):
        is_early = bool(ordered) and step.moment < ordered[-1].moment
        ordered.append(attrs.evolve(step, moment=ordered[-1].moment, is_timed=False) if is_early else step)
    ordered = with_roles(in_order_with_faults(ordered, reports), reports.events)
    chosen = choose_steps(kind, with_earlier_tasks(with_deaths(ordered, reports), reports))
    bystanders = {shown.node for step in chosen for shown in step.scene.tasks if shown.stage is not TaskStage.GONE}
    if task is not None and leader:  # a change of a service concerns all of its tasks
        bystanders |= {row.node for row in reports.snapshot.tasks if row.service == task.service and not row.past}
    if kind is Kind.LOST_QUORUM:
        bystanders |= {row.node for row in reports.snapshot.tasks if row.node and not row.past}
    return Story(kind, subject, tuple(chosen), task, leader, frozenset(members), frozenset(bystanders))


def _story_of_write(kind: Kind, subject: str, steps: Sequence[Step], entry: EntryFacts, reports: Reports) -> Story:
    story = _story(kind, subject, steps, reports, leader=entry.leader, members=entry.member_names)
    return attrs.evolve(story, key=followed_key(entry, reports))


def own_story(own: OwnChange, reports: Reports) -> Story:
    """Return the story of what a command of this console did. Raises NoStory."""
    event = own.fault or own.win
    if event is not None and not any(is_same_event(event, known) for known in reports.events):
        raise NoStory(f"“{own.text}” is older than the events that the console keeps")
    if own.fault is not None:
        return fault_story(own.fault, reports, own.earlier_write)
    if own.win is not None:
        return election_story(reports, own.win.term)
    if own.last_member_change:
        return _members_story(own.index, own.last_member_change, reports)
    if own.index and own.verb in ROLE_VERBS:
        return _role_story(own, reports)
    if own.index:
        return entry_story(own.index, reports, own.term, own)
    if own.is_running:
        raise NoStory(f"“{own.text}” is still running, and no node has reported a change for it yet")
    raise NoStory(f"“{own.text}” made no change that a replay can follow; select a log entry to replay that")


def banner_story(banner: Banner, reports: Reports) -> Story:
    """Return the story of a row of "What happened". Raises NoStory."""
    causes = [event for event in reports.events if is_fault_or_repair(event) or is_spec_change(event)]
    cause = min(causes, key=lambda event: abs(event.time - banner.since), default=None)
    if banner.term and (election := summarise_election(reports.events, banner.term)):
        return _takeover(election, reports)
    if cause is None or abs(cause.time - banner.since) > CAUSE_DISTANCE_S:
        raise NoStory(f"no reported change or fault belongs to “{banner.cause}”")
    if cause.kind == EventKind.FAULT:
        return fault_story(cause, reports)
    return entry_story(cause.index, reports)


# ---- a write, a scale or a drain ----


def entry_story(index: int, reports: Reports, term: int = 0, own: OwnChange | None = None) -> Story:
    """Return the story of an entry and of the tasks that it led to. Raises NoStory.

    If the entry holds several writes, the story is about the user's `own`.
    """
    entry = entry_facts(index, reports, term)
    is_overwritten = entry is not None and (entry.is_superseded or bool(entry.discards))
    if not is_overwritten and any(members.index == index for members in member_changes(reports)):
        return _members_story(index, index, reports)
    change = next((event for event in reports.events if event.index == index and is_spec_change(event)), None)
    if entry is not None and (change is None or not entry.is_committed):
        if own is not None and entry.write_count > 1:
            entry = _own_part(entry, own, reports)
        return _story_of_write(Kind.WRITE, entry.text, write_steps(entry, reports), entry, reports)
    if change is None:
        where = "is part of a snapshot now" if index < reports.log.first_index else "has not been reported"
        raise NoStory(f"entry {index} {where}, so its messages are not known")
    return _change_story(change, entry, reports)


def _own_part(entry: EntryFacts, own: OwnChange, reports: Reports) -> EntryFacts:
    """Return the facts of a shared entry with the text and the outcome of the user's write."""
    text = own.write.proposed if own.write else own.text
    part = attrs.evolve(entry, text=f"{text} (and {entry.write_count - 1} more)")
    line = reports.log.best_line(entry.index, entry.term)
    refusal = own.refusal_in(line) if line else None
    if refusal is not None:
        return attrs.evolve(part, has_effect=False, no_effect=refusal)
    return entry if own.has_failed else part


def _role_story(own: OwnChange, reports: Reports) -> Story:
    """Return the story of a promotion or a demotion whose command has seen only the node's record change."""
    if later := [change.index for change in member_changes(reports) if change.index > own.index]:
        return _members_story(later[0], later[0], reports)
    story = entry_story(own.index, reports, own.term, own)
    return attrs.evolve(story, steps=(*story.steps, *waiting_for_members(reports)))


def _members_story(first_index: int, last_index: int, reports: Reports) -> Story:
    """Return the story of the changes of the members between two indexes. Raises NoStory."""
    known = [change for change in member_changes(reports) if change.index >= first_index]
    changes = [change for change in known if change.index <= last_index]
    if not changes:
        raise NoStory(f"entry {last_index}, which changed the members, is no longer known")
    for change in known[len(changes) :]:  # a learner's promotion takes another entry
        if set(changes[-1].learners).isdisjoint(change.voters):
            break
        changes.append(change)
    last = changes[-1]
    before = voters_before(changes[0], reports)
    subject = describe_change(before, last)
    steps = member_steps(changes, reports)
    members = (*before, *last.voters, *last.learners)
    return _story(Kind.MEMBERS, subject, steps, reports, leader=reports.leader_of(last.term), members=members)


def _change_story(change: Event, entry: EntryFacts | None, reports: Reports) -> Story:
    """Return the story of a committed change to a service or a node, and of the tasks that it led to."""
    kind = Kind.CHANGE
    action = older_wording.without_table(change.text, change.kind)
    subject = action
    reason = ""
    scene = Scene()
    task: FollowedTask | None
    sequel: Sequence[Step]
    if new_availability(change) == Availability.DRAIN:
        node = reports.snapshot.facts.node_name(change.object)
        action = f"drain {node}"
        subject = f"{action}, to move its tasks to other nodes"
        reason = f"A drained node may run no tasks, so any on {node} must be replaced elsewhere."
        scene = Scene({node: ("drained", "paused")})
        task, sequel = _after_drain(change, reports)
    elif (update := follow_update(change, reports)) is not None:
        kind = update.kind
        action = update.action or action
        subject = update.subject or action
        reason = update.reason
        scene = Scene(generation=update.generation)
        task = update.task
        sequel = update.steps
    else:
        task, sequel = _after_service_change(change, reports)
    steps = [*_commit_of_change(change, entry, action, reason, scene, reports), *sequel]
    return _story(kind, subject, steps, reports, task, leader=change.node, members=entry.member_names if entry else ())


def _commit_of_change(
    change: Event, entry: EntryFacts | None, action: str, reason: str, scene: Scene, reports: Reports
) -> list[Step]:
    """Return the steps of a change's entry. Its commit names the `action`, and gets the `reason` and the `scene`."""
    text = f"the leader {change.node} committed entry {change.index}: {action}"
    if entry is None:
        why = "No manager has reported the entry itself, so its messages are not known."
        committed = event_at(change.node, "committed", "leader", glyph="◆")
        return [Step(Phase.COMMIT, text, change.time, (committed,), f"{reason} {why}".lstrip(), scene)]
    why = "Like any write, it is safe once a majority of the managers has stored it"
    why += f": {join_names(entry.counted)}." if entry.counted else "."
    steps = []
    for step in write_steps(attrs.evolve(entry, text=action), reports):
        # A mark can be later than the change's first effects, which the cards must not show yet.
        told = attrs.evolve(step, moment=min(step.moment or change.time, change.time))
        if step.phase is Phase.COMMIT:
            combined = attrs.evolve(scene, notes={**step.scene.notes, **scene.notes}, entry=step.scene.entry)
            told = attrs.evolve(told, text=text, why=reason or why, scene=combined)
        steps.append(told)
    return steps


def _next_change_index(change: Event, reports: Reports) -> float:
    later = (event for event in reports.events if event.object == change.object and event.index > change.index)
    return next((event.index for event in later if is_spec_change(event)), math.inf)


def _after_drain(change: Event, reports: Reports) -> Sequel:
    end = _next_change_index(change, reports)
    tasks = replacements_on({change.object}, ReplacementCause.DRAINED, reports)
    if tasks := [task for task in tasks if change.index < task.created.index <= end]:
        return follow_one(tasks, reports)
    waiting = waiting_for_replacement({change.object}, reports) if end == math.inf else []
    return None, waiting or [_no_new_task(change)]


def _after_service_change(change: Event, reports: Reports) -> Sequel:
    facts = reports.snapshot.facts
    service = facts.services.get(change.object)
    if service is None:
        return None, []
    end = _next_change_index(change, reports)
    tasks = []
    for task in new_tasks(reports):
        record = facts.tasks.get(task.id)
        is_of_change = record.service_spec_version == change.index if record else False
        is_of_change |= change.index < task.created.index <= end
        if is_of_change and task.service == service.name and task.replacement is None:
            tasks.append(task)
    return follow_one(tasks, reports) if tasks else _after_scaling_down(change, service.name, reports)


def _after_scaling_down(change: Event, service: str, reports: Reports) -> Sequel:
    """Follow the tasks of the service that were stopped after the change, and not to be replaced."""
    end = _next_change_index(change, reports)
    replaced_ids = {event.object for event in reports.events if Replacement.from_event(event)}
    ends = end_reports(reports)
    stops = {}
    for event in reports.events:
        is_stopped = recorded_state(event) == SHUTDOWN and change.index < event.index <= end
        record = RecordChange.from_event(event) if is_stopped and event.object not in replaced_ids else None
        is_of_service = record is not None and record.name.rpartition(".")[0] == service
        if record is not None and is_of_service and event.object in ends and is_stop(ends[event.object]):
            stops[record.name] = ends[event.object]
    steps = [stop_step(stops)] if stops else []
    rows = reports.snapshot.tasks if end == math.inf else ()
    if stopping := [row.name for row in rows if row.service == service and row.is_stopping]:
        text = f"still stopping: {join_names(stopping)}"
        steps.append(Step(Phase.WAITING, text, reports.snapshot.now, is_timed=False))
    return (FollowedTask(service), steps) if steps else (None, [_no_new_task(change)])


def _no_new_task(change: Event) -> Step:
    return Step(Phase.END, "the leader has reported no new task for this change", change.time, is_timed=False)


# ---- a fault or a takeover ----


def election_story(reports: Reports, term: int = 0) -> Story:
    """Return the story of the election for `term`, by default of the last one that had a winner. Raises NoStory."""
    term = term or max((led_term for _, led_term, _ in reports.snapshot.leaders), default=0)
    election = summarise_election(reports.events, term)
    if election is None and term:
        raise NoStory(f"the events that the console keeps do not include the election for term {term}")
    if election is None:
        raise NoStory("the events up to this time include no election with a winner")
    return _takeover(election, reports)


def fault_story(fault: Event, reports: Reports, own_write: EntryKey | None = None) -> Story:
    """Return the repair of a log or the takeover that a fault or its end led to, or else what it did to the tasks.

    `own_write` is the user's last write, which is followed if it is among several overwritten entries.
    """
    if repair := _repair_story(fault, reports, own_write):
        return repair
    wins = (event for event in reports.events if new_role(event) == RaftRole.LEADER)
    faults = same_command(fault, reports.events)
    outage = _outage_of(faults, reports)
    for win in wins:
        if outage is not None and outage.interrupts(win):
            continue
        election = summarise_election(reports.events, win.term) if win.time > fault.time - CAUSE_DISTANCE_S else None
        if election is not None and fault in election.faults:
            return _takeover(election, reports)
        if win.time > fault.time:
            break
    task, sequel = after_faults(faults, reports, since=outage.lost_at if outage else 0.0, outage=outage)
    caught_up = caught_up_after(faults, reports)
    consequences = list(heapq.merge(catch_up_steps(caught_up, reports), sequel, key=lambda step: step.moment))
    if outage is None:
        steps = [fault_step(faults, faults[-1].time)]
    else:
        steps = outage_steps(outage, reports.events, reports.snapshot.now)
    last_faults = faults if outage is None else outage.faults[-1:]
    told = with_new_terms([*steps, *consequences], next_command_time(last_faults, reports.events), reports)
    if told == steps and (outage is None or outage.recovery is not None):
        told.append(_without_consequence(reports))
    if outage is not None:
        story = _outage_story(outage, steps[0].text, told, task, reports)
    else:
        kind = Kind.REPAIR if ends_fault(fault) else Kind.FAULT
        story = _story(kind, steps[0].text, with_log_before_catch_up(told, caught_up, reports), reports, task)
    return attrs.evolve(story, key=last_used_key(reports)) if caught_up else story


def _outage_story(
    outage: Outage, subject: str, steps: Sequence[Step], task: FollowedTask | None, reports: Reports
) -> Story:
    if outage.recovery is not None:
        steps = with_returned_nodes(steps, until=next_command_time(outage.recovery.faults, reports.events))
    return _story(Kind.LOST_QUORUM, subject, steps, reports, task)


def _outage_of(faults: Sequence[Event], reports: Reports) -> Outage | None:
    """Return the lost quorum that these faults began, prolonged or ended, if the voters have not changed since."""
    snapshot = reports.snapshot
    last_index = max((event.index for event in reports.events if event.time <= faults[0].time), default=0)
    if any(change.index > last_index > 0 for change in member_changes(reports)):
        return None
    outages = find_outages(reports.events, snapshot.voters) if snapshot.voters else []
    outage = next((outage for outage in outages if faults[-1] in outage.faults), None)
    is_latest = next_command_time(faults, reports.events) == math.inf
    if outage is None and is_latest and snapshot.quorum.health is QuorumHealth.NO_QUORUM and not ends_fault(faults[0]):
        return present_outage(faults, snapshot)
    return outage


def _takeover(election: ElectionSummary, reports: Reports) -> Story:
    win = election.win
    task, sequel = after_faults(election.faults, reports, since=win.time, outage=election.outage)
    steps = [*with_new_terms(election.steps, win.time, reports), *_first_commit(win, reports), *sequel]
    if election.outage is not None:
        subject = f"the majority returns, and elects a leader for term {win.term}"
        return _outage_story(election.outage, subject, steps, task, reports)
    return _story(Kind.TAKEOVER, f"the election for term {win.term}", steps, reports, task)


def _first_commit(win: Event, reports: Reports) -> list[Step]:
    """Return one step for the entry with which a leader begins its term, if it has committed that."""
    milestones = (event for event in reports.events if event_name(event) == EventName.LEADING)
    commit = next((event for event in milestones if event.term == win.term), None)
    if commit is None:
        return []
    text = f"{win.node} committed the first entry of term {win.term}: writes work"
    committed = event_at(win.node, "committed", "leader", glyph="◆")
    roles = leading(win.node, win.term, has_majority=True)
    # The event has the index that the leader had applied by then, which can be a later one.
    entry = entry_facts(reports.log.term_starts.get(win.term, 0), reports, win.term)
    if entry is None or entry.counted_term != win.term or len(entry.counted) < 2:
        return [Step(Phase.LEAD, text, commit.time, (committed,), roles=roles)]
    sent = messages(APPEND_ENTRIES, (Arrow(win.node, name) for name in entry.counted if name != win.node), "key")
    stored = messages(STORED, (Arrow(arrow.target, win.node) for arrow in sent.arrows), "good")
    states = dict.fromkeys(entry.counted, EntryState.UNCOMMITTED) | {win.node: EntryState.COMMITTED}
    scene = Scene(
        {win.node: ("", "")}, EntryCopies(entry.index, entry.term, entry.text, states, contents=entry.contents)
    )
    why = f"It is committed like any write. Only the majority that counted is drawn: {join_names(entry.counted)}."
    return [Step(Phase.LEAD, text, commit.time, (sent, stored, committed), why, scene, roles=roles)]


def _repair_story(fault: Event, reports: Reports, own_write: EntryKey | None) -> Story | None:
    """Return how an entry was overwritten between the end of a fault and the next command, if one was."""
    if not ends_fault(fault):
        return None
    ends = same_command(fault, reports.events)
    later = [event for event in reports.events if event.time > ends[0].time - REPORT_DELAY_S and event not in ends]
    until = next_command_time(ends, reports.events)
    truncations = truncations_in(event for event in later if event.time < until)
    discarded = {
        (index, entry.term): entry
        for _, truncation in truncations
        for index, entry in discarded_entries(truncation).items()
    }
    if not discarded:
        return None
    used_keys = [known.key for known in reports.snapshot.used_keys]
    writes = [place for place, entry in discarded.items() if any(map(entry.contents.changes_key, used_keys))]
    index, term = own_write if own_write is not None and own_write in discarded else (*writes, *discarded)[0]
    entry = entry_facts(index, reports, term)
    if entry is None:
        return None
    steps = write_steps(entry, reports)
    # Begin with the entry as the fault left it.
    first = next((position for position, step in enumerate(steps) if step.phase is Phase.WAITING), 0)
    key = followed_key(entry, reports) or last_used_key(reports)
    steps = steps[first:]
    if key is not None:  # the chips agree only once the later entries have arrived too
        steps += catch_up_steps(caught_up_after(ends, reports), reports)
    story = _story_of_write(Kind.REPAIR, f"{entry.text} is overwritten", steps, entry, reports)
    return attrs.evolve(story, key=key)


def _without_consequence(reports: Reports) -> Step:
    snapshot = reports.snapshot
    if snapshot.leadership.name:
        return Step(Phase.END, "it has led to no election, and no task has moved", snapshot.now, is_timed=False)
    why = votes_needed(snapshot)
    return Step(Phase.WAITING, "the cluster is waiting for a leader", snapshot.now, why=why, is_timed=False)
