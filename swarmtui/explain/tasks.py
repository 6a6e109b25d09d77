"""Explains a task: why it was created, why on that node, and what it is waiting for."""

from collections.abc import Sequence

from swarmtui.explain import rules
from swarmtui.explain.elections import find_win
from swarmtui.explain.explanation import Explanation
from swarmtui.explain.facts import Facts
from swarmtui.explain.faults import fault_between
from swarmtui.explain.services import HEADINGS, node_rows, placement_counts
from swarmtui.objects.counting import down_nodes
from swarmtui.objects.dependencies import make_lookup, why_not_running
from swarmtui.objects.dispatch import NEW_LEADER_PATIENCE
from swarmtui.objects.events.data import Replacement
from swarmtui.objects.health import is_paused
from swarmtui.objects.records import Service, Task
from swarmtui.objects.slots.account import Outlook, account_for_slot
from swarmtui.objects.slots.lifecycle import is_runnable
from swarmtui.objects.states import Availability, NodeState, RestartCondition, TaskState
from swarmtui.placement.choice import spread_keys
from swarmtui.placement.node_usage import has_failed


def tasks_in_slot(task: Task, facts: Facts) -> list[Task]:
    """Return the tasks in this task's slot: those that should stop, then the others, each oldest first."""
    in_slot = (
        other for other in facts.tasks.values() if (other.service_id, other.slot) == (task.service_id, task.slot)
    )
    tasks = [other for other in in_slot if task.slot or other.node_id == task.node_id]
    return sorted(tasks, key=lambda task: task.desired_state <= TaskState.RUNNING)


def why_not_replaced(old_task: Task, facts: Facts) -> str:
    """Return why a task on a lost or drained node has no running replacement, or "" if it has one."""
    slot = tasks_in_slot(old_task, facts)
    node = facts.nodes.get(old_task.node_id)
    failed = [task for task in slot if task.spec_version > old_task.spec_version and has_failed(task)]
    if slot[-1].id != old_task.id:
        why = why_waiting(slot[-1], slot, facts)
        if not why or not failed or slot[-1].status.state.is_terminal:
            return why
        count = "1 replacement has" if len(failed) == 1 else f"{len(failed)} replacements have"
        last_status = failed[-1].status
        error = last_status.error or f"exit {last_status.exit_code}"
        return f"{count} failed ({error}), and {why}"
    if not facts.leader:
        return "there is no leader"
    if old_task.desired_state > TaskState.RUNNING and old_task.spec.restart_policy.condition is RestartCondition.NONE:
        return "its restart condition is none"
    if (
        node is not None
        and node.status.state is not NodeState.DOWN
        and node.spec.availability is not Availability.DRAIN
    ):
        return _describe_node_timeout(node.name, facts)
    if failed:
        return why_waiting(failed[-1], slot, facts)
    return "the leader has not replaced it yet"


def _describe_node_timeout(name: str, facts: Facts) -> str:
    """Describe when the leader will mark this silent node as down."""
    timeout_s = facts.settings.node_timeout_s * facts.pace
    win = find_win(facts.events, facts.raft_states[facts.leader].term)
    fault = fault_between(name, facts.leader, facts.now, facts.events)
    if fault is not None and fault.traits.ends_process and facts.settings.death_is_down:
        return f"{name} is marked down once the leader finds its port closed"
    # A node that was already missing when the leader was elected gets a longer timeout. Without a known fault, assume
    # that the node has been missing for the length of that timeout.
    missing_since = facts.now - NEW_LEADER_PATIENCE * timeout_s if fault is None else fault.event.time
    if win is not None and missing_since < win.time:
        return f"a new leader gives {name} {NEW_LEADER_PATIENCE * timeout_s:g} s to report"
    return f"{name} is marked down after {timeout_s:g} s of silence"


def why_waiting(task: Task, slot: Sequence[Task], facts: Facts) -> str:
    """Return why the newest task in a slot is not running, or "" if it is."""
    state = task.status.state
    if state is TaskState.RUNNING:
        return ""
    if state.is_terminal:
        return f"the new task ended: {task.status.error or state.word.lower()}"
    if not facts.leader:
        return "there is no leader"
    if state <= TaskState.PENDING:
        return task.status.error or "a node is being chosen"
    lookup = make_lookup(facts.services.values(), facts.tasks.values(), facts.nodes.values(), facts.now)
    if why := why_not_running(task, lookup):
        return why
    if task.desired_state is not TaskState.READY:
        return f"{facts.node_name(task.node_id)} is starting it"
    for old in slot:
        node = facts.nodes.get(old.node_id)
        is_up = node is not None and node.status.state is not NodeState.DOWN
        is_stopping = (
            old.desired_state > TaskState.RUNNING and TaskState.ASSIGNED <= old.status.state <= TaskState.RUNNING
        )
        if is_up and is_stopping:
            return f"the old task on {facts.node_name(old.node_id)} has to stop first"
    return "the restart delay has not elapsed"


def explain_task(task: Task, facts: Facts) -> Explanation:
    slot = tasks_in_slot(task, facts)
    title = f"task {facts.task_name(task)}"
    status_text, rule = _describe_status(task, slot, facts)
    successor = _describe_successor(task, slot, facts)
    answer = [status_text, _describe_origin(task, slot, facts), _describe_placement(task, facts), successor]
    service = facts.services.get(task.service_id)
    if service is not None and task.status.state is TaskState.PENDING and task.desired_state <= TaskState.RUNNING:
        return Explanation(title, answer, [rules.PLACEMENT], HEADINGS, node_rows(service, facts))
    return Explanation(title, answer, [rule])


