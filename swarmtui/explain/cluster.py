"""Explains the whole cluster: its quorum, its leader and the effects of the last fault or drain."""

from __future__ import annotations

import attrs

from swarmtui.explain import rules
from swarmtui.explain.elections import describe_election_event, explain_term, find_win, new_role
from swarmtui.explain.entries import describe_truncations, explain_truncation, is_truncation
from swarmtui.explain.event_fields import new_availability
from swarmtui.explain.explanation import Explanation, join_names
from swarmtui.explain.facts import Facts
from swarmtui.explain.faults import REPORT_DELAY_S, is_cause
from swarmtui.explain.tasks import tasks_in_slot, why_not_replaced
from swarmtui.objects.events import Event
from swarmtui.objects.records import Task
from swarmtui.objects.states import Availability, NodeState, TaskState

TASKS_SHOWN = 8
TITLE = "the cluster"


def explain_cluster(facts: Facts) -> Explanation:
    last = next((event for event in reversed(facts.events) if is_cause(event) or _is_drain(event)), None)
    since = last.time - REPORT_DELAY_S if last is not None else 0.0
    recent = [event for event in facts.events if event.time >= since]
    head = f"At {facts.format_time(last.time)}: {last.text}. " if last is not None else ""
    resigned = [event for event in recent if new_role(event) and event.data.get("rule") == "contact-lost"]
    resignation = [f"{describe_election_event(event, facts.events)}." for event in resigned[-1:]]
    answer = [head + _describe_quorum(facts), *resignation]
    tasks = _describe_displaced_tasks(facts, recent)
    cited = [rules.DRAIN] if last is not None and _is_drain(last) else [rules.MAJORITY]
    if lost := list(filter(is_truncation, recent)):
        detail = explain_truncation(max(lost, key=lambda event: event.data["last"]))
        return attrs.evolve(detail, title=TITLE, answer=[*answer, f"{describe_truncations(lost)}.", tasks])
    if facts.leader and (win := find_win(recent, facts.standings[facts.leader].term)):
        detail = explain_term(win.term, facts)
        return attrs.evolve(detail, title=TITLE, answer=[*answer, detail.answer[0], tasks])
    return Explanation(TITLE, [*answer, tasks], cited)


def _is_drain(event: Event) -> bool:
    return new_availability(event) == Availability.DRAIN


def _describe_quorum(facts: Facts) -> str:
    silent = [name for name in facts.voters if name not in facts.standings]
    needs = f"{facts.quorum_size} of {len(facts.voters)} managers"
    missing = f" There is no response from {join_names(silent)}." if silent else ""
    if facts.leader:
        term = facts.standings[facts.leader].term
        return f"{facts.leader} leads term {term} and accepts writes, which need {needs}.{missing}"
    claims = [name for name, standing in facts.standings.items() if standing.role == "leader"]
    doubted = f" {join_names(claims)} has not stepped down yet, but cannot commit anything." if claims else ""
    return f"Nothing can be written or scheduled until {needs} reach one another and have a leader.{missing}{doubted}"


def _describe_displaced_tasks(facts: Facts, recent: list[Event]) -> str:
    """Describe each task of a lost or drained node: where its replacement runs, or why it has none yet."""
    left = {event.object for event in recent if event.data.get("cause") in ("lost", "drained")}
    away = {
        node.id
        for node in facts.nodes.values()
        if node.name not in facts.standings or node.status.state is not NodeState.READY
    }
    tasks = [
        task
        for task in facts.tasks.values()
        if task.id in left or (task.node_id in away and task.desired_state <= TaskState.RUNNING)
    ]
    more = f" And {len(tasks) - TASKS_SHOWN} more." if len(tasks) > TASKS_SHOWN else ""
    return " ".join(_describe_replacement(task, facts) for task in tasks[:TASKS_SHOWN]) + more


def _describe_replacement(task: Task, facts: Facts) -> str:
    name, source = facts.task_name(task), facts.node_name(task.node_id)
    if not task.slot:
        return f"{name} belongs to its node and is not replaced elsewhere."
    if why := why_not_replaced(task, facts):
        return f"{name} on {source} has no running replacement: {why}."
    return f"{name} ran on {source} and was replaced on {facts.node_name(tasks_in_slot(task, facts)[-1].node_id)}."
