"""Explains the whole cluster: its quorum, its leader and the effects of the last fault or drain."""

import attrs

from swarmtui.explain import rules
from swarmtui.explain.elections import describe_election_event, explain_term, find_win
from swarmtui.explain.entries import describe_truncations, explain_truncation, truncations_in
from swarmtui.explain.event_fields import is_replacement, new_availability
from swarmtui.explain.explanation import Explanation, join_names
from swarmtui.explain.facts import Facts
from swarmtui.explain.faults import REPORT_DELAY_S, is_fault_or_repair
from swarmtui.explain.tasks import tasks_in_slot, why_not_replaced
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import ReasonCode, new_role, reason_code
from swarmtui.objects.records import Task
from swarmtui.objects.slots.restart_rule import ReplacementCause
from swarmtui.objects.states import Availability, NodeState, TaskState

TASKS_SHOWN = 8
TITLE = "the cluster"


def explain_cluster(facts: Facts) -> Explanation:
    cause = next((event for event in reversed(facts.events) if is_fault_or_repair(event) or _is_drain(event)), None)
    since = cause.time - REPORT_DELAY_S if cause is not None else 0.0
    recent = [event for event in facts.events if event.time >= since]
    head = f"At {facts.format_time(cause.time)}: {cause.text}. " if cause is not None else ""
    # A leader steps down with the reason "contact-lost" when it no longer reaches a majority.
    resigned = [event for event in recent if new_role(event) and reason_code(event) == ReasonCode.CONTACT_LOST]
    resignation = [f"{describe_election_event(event, facts.events)}." for event in resigned[-1:]]
    answer = [head + _describe_quorum(facts), *resignation]
    displaced_text = _describe_displaced_tasks(facts, recent)
    cited = [rules.DRAIN] if cause is not None and _is_drain(cause) else [rules.MAJORITY]
    if truncations := truncations_in(recent):
        event, truncation = max(truncations, key=lambda found: found[1].last)
        detail = explain_truncation(event, truncation)
        return attrs.evolve(detail, title=TITLE, answer=[*answer, f"{describe_truncations(recent)}.", displaced_text])
    win = find_win(recent, facts.raft_states[facts.leader].term) if facts.leader else None
    if win is not None:
        detail = explain_term(win.term, facts)
        return attrs.evolve(detail, title=TITLE, answer=[*answer, detail.answer[0], displaced_text])
    return Explanation(TITLE, [*answer, displaced_text], cited)


def _is_drain(event: Event) -> bool:
    return new_availability(event) == Availability.DRAIN


def _describe_quorum(facts: Facts) -> str:
    """Say who leads, or that nothing can be written without a leader, and which voters do not respond."""
    silent = [name for name in facts.voters if name not in facts.raft_states]
    needs = f"{facts.quorum_size} of {len(facts.voters)} managers"
    missing = f" There is no response from {join_names(silent)}." if silent else ""
    if facts.leader:
        term = facts.raft_states[facts.leader].term
        return f"{facts.leader} leads term {term} and accepts writes, which need {needs}.{missing}"
    claimants = [name for name, raft_state in facts.raft_states.items() if raft_state.role == "leader"]
    claim_note = f" {join_names(claimants)} has not stepped down yet, but cannot commit anything." if claimants else ""
    return (
        f"Nothing can be written or scheduled until {needs} reach one another and have a leader.{missing}{claim_note}"
    )


def _describe_displaced_tasks(facts: Facts, recent: list[Event]) -> str:
    """Describe each task of a lost or drained node: where its replacement runs, or why it has none yet."""
    displaced_ids = {
        event.object for event in recent if is_replacement(event, ReplacementCause.LOST, ReplacementCause.DRAINED)
    }
    unreachable_ids = {
        node.id
        for node in facts.nodes.values()
        if node.name not in facts.raft_states or node.status.state is not NodeState.READY
    }
    tasks = [
        task
        for task in facts.tasks.values()
        if task.id in displaced_ids or (task.node_id in unreachable_ids and task.desired_state <= TaskState.RUNNING)
    ]
    text = " ".join(_describe_replacement(task, facts) for task in tasks[:TASKS_SHOWN])
    if len(tasks) > TASKS_SHOWN:
        text += f" And {len(tasks) - TASKS_SHOWN} more."
    return text


def _describe_replacement(task: Task, facts: Facts) -> str:
    name = facts.task_name(task)
    source = facts.node_name(task.node_id)
    if not task.slot:
        return f"{name} belongs to its node and is not replaced elsewhere."
    if why := why_not_replaced(task, facts):
        return f"{name} on {source} has no running replacement: {why}."
    return f"{name} ran on {source} and was replaced on {facts.node_name(tasks_in_slot(task, facts)[-1].node_id)}."