def _describe_status(task: Task, slot: Sequence[Task], facts: Facts) -> tuple[str, rules.CitedRule]:
    """Say what the task is doing, and return the rule to cite. `slot` is the result of `tasks_in_slot`."""
    name = facts.task_name(task)
    node_name = facts.node_name(task.node_id)
    status = task.status
    node = facts.nodes.get(task.node_id)
    changed_at = facts.format_time(status.timestamp)
    error = f": {status.error}" if status.error else ""
    if status.state.is_terminal:
        place = f" on {node_name}" if task.node_id else ""
        return f"{name} ended{place} at {changed_at} ({status.state.word.lower()}){error}.", rules.DESIRED_STATE
    if node is not None and status.state > TaskState.PENDING:
        why = why_not_replaced(task, facts) if task.slot else "it belongs to its node"
        replacement_note = f" It has no running replacement: {why}." if why else ""
        if node.status.state is not NodeState.READY or node_name not in facts.raft_states:
            state = status.state.word.lower()
            text = f"{name} was last seen {state} on {node_name}, which the managers cannot reach.{replacement_note}"
            return text, rules.NODE_DOWN if facts.leader else rules.MAJORITY
        if node.spec.availability is Availability.DRAIN and task.desired_state <= TaskState.RUNNING:
            text = f"{name} stays on {node_name}, which is drained, until its successor is healthy.{replacement_note}"
            return text, rules.DRAIN
    if task.desired_state > TaskState.RUNNING:
        return f"{name} is no longer needed and was told to stop.", rules.DESIRED_STATE
    if is_paused(task):
        paused_at = facts.format_time(status.paused_at)
        return f"{name} has been paused on {node_name} since {paused_at}.", rules.DESIRED_STATE
    if status.state is TaskState.RUNNING:
        return f"{name} has been running on {node_name} since {changed_at}{error}.", rules.PLACEMENT
    rule = rules.DESIRED_STATE if facts.leader else rules.MAJORITY
    return f"{name} is not running yet: {why_waiting(task, slot, facts)}.", rule


def _quote_decision(task: Task, facts: Facts) -> str:
    """Quote the leader's decision on whether to replace this task."""
    decisions = [event for event in facts.events if event.object == task.id and Replacement.from_event(event)]
    return f' The leader reported: "{decisions[-1].text}".' if decisions else ""


def _describe_origin(task: Task, slot: Sequence[Task], facts: Facts) -> str:
    """Say which log entry created the task, and why."""
    created = f"It was created by entry {task.spec_version}"
    predecessors = [other for other in slot if other.spec_version < task.spec_version and other.node_id]
    if task.by_update:
        return f"{created}, in an update of {task.service_name}."
    if not predecessors and task.slot:
        return f"{created}, for slot {task.slot} of {task.service_name}."
    if not predecessors:
        return f"{created}, for the global service {task.service_name}."
    old = predecessors[-1]
    ended = f" ({old.status.error})" if old.status.error else ""
    return f"{created}, to replace a task on {facts.node_name(old.node_id)}{ended}.{_quote_decision(old, facts)}"


def _describe_placement(task: Task, facts: Facts) -> str:
    """Say why the task's node was chosen, or return "" for a global task or one without a node."""
    node_name = facts.node_name(task.node_id)
    if not task.node_id or not task.slot:
        return ""
    best = _describe_best_node(task, facts)
    if counts := placement_counts(facts, task.service_id).get(task.id):
        of_service, in_total = counts
        return f"{best}: it had {of_service} of {task.service_name}'s tasks and {in_total} in total."
    if task.node_hint == task.node_id:
        return f"{node_name} was chosen by a rebalance."
    return f"{best}; the task counts from that time are no longer kept."


def _describe_best_node(task: Task, facts: Facts) -> str:
    best = f"{facts.node_name(task.node_id)} was the best eligible node"
    keys = spread_keys(task)
    if not keys:
        return best
    group = keys[-1].rpartition(".")[2]
    spread = f"{task.service_name} is spread evenly by {', then by '.join(keys)}"
    return f"{spread}, so the {group} was chosen first. Within that {group}, {best}"


def _is_replacement_coming(service: Service, slot: Sequence[Task], facts: Facts) -> bool:
    account = account_for_slot(service, slot, facts.nodes, down_nodes(facts.nodes.values()))
    return account.is_wanted and account.outlook is Outlook.COMING and any(map(is_runnable, slot))


def _describe_successor(task: Task, slot: Sequence[Task], facts: Facts) -> str:
    """Say which task has taken this one's place, or why none has. Return "" if it is current and has not ended."""
    newest = slot[-1]
    if newest.id != task.id:
        where = f" on {facts.node_name(newest.node_id)}" if newest.node_id else ""
        return f"Another task has its slot, {newest.status.state.word.lower()}{where}.{_quote_decision(task, facts)}"
    if not task.status.state.is_terminal:
        return ""
    service = facts.services.get(task.service_id)
    if service is not None and service.stopped:
        return f"No task takes its place while {service.name} is stopped."
    if service is not None and service.is_job and task.status.state is TaskState.COMPLETE:
        return "Its part of the job is done, so no task takes its place."
    if service is not None and _is_replacement_coming(service, slot, facts):
        obstacle = "the leader has not created it yet" if facts.leader else "there is no leader"
        return f"Its replacement is due, but {obstacle}."
    policy = task.spec.restart_policy
    attempts = f", at most {policy.max_attempts} attempts" if policy.max_attempts else ""
    return (
        f"No task has taken its place (restart condition {policy.condition}{attempts}).{_quote_decision(task, facts)}"
    )
