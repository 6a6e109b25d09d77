"""Explains an event and the rule behind it."""

import attrs

from swarmtui.explain import elections, rules
from swarmtui.explain.causal_order import is_same_event
from swarmtui.explain.entries import describe_truncations, explain_truncation, is_truncation
from swarmtui.explain.event_fields import event_subtype, is_replacement, new_availability
from swarmtui.explain.explanation import Explanation
from swarmtui.explain.facts import Facts
from swarmtui.explain.faults import REPORT_DELAY_S, is_fault_or_repair
from swarmtui.explain.nodes import explain_node
from swarmtui.explain.services import explain_service
from swarmtui.explain.tasks import explain_task
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import (
    EventName,
    MemberChange,
    RaftNote,
    RaftRole,
    ReasonCode,
    RecordChange,
    Truncation,
    new_role,
    reason_code,
    reported_state,
)
from swarmtui.objects.records import Task
from swarmtui.objects.slots.restart_rule import ReplacementCause
from swarmtui.objects.states import TaskState
from swarmtui.util.durations import format_duration

FOLLOWS_WITHIN_S = 60.0  # an event counts as a consequence of a fault only this long after it
RULES_BY_KIND: dict[str, rules.CitedRule] = {
    EventKind.RAFT: rules.DURABLE,
    EventKind.NODE: rules.NODE_DOWN,
    EventKind.SERVICE: rules.DESIRED_STATE,
    EventKind.TASK: rules.DESIRED_STATE,
    EventKind.LOCK: rules.LEASE,
    EventKind.REFUSED: rules.ADMISSION,
    EventKind.GAP: rules.GAP,
}
RULES_BY_SUBTYPE: dict[str, rules.CitedRule] = {
    EventName.SNAPSHOT_BEGUN: rules.SNAPSHOT,
    EventName.SNAPSHOT_RECEIVED: rules.SNAPSHOT,
    EventName.SNAPSHOT_REFUSED: rules.SNAPSHOT,
    EventName.SNAPSHOT_TAKEN: rules.SNAPSHOT,
    EventName.SNAPSHOT_INSTALLED: rules.SNAPSHOT,
    EventName.TRANSFER_BEGUN: rules.TRANSFER,
    EventName.TRANSFER_GIVEN_UP: rules.TRANSFER,
    EventName.HEARS_NO_MAJORITY: rules.STEP_DOWN,
    EventName.HEARS_A_MAJORITY_AGAIN: rules.STEP_DOWN,
    EventName.MEMBERS: rules.MEMBERS,
    EventName.PROMOTED: rules.MEMBERS,
    EventName.LEADING: rules.OWN_TERM,
    EventName.GAP: rules.GAP,
}
"""Rules for Raft events that carry no reason."""


def explain_event(event: Event, facts: Facts) -> Explanation:
    corrected = next((known for known in facts.events if is_same_event(known, event)), event)
    return attrs.evolve(_explain(corrected, facts), title=f"event {facts.format_time(event.time)} {event.node}")


def _explain(event: Event, facts: Facts) -> Explanation:
    if new_role(event) == RaftRole.LEADER:
        return elections.explain_term(event.term, facts)
    if event.kind == EventKind.ELECTION:
        return Explanation(
            "", [f"{elections.describe_election_event(event, facts.events)}."], elections.cited_rules(event)
        )
    if truncation := Truncation.from_event(event):
        return explain_truncation(event, truncation)
    description = f"{_describe_event(event)}."
    if event.kind == EventKind.FAULT:
        condition = f"Writes continue while {facts.quorum_size} of {len(facts.voters)} managers reach one another."
        answer = [description, condition]
        return Explanation(
            "", answer, [rules.HOST, rules.MAJORITY], ("AFTER", "WHAT FOLLOWED"), _consequence_rows(event, facts)
        )
    if event.kind == EventKind.TASK and event.object in facts.tasks:
        if delay := _why_not_shown_yet(event, facts.tasks[event.object], facts):
            return Explanation("", [description, delay], [rules.TASK_REPORTS])
        current = explain_task(facts.tasks[event.object], facts)
    elif event.kind == EventKind.SERVICE and event.object in facts.services:
        current = explain_service(facts.services[event.object], facts)
    elif event.kind == EventKind.NODE and event.object in facts.nodes:
        current = attrs.evolve(explain_node(facts.node_name(event.object), facts), rows=(), rules=[_cited_rule(event)])
    else:
        return Explanation("", [description], [_cited_rule(event)])
    return attrs.evolve(current, answer=[description, f"Now: {current.answer[0]}", *current.answer[1:]])


def _why_not_shown_yet(event: Event, task: Task, facts: Facts) -> str:
    """Explain why the task's record lags behind this event, or return "" if it does not."""
    shown = f"{facts.task_name(task)} is still shown as {task.status.state.word.lower()}"
    if reported := TaskState.__members__.get(reported_state(event).upper()):  # reported by the task's node
        if task.status.state < reported and not task.status.state.is_terminal:
            return f"At this moment the report is not committed yet, so {shown}."
    elif RecordChange.from_event(event) and event.index > task.version:  # the leader has applied the entry
        return f"Entry {event.index} is committed, but had not reached this view at that moment, so {shown}."
    return ""


def _describe_event(event: Event) -> str:
    node = event.node
    match RaftNote.from_event(event):
        case RaftNote(what=EventName.APPEND_REFUSED) as note:
            return f"{node} rejected AppendEntries from {note.to}: {elections.describe_reason(event, note.to)}"
        case RaftNote(what=EventName.HEARS_NO_MAJORITY):
            return f"{node} is still the leader, but {elections.describe_reason(event)}"
        case RaftNote(what=EventName.SNAPSHOT_BEGUN) as note:
            problem = f"{note.to} needs entry {note.needs}, which {node} no longer has"
            return f"{problem}: it gets snapshot {note.index}"
        case RaftNote(what=EventName.WRITE_REFUSED | EventName.READ_REFUSED | EventName.TRANSFER_REFUSED as request):
            return f"{node} refused a {request}: {elections.describe_reason(event)}"
    if event.kind == EventKind.FAULT or event.text.startswith(node):
        return event.text
    return f"{node} reported: {event.text}"


def _cited_rule(event: Event) -> rules.CitedRule:
    if rule := rules.BY_REASON.get(reason_code(event)):
        return rule
    if event.kind == EventKind.RAFT:
        rule = RULES_BY_SUBTYPE.get(event_subtype(event))
        if rule is not None:
            return rule
    if MemberChange.from_event(event):
        return rules.MEMBERS
    if new_availability(event):
        return rules.DRAIN
    return RULES_BY_KIND.get(event.kind, rules.HOST)


def _consequence_rows(fault: Event, facts: Facts) -> list[tuple[str, str]]:
    """List the leader changes, truncations and replaced tasks between this fault and the next."""
    rows = []
    for event in facts.events:
        after_s = event.time - fault.time
        if after_s > FOLLOWS_WITHIN_S or (is_fault_or_repair(event) and after_s > REPORT_DELAY_S):
            break
        if after_s < -REPORT_DELAY_S:
            continue
        role = new_role(event)
        if role == RaftRole.LEADER or (role and reason_code(event) == ReasonCode.CONTACT_LOST):
            rows.append((format_duration(after_s), elections.describe_election_event(event, facts.events)))
        elif is_truncation(event) or is_replacement(event, ReplacementCause.LOST):
            rows.append((format_duration(after_s), describe_truncations([event]) or event.text))
    return rows
