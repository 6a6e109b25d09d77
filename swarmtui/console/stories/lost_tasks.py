"""Tells what became of the tasks on nodes that failed: which died with them, which were replaced, and which wait."""

import math
from collections.abc import Collection, Sequence

import attrs

from swarmtui.console.model.exchange import event_at
from swarmtui.console.stories.fault_steps import ended_nodes
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.story import FollowedTask, Phase, Step
from swarmtui.console.stories.task_facts import FAILED, NewTask, new_tasks
from swarmtui.console.stories.task_steps import TASKS_NAMED_MAX, follow_one
from swarmtui.explain.event_fields import is_replacement, new_availability
from swarmtui.explain.explanation import join_names
from swarmtui.explain.tasks import why_not_replaced
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import FaultAction, HostFault, RecordChange, Replacement, recorded_state
from swarmtui.objects.slots.restart_rule import ReplacementCause
from swarmtui.objects.states import TaskState

Sequel = tuple[FollowedTask | None, list[Step]]
"""What became of the tasks after a change or a fault."""


def with_deaths(steps: Sequence[Step], reports: Reports) -> list[Step]:
    """Add to each scene when the nodes last died. The records show a task as running until a leader corrects them."""
    deaths = [(name, event.time) for event in reports.events for name in ended_nodes(event)]
    completed = []
    for step in steps:
        died_at = {name: time for name, time in deaths if time <= step.moment}
        completed.append(attrs.evolve(step, scene=attrs.evolve(step.scene, died_at=died_at)))
    return completed


def replacements_on(node_ids: Collection[str], cause: ReplacementCause, reports: Reports) -> list[NewTask]:
    tasks = (task for task in new_tasks(reports) if _old_node(task) in node_ids)
    return [task for task in tasks if task.replacement and is_replacement(task.replacement, cause)]


def _old_node(task: NewTask) -> str | None:
    replacement = Replacement.from_event(task.replacement) if task.replacement else None
    return replacement.node if replacement else None


def after_faults(faults: Sequence[Event], reports: Reports, *, has_lost_quorum: bool = False) -> Sequel:
    """Follow a task that these faults ended, or that was on a node which they took away or have brought back.

    Without a quorum, the tasks that earlier faults took away wait too.
    """
    tasks = new_tasks(reports)
    signalled = {fault.object for fault in faults}
    if restarted := [task for task in tasks if task.replacement and task.replacement.object in signalled]:
        return follow_one(restarted, reports)
    snapshot = reports.snapshot
    lost: dict[str, NewTask] = {}
    missing_ids = set()
    for event in faults:
        fault = HostFault.from_event(event)
        names = fault.nodes if fault is not None else ended_nodes(event)
        for node in (node for node in snapshot.nodes if node.name in names):
            end = _next_fault_time(node.name, event, reports)
            replacements = replacements_on({node.id}, ReplacementCause.LOST, reports)
            lost |= {task.id: task for task in replacements if event.time < task.created.time < end}
            if end == math.inf and (node.cut_off or not node.condition.is_responding):
                missing_ids.add(node.id)
    waiting = _waiting_for_quorum(reports) if has_lost_quorum else waiting_for_replacement(missing_ids, reports)
    if not lost:
        return None, waiting
    followed, steps = follow_one(list(lost.values()), reports)
    return followed, [*_detection(lost[followed.new_id], faults[0].time, reports), *steps, *waiting]


def _next_fault_time(node: str, after: Event, reports: Reports) -> float:
    """Return when the next fault of this node began, to which any later loss of a task belongs."""
    for event in reports.events:
        fault = HostFault.from_event(event) if event.time > after.time else None
        if fault is not None and fault.action == FaultAction.BEGIN and node in fault.nodes:
            return event.time
    return math.inf


def _detection(task: NewTask, since: float, reports: Reports) -> list[Step]:
    """Return the step in which the leader learns of the loss: from the node itself, or from its silence."""
    node_id = _old_node(task) or ""
    name = reports.snapshot.facts.node_name(node_id)
    old_id = task.replacement.object if task.replacement else ""
    for event in reports.events:
        if event.object == old_id and recorded_state(event) == FAILED and event.index <= task.created.index:
            text = f"{name} started again, and reported that its tasks had ended"
            why = "A node's tasks die with it. It was back before a leader had given them up."
            return [Step(Phase.DETECT, text, event.time, (event_at(name, "tasks ended", "bad", glyph="!"),), why)]
    of_node = [event for event in reports.events if event.object == node_id and event.time > since]
    changes = [event for event in of_node if RecordChange.from_event(event) and not new_availability(event)]
    change = next((event for event in reversed(changes) if event.index <= task.created.index), None)
    if change is None:
        return []
    text = f"the leader {change.node} concluded that the tasks on {name} are lost"
    why = f"Nodes also send heartbeats to the leader, which waits in case one is only slow: “{change.text}”."
    lost = event_at(change.node, f"{name}'s tasks lost", "bad", glyph="!")
    return [Step(Phase.DETECT, text, change.time, (lost,), why)]


def waiting_for_replacement(node_ids: Collection[str], reports: Reports) -> list[Step]:
    """Return a step that says what the tasks on these nodes wait for, if any do."""
    facts = attrs.evolve(reports.snapshot.facts, events=reports.events)
    # The events can be ahead of the records.
    replaced_ids = {task.replacement.object for task in new_tasks(reports) if task.replacement}
    reasons: dict[str, str] = {}  # by the task's name
    for task in facts.tasks.values():
        if task.id in replaced_ids:
            continue
        is_wanted = task.desired_state <= TaskState.RUNNING and not task.status.state.is_terminal
        if task.node_id in node_ids and task.slot and is_wanted and (why := why_not_replaced(task, facts)):
            reasons[task.name] = why
    if not reasons:
        return []
    text = f"{_tasks_are(reasons)} not replaced yet: {'; '.join(dict.fromkeys(reasons.values()))}"
    return [Step(Phase.WAITING, text, facts.now, is_timed=False)]


def _waiting_for_quorum(reports: Reports) -> list[Step]:
    """Return a step that counts the tasks which wait for a majority, whichever fault ended them."""
    snapshot = reports.snapshot
    silent = {node.name for node in snapshot.nodes if not node.condition.is_responding}
    jobs = {service.name for service in snapshot.services if service.is_job}
    waiting = set()
    running = []
    for task in snapshot.tasks:
        is_out_of_reach = task.node in silent and not task.past
        has_ended = task.awaits_leader and task.failure is not None and not task.failure.is_final
        if task.slot and (is_out_of_reach or (has_ended and task.service not in jobs)):
            waiting.add(task.name)
        elif task.is_running and not is_out_of_reach:
            running.append(task.name)
    if not waiting and not running:
        return []
    reason = "there is no quorum" if snapshot.leadership.name else "there is no leader"
    text = f"{_tasks_are(waiting)} not replaced yet: {reason}" if waiting else f"nothing is scheduled: {reason}"
    why = "Only a leader with a majority can schedule a task."
    if running:
        why += f" Tasks keep running without a leader or a majority, so {_tasks_are(running)} still running."
    return [Step(Phase.WAITING, text, snapshot.now, why=why, is_timed=False)]


def _tasks_are(names: Collection[str]) -> str:
    """Return `web.1 is`, `2 tasks (web.1 and web.2) are`, or for many `9 tasks are`."""
    if len(names) == 1:
        return f"{join_names(names)} is"
    if len(names) > TASKS_NAMED_MAX:
        return f"{len(names)} tasks are"
    return f"{len(names)} tasks ({join_names(names)}) are"
