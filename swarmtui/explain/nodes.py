"""Explains a node: its role, vote and log, and whether it can receive tasks."""

import itertools

from swarmtui.explain import elections, rules
from swarmtui.explain.entries import describe_truncations, is_truncation
from swarmtui.explain.event_fields import starts_pre_vote
from swarmtui.explain.explanation import Explanation, join_names
from swarmtui.explain.facts import Facts, ReportedRaftState
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.states import Availability, NodeState
from swarmtui.placement.filters import why_unavailable
from swarmtui.placement.node_usage import is_active

STEPS_SHOWN = 6
TASKS_NAMED = 8


def explain_node(name: str, facts: Facts) -> Explanation:
    raft_state = facts.raft_states.get(name)
    node = next((node for node in facts.nodes.values() if node.name == name), None)
    if raft_state is None:
        host_events = [
            event for event in facts.events if node and event.kind == EventKind.HOST and event.object == node.id
        ]
        last_report = f" At {facts.format_time(host_events[-1].time)}: {host_events[-1].text}." if host_events else ""
        answer = [f"{name} is not responding.{last_report}"]
        cited = [rules.NODE_DOWN]
    elif raft_state.role:
        role, rule = _describe_role(name, raft_state, facts)
        log = f"Its log ends at {raft_state.last}, and its commitIndex is {raft_state.commit}."
        answer = [f"{role} {_describe_vote(name, raft_state)} {log}"]
        cited = [rule]
    else:
        answer = [f"{name} is a worker: it runs tasks, and has no log and no vote."]
        cited = [rules.PLACEMENT]
    if node is not None:
        tasks = [facts.task_name(task) for task in facts.tasks.values() if task.node_id == node.id and is_active(task)]
        answer.append(_describe_tasks(tasks, why_unavailable(node)))
        if node.status.state is not NodeState.READY:
            cited.append(rules.NODE_DOWN)
        elif node.spec.availability is Availability.DRAIN:
            cited.append(rules.DRAIN)
    steps = [
        event
        for event in facts.events
        if event.node == name and (event.kind == EventKind.ELECTION or is_truncation(event))
    ]
    # The pre-votes that a node repeats in one term share a row.
    groups = itertools.groupby(steps, key=lambda event: event.term if starts_pre_vote(event) else event)
    runs = [list(run) for _, run in groups]
    rows = [_history_row(run[-1], len(run), facts) for run in runs[-STEPS_SHOWN:]]
    return Explanation(f"node {name}", answer, cited, ("TIME", "RECENT STEPS"), rows)


def _describe_tasks(task_names: list[str], why_no_more: str) -> str:
    if not task_names:
        text = "It has no tasks."
    elif len(task_names) <= TASKS_NAMED:
        text = f"It has {join_names(task_names)}."
    else:
        text = f"It has {len(task_names)} tasks."
    return f"{text} It gets no new ones: {why_no_more}." if why_no_more else text


def _history_row(event: Event, repeat_count: int, facts: Facts) -> tuple[str, str]:
    text = describe_truncations([event]) or elections.describe_election_event(event, facts.events)
    return facts.format_time(event.time), text if repeat_count == 1 else f"{text} ({repeat_count} times in a row)"


def _describe_role(name: str, raft_state: ReportedRaftState, facts: Facts) -> tuple[str, rules.CitedRule]:
    term = raft_state.term
    needs = f"{facts.quorum_size} of {len(facts.voters)}"
    match raft_state.role:
        case "leader" if name == facts.leader:
            win_text = elections.describe_win(facts.events, term)
            if win_text:
                return f"{name} leads term {term}. {win_text}.", rules.HEARTBEAT
            return f"{name} leads term {term}.", rules.HEARTBEAT
        case "leader":
            return f"{name} believes that it leads term {term}, but cannot reach {needs} managers.", rules.STEP_DOWN
        case "pre-candidate":
            return (
                f"{name} has no leader, and becomes a candidate in term {term + 1} once {needs} would vote for it.",
                rules.PRE_VOTE,
            )
        case "candidate":
            return f"{name} is a candidate in term {term} and needs {needs} votes.", rules.ELECTION
        case "learner":
            learning = f"{name} replicates the log from {raft_state.follows or 'the leader'} and is not a voter yet."
            return learning, rules.MEMBERS
    if not raft_state.follows:
        text = f"{name} has no leader in term {term}, and waits for a heartbeat or its election timeout."
        return text, rules.ELECTION
    return f"{name} follows {raft_state.follows} in term {term}.", rules.HEARTBEAT


def _describe_vote(name: str, raft_state: ReportedRaftState) -> str:
    if not raft_state.vote:
        return f"It has not voted in term {raft_state.term}."
    if raft_state.vote == name:
        return f"In term {raft_state.term} it voted for itself."
    return f"In term {raft_state.term} it voted for {raft_state.vote}."
