"""Explains an event and the rule behind it."""

from __future__ import annotations

import attrs

from swarmtui.explain import elections, rules
from swarmtui.explain.entries import describe_truncations, explain_truncation, is_truncation
from swarmtui.explain.event_fields import event_subtype, new_availability
from swarmtui.explain.explanation import Explanation
from swarmtui.explain.facts import Facts
from swarmtui.explain.faults import REPORT_DELAY_S, is_fault_or_repair
from swarmtui.explain.nodes import explain_node
from swarmtui.explain.services import explain_service
from swarmtui.explain.tasks import explain_task
from swarmtui.objects.events import Event
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState
from swarmtui.util.durations import format_duration

FOLLOWS_WITHIN_S = 60.0  # an event counts as a consequence of a fault only this long after it
RULES_BY_KIND = {
    "raft": rules.DURABLE,
    "node": rules.NODE_DOWN,
    "service": rules.DESIRED_STATE,
    "task": rules.DESIRED_STATE,
    "lock": rules.LEASE,
    "refused": rules.ADMISSION,
    "gap": rules.GAP,
}
RULES_BY_SUBTYPE = {
    **dict.fromkeys(("snapshot begun", "snapshot received", "snapshot refused"), rules.SNAPSHOT),
    **dict.fromkeys(("snapshot taken", "snapshot installed"), rules.SNAPSHOT),
    **dict.fromkeys(("transfer begun", "transfer given up"), rules.TRANSFER),
    **dict.fromkeys(("hears no majority", "hears a majority again"), rules.STEP_DOWN),
    **dict.fromkeys(("members", "promoted"), rules.MEMBERS),
    "leading": rules.OWN_TERM,
    "gap": rules.GAP,
}
"""Rules for Raft events that carry no reason."""


def explain_event(event: Event, facts: Facts) -> Explanation:
    return attrs.evolve(_explain(event, facts), title=f"event {facts.format_time(event.time)} {event.node}")


def _explain(event: Event, facts: Facts) -> Explanation:
    if elections.new_role(event) == "leader":
        return elections.explain_term(event.term, facts)
    if event.kind == "election":
        return Explanation(
            "", [f"{elections.describe_election_event(event, facts.events)}."], elections.cited_rules(event)
        )
    if is_truncation(event):
        return explain_truncation(event)
    description = f"{_describe_event(event)}."
    if event.kind == "fault":
        condition = f"Writes continue while {facts.quorum_size} of {len(facts.voters)} managers reach one another."
        answer = [description, condition]
        return Explanation(
            "", answer, [rules.HOST, rules.MAJORITY], ("AFTER", "WHAT FOLLOWED"), _consequence_rows(event, facts)
        )
    if event.kind == "task" and event.object in facts.tasks:
        if delay := _why_not_shown_yet(event, facts.tasks[event.object], facts):
            return Explanation("", [description, delay], [rules.TASK_REPORTS])
        current = explain_task(facts.tasks[event.object], facts)
    elif event.kind == "service" and event.object in facts.services:
        current = explain_service(facts.services[event.object], facts)
    elif event.kind == "node" and event.object in facts.nodes:
        current = attrs.evolve(explain_node(facts.node_name(event.object), facts), rows=(), rules=[_cited_rule(event)])
    else:
        return Explanation("", [description], [_cited_rule(event)])
    return attrs.evolve(current, answer=[description, f"Now: {current.answer[0]}", *current.answer[1:]])


def _why_not_shown_yet(event: Event, task: Task, facts: Facts) -> str:
    """Explain why the task's record lags behind this event, or return "" if it does not."""
    shown = f"{facts.task_name(task)} is still shown as {task.status.state.word.lower()}"
    if reported := TaskState.__members__.get(str(event.data.get("state")).upper()):  # reported by the task's node
        if task.status.state < reported and not task.status.state.is_terminal:
            return f"At this moment the report is not committed yet, so {shown}."
    elif "name" in event.data and event.index > task.version:  # reported by the leader after applying the entry
        return f"Entry {event.index} is committed, but had not reached this view at that moment, so {shown}."
    return ""


def _describe_event(event: Event) -> str:
    node = event.node
    data = event.data
    match data.get("what"):
        case "append refused":
            return f"{node} rejected AppendEntries from {data['to']}: {elections.describe_reason(event, data['to'])}"
        case "hears no majority":
            return f"{node} is still the leader, but {elections.describe_reason(event)}"
        case "snapshot begun":
            problem = f"{data['to']} needs entry {data['needs']}, which {node} no longer has"
            return f"{problem}: it gets snapshot {data['index']}"
        case "write" | "read" | "transfer" as request:
            return f"{node} refused a {request}: {elections.describe_reason(event)}"
    if event.kind == "fault" or event.text.startswith(node):
        return event.text
    return f"{node} reported: {event.text}"


def _cited_rule(event: Event) -> rules.CitedRule:
    if rule := rules.BY_REASON.get(str(event.data.get("rule"))):
        return rule
    if event.kind == "raft":
        rule = RULES_BY_SUBTYPE.get(event_subtype(event))
        if rule is not None:
            return rule
    if event.kind == "node" and "member" in event.data:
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
        role = elections.new_role(event)
        if role == "leader" or (role and event.data.get("rule") == "contact-lost"):
            rows.append((format_duration(after_s), elections.describe_election_event(event, facts.events)))
        elif is_truncation(event) or event.data.get("cause") == "lost":
            rows.append((format_duration(after_s), describe_truncations([event]) or event.text))
    return rows
