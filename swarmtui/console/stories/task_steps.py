"""Follows one new task: the leader creates it, the scheduler chooses a node, and that node starts it.

The leader's events prove each decision. A node that has started a task must have been sent it, and a leader that has
recorded it as running must have got the node's report.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import attrs

from swarmtui.console.model.exchange import Arrow, event_at, messages
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.story import FollowedTask, Phase, Scene, Step, TaskStage
from swarmtui.explain.services import placement_counts
from swarmtui.explain.tasks import tasks_in_slot, why_waiting
from swarmtui.objects.constraints import node_attribute
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import (
    RaftRole,
    RecordChange,
    Replacement,
    TaskReport,
    new_role,
    recorded_state,
    reported_state,
)
from swarmtui.objects.records import Task
from swarmtui.objects.specs import replicas_of
from swarmtui.objects.states import TaskCause, TaskState
from swarmtui.placement.choice import spread_keys

PENDING = TaskState.PENDING.name.lower()
ASSIGNED = TaskState.ASSIGNED.name.lower()
RUNNING = TaskState.RUNNING.name.lower()
FAILED = TaskState.FAILED.name.lower()
SHUTDOWN = TaskState.SHUTDOWN.name.lower()
ENDS = frozenset(state.name.lower() for state in TaskState if state.is_terminal)
SAME_DECISION_S = 1.0  # the leader reports a replacement and its new task separately, within this time


@attrs.frozen
class NewTask:
    """The event that reports a task's creation, and the leader's decision to replace another task with it."""

    name: str
    created: Event
    replacement: Event | None

    @property
    def id(self) -> str:
        return self.created.object

    @property
    def service(self) -> str:
        return self.name.rpartition(".")[0]


def new_tasks(reports: Reports) -> list[NewTask]:
    """Return the tasks whose creation was reported, oldest first."""
    first_events: dict[str, Event] = {}
    decisions: dict[str, list[Event]] = {}
    for event in reports.events:
        if recorded_state(event):
            first_events.setdefault(event.object, event)
        elif replacement := Replacement.from_event(event):
            decisions.setdefault(replacement.name, []).append(event)
    found = []
    for event in first_events.values():
        change = RecordChange.from_event(event)
        record = reports.snapshot.facts.tasks.get(event.object)
        is_creation = record.spec_version == event.index if record else recorded_state(event) == PENDING
        if change and is_creation:
            found.append(NewTask(change.name, event, _decision_behind(event, decisions.get(change.name, ()))))
    return found


def _decision_behind(created: Event, decisions: Sequence[Event]) -> Event | None:
    for decision in decisions:
        is_simultaneous = decision.index >= created.index and abs(decision.time - created.time) < SAME_DECISION_S
        if is_simultaneous and decision.object != created.object:
            return decision
    return None


def follow_one(tasks: Sequence[NewTask], reports: Reports) -> tuple[FollowedTask, list[Step]]:
    """Return the steps of the first task of the largest replicated service, and count the other tasks."""
    facts = reports.snapshot.facts
    sizes = {service.name: replicas_of(service.spec.mode) or 0 for service in facts.services.values()}
    task = max(tasks, key=lambda task: sizes.get(task.service, 0))
    record = facts.tasks.get(task.id)
    if record is not None:
        task = attrs.evolve(task, name=facts.task_name(record))
    followed = FollowedTask(task.name, task.id, task.replacement.object if task.replacement else "")
    steps = [_creation(task, len(tasks) - 1, reports), *progress_steps(task, record, reports)]
    stop = stop_step(followed.old_id, f"the old {task.name}", reports)
    if stop is not None and stop.moment > steps[0].moment:
        position = sum(step.moment <= stop.moment for step in steps)
        steps.insert(position, attrs.evolve(stop, scene=steps[position - 1].scene))
    return followed, steps


def end_reports(reports: Reports) -> dict[str, Event]:
    """Return the event in which each task's node reported its end, by the task's ID.

    A node that was restarted does not know when its tasks ended, so that report is left out.
    """
    ends: dict[str, Event] = {}
    for event in reports.events:
        report = TaskReport.from_event(event) if reported_state(event) in ENDS else None
        if report is not None and report.end_cause != TaskCause.NODE_RESTARTED:
            ends.setdefault(event.object, event)
    return ends


def stop_step(task_id: str, name: str, reports: Reports) -> Step | None:
    """Return the step in which a node stops the task, if it has reported that."""
    for event in reports.events:
        if event.object == task_id and reported_state(event) == SHUTDOWN:
            stopped = event_at(event.node, "stopped", "warn", glyph="■")
            why = "A node stops each task that the leader no longer wants there."
            return Step(Phase.STOP, f"{event.node} stopped {name}", event.time, (stopped,), why)
    return None


def _creation(task: NewTask, other_count: int, reports: Reports) -> Step:
    created = task.created
    text = f"the leader {created.node} created the task {task.name}"
    why = "A task is one running copy of a service's program."
    replacement = Replacement.from_event(task.replacement) if task.replacement else None
    if replacement is not None and replacement.node:
        source = reports.snapshot.facts.node_name(replacement.node)
        text = f"the leader {created.node} created a new task {task.name}, to replace the one on {source}"
        why = "A task is one running copy of a program; to move it is to start a new one."
    why += f" This was committed as entry {created.index}."
    if other_count:
        why += f" It also created {other_count} more."
    return Step(Phase.SCHEDULE, text, created.time, (event_at(created.node, f"new {task.name}", "strong"),), why)


def progress_steps(task: NewTask, record: Task | None, reports: Reports) -> Iterator[Step]:
    """Yield what became of a task after its creation."""
    events = [event for event in reports.events if event.object == task.id and event.kind == EventKind.TASK]
    assigned = next((event for event in events if recorded_state(event) == ASSIGNED), None)
    started = next((event for event in events if reported_state(event) == RUNNING), None)
    recorded = next((event for event in events if recorded_state(event) == RUNNING), None)
    node = started.node if started else ""
    if record is not None and record.node_id:
        node = reports.snapshot.facts.node_name(record.node_id)
    if assigned and node:
        yield Step(
            Phase.SCHEDULE,
            f"the scheduler on {assigned.node} chose {node} for {task.name}",
            assigned.time,
            (event_at(assigned.node, f"chose {node}", "strong"),),
            _why_chosen(record, node, reports),
            Scene({node: ("chosen", "strong")}, task=(node, TaskStage.ASSIGNED)),
        )
    if started:
        yield _start(task, started, reports)
    if recorded and node:
        yield _report(task, node, recorded)
    else:
        yield _unfinished(task, record, node, reports, has_started=started is not None)


def _why_chosen(record: Task | None, node: str, reports: Reports) -> str:
    if record is not None and not record.slot:
        return "A global service has one task on each node."
    if record is not None and record.node_hint == record.node_id:
        return f"A rebalance asked for {node}."
    facts = attrs.evolve(reports.snapshot.facts, events=reports.events)
    counts = placement_counts(facts, record.service_id).get(record.id) if record else None
    if record is None or counts is None:
        return "The task counts on which it based that choice are no longer kept."
    service = record.service_name
    chosen = facts.nodes.get(record.node_id)
    groups = ""
    for key in spread_keys(record):
        value = node_attribute(chosen, key) if chosen else None
        groups += f"the {key.rpartition('.')[2]} ({value or 'none'}), and in it "
    of_service, _ = counts
    rule = f"To spread {service}, it looks for the fewest {service} tasks when it picks {groups}the node"
    return f"{rule}. {node} had {of_service or 'none'}."


def _start(task: NewTask, started: Event, reports: Reports) -> Step:
    leader = task.created.node
    node = started.node
    wins = (event for event in reports.events if new_role(event) == RaftRole.LEADER)
    is_same_leader = not any(win.term > task.created.term and win.time <= started.time for win in wins)
    exchanges = [event_at(node, f"started {task.name}", "good")]
    text = f"{node} started {task.name}"
    if is_same_leader and node != leader:
        exchanges.insert(0, messages(f"run {task.name}", [Arrow(leader, node)], "key"))
        text = f"{leader} sent {task.name} to {node}, which started it"
    why = "Each node runs the tasks that the leader assigns to it."
    return Step(Phase.RUN, text, started.time, tuple(exchanges), why, Scene(task=(node, TaskStage.RUNNING)))


def _report(task: NewTask, node: str, recorded: Event) -> Step:
    leader = recorded.node
    exchanges = [event_at(leader, "recorded", "good", glyph="✓")]
    if node != leader:
        exchanges.insert(0, messages("running", [Arrow(node, leader)], "good"))
    text = f"{task.name} runs again, on {node}" if task.replacement else f"{task.name} runs on {node}"
    why = f"{node} reported that, and the leader committed it as entry {recorded.index}."
    return Step(Phase.RUN, text, recorded.time, tuple(exchanges), why, Scene(task=(node, TaskStage.RUNNING)))


def _unfinished(task: NewTask, record: Task | None, node: str, reports: Reports, *, has_started: bool) -> Step:
    """Say what the task waits for, how it has ended, or that the reports are missing."""
    facts = reports.snapshot.facts
    stage = TaskStage.RUNNING if has_started else TaskStage.ASSIGNED
    phase = Phase.WAITING
    if node and (end := end_reports(reports).get(task.id)):
        report = TaskReport.from_event(end)
        text = f"{task.name} ended: {report.error if report and report.error else reported_state(end)}"
        row = event_at(end.node, f"ended: {task.name}", "bad", glyph="✗")
        return Step(Phase.END, text, end.time, (row,), scene=Scene(task=(node, TaskStage.ENDED)))
    if record is None or record.status.state is TaskState.RUNNING:
        phase = Phase.END
        text = f"the remaining reports about {task.name} are missing"
    elif record.status.state.is_terminal:
        phase = Phase.END
        stage = TaskStage.ENDED
        text = f"{task.name} ended: {record.status.error or record.status.state.word.lower()}"
    elif has_started:
        text = f"{task.name} waits to be recorded as running"
    else:
        text = f"{task.name} is still waiting: {why_waiting(record, tasks_in_slot(record, facts), facts)}"
    return Step(phase, text, facts.now, scene=Scene(task=(node, stage) if node else None), is_timed=False)
