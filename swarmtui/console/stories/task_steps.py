"""Follows one new task: the leader creates it, the scheduler chooses a node, and that node starts it.

The leader's events prove each decision. A node that has started a task must have been sent it, and a leader that has
recorded it as running must have got the node's report.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence

import attrs

from swarmtui.console.model.exchange import Arrow, Exchange, event_at, messages
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.story import FollowedTask, Phase, Scene, ShownTask, Step, TaskStage
from swarmtui.console.stories.task_facts import (
    ASSIGNED,
    FAILED,
    RUNNING,
    SAME_DECISION_S,
    NewTask,
    describe_end,
    end_reports,
    is_failure,
    is_stop,
    start_reports,
)
from swarmtui.explain.event_fields import is_replacement
from swarmtui.explain.explanation import join_names, natural_order
from swarmtui.explain.faults import REPORT_DELAY_S, is_dropped, is_halted
from swarmtui.explain.services import placement_counts
from swarmtui.explain.tasks import tasks_in_slot, why_waiting
from swarmtui.health.update_progress import Generation
from swarmtui.objects.constraints import node_attribute
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import RaftRole, Replacement, new_role, recorded_state, reported_state
from swarmtui.objects.records import Task
from swarmtui.objects.slots.restart_rule import ReplacementCause
from swarmtui.objects.specs import replicas_of
from swarmtui.objects.states import TaskState
from swarmtui.placement.choice import spread_keys

TASKS_NAMED_MAX = 4
RECORD_DELAY_S = 1.0  # a task's record follows its node's report within this time
ALIVE = (TaskStage.ASSIGNED, TaskStage.RUNNING, TaskStage.STOPPING)

StoppingTasks = Mapping[str, Event | None]
"""The nodes that were told to stop a task to make way for the new one, each with its report of that task's end."""


def follow_one(tasks: Sequence[NewTask], reports: Reports) -> tuple[FollowedTask, list[Step]]:
    """Return the steps of the first task of the largest replicated service, and one step for the other tasks."""
    facts = reports.snapshot.facts
    sizes = {service.name: replicas_of(service.spec.mode) or 0 for service in facts.services.values()}
    task = max(tasks, key=lambda task: sizes.get(task.service, 0))
    followed = FollowedTask(task.service, task.id, task.replacement.object if task.replacement else "")
    together = [new for new in tasks if new.service == task.service and new.created.index <= task.created.index]
    creation = attrs.evolve(_creation(task, reports), scene=Scene(tasks=_replaced_tasks(together, reports)))
    steps = [creation, *progress_steps(task, facts.tasks.get(task.id), {}, reports)]
    old_end = end_reports(reports).get(followed.old_id)
    if old_end is not None and is_stop(old_end):
        position = max(1, sum(step.moment <= old_end.time for step in steps))
        steps.insert(position, stop_step({task.name: old_end}, f"the old {task.name}"))
    others = [other for other in tasks if other is not task]
    return followed, [*steps, *_other_tasks(others, reports)]


def _replaced_tasks(tasks: Iterable[NewTask], reports: Reports) -> tuple[ShownTask, ...]:
    return tuple(filter(None, (_replaced_task(task, reports) for task in tasks)))


def _replaced_task(new: NewTask, reports: Reports) -> ShownTask | None:
    """Return the task that `new` replaces, if the leader knew that it had failed, or told it to stop."""
    decision = new.replacement
    replacement = Replacement.from_event(decision) if decision else None
    if decision is None or replacement is None or not replacement.node:
        return None
    node = reports.snapshot.facts.node_name(replacement.node)
    if is_replacement(decision, ReplacementCause.DRAINED):
        return ShownTask(decision.object, new.name, node, TaskStage.STOPPING)
    earlier = (event for event in reports.events if event.object == decision.object and event.index <= decision.index)
    has_failed = any(recorded_state(event) == FAILED for event in earlier)
    return ShownTask(decision.object, new.name, node, TaskStage.FAILED) if has_failed else None


def _other_tasks(tasks: Sequence[NewTask], reports: Reports) -> list[Step]:
    """Return one step for the tasks that were created together with the one that is followed."""
    if not tasks:
        return []
    starts = start_reports(reports)
    started = [task for task in tasks if task.id in starts]
    waiting = [task.name for task in tasks if task.id not in starts]
    if not started:
        text = f"no start of {_describe_tasks(waiting)} has been reported"
        return [Step(Phase.WAITING, text, tasks[-1].created.time, is_timed=False)]
    shown = tuple(task.shown(starts[task.id].node, TaskStage.RUNNING) for task in started)
    names = _describe_tasks([task.name for task in started])
    text = f"{names} started in the same way, on {describe_nodes(task.node for task in shown)}"
    why = f"No start of {_describe_tasks(waiting)} has been reported." if waiting else ""
    moment = max(starts[task.id].time for task in started)
    return [Step(Phase.RUN, text, moment, (Exchange(f"also {names}"),), why, Scene(tasks=shown), is_timed=False)]


def _describe_tasks(names: Sequence[str]) -> str:
    return join_names(names) if len(names) <= TASKS_NAMED_MAX else f"{len(names)} tasks"


def describe_nodes(names: Iterable[str]) -> str:
    nodes = set(names)
    return join_names(nodes) if len(nodes) <= TASKS_NAMED_MAX else f"{len(nodes)} nodes"


def stop_step(ends: Mapping[str, Event], label: str = "") -> Step:
    """Return the step in which nodes stop tasks. `ends` has their reports by the tasks' names."""
    nodes = tuple(natural_order(end.node for end in ends.values()))
    text = f"{describe_nodes(nodes)} stopped {label or _describe_tasks(list(ends))}"
    why = "A node stops each task that the leader no longer wants there."
    row = Exchange("stopped", ink="warn", nodes=nodes if len(nodes) <= TASKS_NAMED_MAX else (), glyph="■")
    tasks = tuple(ShownTask(end.object, name, end.node, TaskStage.ENDED) for name, end in ends.items())
    return Step(Phase.STOP, text, max(end.time for end in ends.values()), (row,), why, Scene(tasks=tasks))


def crash_step(task: NewTask, end: Event) -> Step:
    """Return the step in which a new task ends by itself."""
    verb = "failed" if is_failure(end) else "exited"
    text = f"{'the ' if task.generation else ''}{task.label} {verb} on {end.node}: {describe_end(end)}"
    why = "The leader monitors the new tasks. One that ends too soon counts as a failure of its version."
    row = event_at(end.node, f"{task.label} {verb}", "bad", glyph="✗")
    stage = TaskStage.FAILED if is_failure(end) or task.generation else TaskStage.ENDED
    scene = Scene(tasks=(task.shown(end.node, stage),))
    return Step(Phase.CRASH, text, end.time, (row,), why if task.generation else "", scene)


def with_earlier_tasks(steps: Sequence[Step], reports: Reports) -> list[Step]:
    """Add to each scene the tasks of the steps before it. After its last step, a task follows the reports."""
    starts = start_reports(reports)
    ends = end_reports(reports)
    last_mentions = {task.id: position for position, step in enumerate(steps) for task in step.scene.tasks}
    drawn_ids = {task.id for step in steps for task in step.scene.tasks if task.stage is not TaskStage.GONE}
    tasks: dict[str, ShownTask] = {}
    generation = Generation.NONE
    completed = []
    for position, step in enumerate(steps):
        for task in list(tasks.values()):
            if task.stage not in ALIVE or last_mentions[task.id] >= position:
                continue
            if task.id in ends and ends[task.id].time <= step.moment:
                tasks[task.id] = attrs.evolve(task, stage=TaskStage.GONE)
            elif task.stage is TaskStage.ASSIGNED and task.id in starts and starts[task.id].time <= step.moment:
                tasks[task.id] = attrs.evolve(task, stage=TaskStage.RUNNING)
        tasks |= {task.id: task for task in step.scene.tasks}
        for end in ends.values() if tasks else ():  # the history shows a task for a moment after its node stopped it
            if is_stop(end) and end.object not in drawn_ids and 0 <= step.moment - end.time < RECORD_DELAY_S:
                tasks.setdefault(end.object, ShownTask(end.object, "", end.node, TaskStage.GONE))
        generation = step.scene.generation or generation
        scene = attrs.evolve(step.scene, tasks=tuple(tasks.values()), generation=generation)
        completed.append(attrs.evolve(step, scene=scene))
    return completed


def _creation(task: NewTask, reports: Reports) -> Step:
    created = task.created
    text = f"the leader {created.node} created the task {task.name}"
    why = "A task is one running copy of a service's program."
    replacement = Replacement.from_event(task.replacement) if task.replacement else None
    if replacement is not None and replacement.node:
        source = reports.snapshot.facts.node_name(replacement.node)
        text = f"the leader {created.node} created a new task {task.name}, to replace the one on {source}"
        why = "A task is one running copy of a program; to move it is to start a new one."
    why += f" This was committed as entry {created.index}."
    return Step(Phase.SCHEDULE, text, created.time, (event_at(created.node, f"new {task.name}", "strong"),), why)


def progress_steps(task: NewTask, record: Task | None, stopping: StoppingTasks, reports: Reports) -> Iterator[Step]:
    """Yield what became of a task after its creation."""
    events = [event for event in reports.events if event.object == task.id and event.kind == EventKind.TASK]
    assigned = next((event for event in events if recorded_state(event) == ASSIGNED), None)
    started = next((event for event in events if reported_state(event) == RUNNING), None)
    recorded = next((event for event in events if recorded_state(event) == RUNNING), None)
    node = started.node if started else ""
    if record is not None and record.node_id:
        node = reports.snapshot.facts.node_name(record.node_id)
    end = end_reports(reports).get(task.id)
    if assigned and node:
        old_end = stopping.get(node)
        is_stopping = node in stopping and (old_end is None or old_end.time >= assigned.time)
        placed = [
            *_placed_without_report(task, record, assigned, reports),
            *_placed_just_before(task, record, assigned, reports),
            task.shown(node, TaskStage.ASSIGNED),
        ]
        yield Step(
            Phase.SCHEDULE,
            f"the scheduler on {assigned.node} chose {node} for {task.label}",
            assigned.time,
            (event_at(assigned.node, f"chose {node}", "strong"),),
            _why_chosen(record, node, reports, is_stopping=is_stopping),
            Scene({node: ("chosen", "strong")}, tasks=tuple(placed)),
        )
    if started:
        yield _start(task, started, reports)
    if recorded and node and (end is None or recorded.time < end.time):
        yield _report(task, node, recorded, reports)
    elif end is not None:
        yield _early_end(task, end)
    else:
        yield _unfinished(task, record, node, reports, has_started=started is not None)


def _placed_just_before(task: NewTask, record: Task | None, assigned: Event, reports: Reports) -> Iterator[ShownTask]:
    """Yield the tasks that the scheduler counted on the chosen node, but which the history may not show yet."""
    facts = attrs.evolve(reports.snapshot.facts, events=reports.events)
    counts = placement_counts(facts, record.service_id) if record else {}
    if record is None or record.id not in counts:
        return
    ends = end_reports(reports)
    for event in reports.events:
        is_recent = event.index <= assigned.index and event.time > assigned.time - SAME_DECISION_S
        other = facts.tasks.get(event.object) if is_recent and recorded_state(event) == ASSIGNED else None
        if other is None or other.node_id != record.node_id or other.id not in counts:
            continue
        has_ended = other.id in ends and ends[other.id].time <= assigned.time
        if counts[other.id][0] < counts[record.id][0] and other.spec == record.spec and not has_ended:
            node = facts.node_name(other.node_id)
            yield ShownTask(other.id, facts.task_name(other), node, TaskStage.ASSIGNED, task.generation)


def _placed_without_report(
    task: NewTask, record: Task | None, assigned: Event, reports: Reports
) -> Iterator[ShownTask]:
    """Yield the tasks that an earlier leader placed on the chosen node just before it failed, and never reported."""
    if record is None:
        return
    facts = reports.snapshot.facts
    reported_ids = {event.object for event in reports.events if recorded_state(event) == ASSIGNED}
    ended_ids = {end.object for end in end_reports(reports).values() if end.time <= assigned.time}
    for start in start_reports(reports).values():
        other = facts.tasks.get(start.object)
        if other is None or other.id in reported_ids or other.id in ended_ids:
            continue
        is_alike = (other.service_id, other.node_id, other.spec) == (record.service_id, record.node_id, record.spec)
        is_older = other.spec_version < record.spec_version
        if is_alike and is_older and abs(start.time - assigned.time) < RECORD_DELAY_S:
            stage = TaskStage.RUNNING if start.time <= assigned.time else TaskStage.ASSIGNED
            yield ShownTask(other.id, facts.task_name(other), start.node, stage, task.generation)


def _why_chosen(record: Task | None, node: str, reports: Reports, *, is_stopping: bool) -> str:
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
    exception = ", not counting what it is stopping" if is_stopping else ""
    return f"{rule}. {node} had {of_service or 'none'}{exception}."


def _start(task: NewTask, started: Event, reports: Reports) -> Step:
    leader = task.created.node
    node = started.node
    wins = (event for event in reports.events if new_role(event) == RaftRole.LEADER)
    is_same_leader = not any(win.term > task.created.term and win.time <= started.time for win in wins)
    exchanges = [event_at(node, f"started {task.label}", "good")]
    text = f"{node} started {task.label}"
    if is_same_leader and node != leader:
        if _can_show_message(leader, node, started.time, reports):
            exchanges.insert(0, messages(f"run {task.label}", [Arrow(leader, node)], "key"))
        text = f"{leader} sent {task.label} to {node}, which started it"
    why = "Each node runs the tasks that the leader assigns to it."
    scene = Scene(tasks=(task.shown(node, TaskStage.RUNNING),))
    return Step(Phase.RUN, text, started.time, tuple(exchanges), why, scene)


def _can_show_message(sender: str, receiver: str, moment: float, reports: Reports) -> bool:
    """A step is drawn when its message has had its effect. By then a fault may have halted the sender."""
    return not is_halted(sender, moment, reports.events) and not _is_cut(sender, receiver, moment, reports)


def _is_cut(leader: str, node: str, moment: float, reports: Reports) -> bool:
    """Whether the two had no direct connection around this time. A node can reach the leader through any manager."""
    return all(
        is_dropped(leader, node, time, reports.events) or is_dropped(node, leader, time, reports.events)
        for time in (moment - REPORT_DELAY_S, moment)
    )


def _report(task: NewTask, node: str, recorded: Event, reports: Reports) -> Step:
    leader = recorded.node
    exchanges = [event_at(leader, "recorded", "good", glyph="✓")]
    if node != leader and _can_show_message(node, leader, recorded.time, reports):
        exchanges.insert(0, messages("running", [Arrow(node, leader)], "good"))
    text = f"{task.label} runs again, on {node}" if task.replacement else f"{task.label} runs on {node}"
    why = f"{node} reported that, and the leader committed it as entry {recorded.index}."
    scene = Scene(tasks=(task.shown(node, TaskStage.RUNNING),))
    return Step(Phase.RUN, text, recorded.time, tuple(exchanges), why, scene)


def _early_end(task: NewTask, end: Event) -> Step:
    """Tell the end of a task that the leader never recorded as running."""
    if not is_stop(end):
        return crash_step(task, end)
    text = f"{end.node} stopped {task.label}, which the leader no longer wanted"
    row = event_at(end.node, f"stopped {task.label}", "warn", glyph="■")
    return Step(Phase.END, text, end.time, (row,), scene=Scene(tasks=(task.shown(end.node, TaskStage.ENDED),)))


def _unfinished(task: NewTask, record: Task | None, node: str, reports: Reports, *, has_started: bool) -> Step:
    """Say what the task waits for, how it has ended, or that the reports are missing."""
    facts = reports.snapshot.facts
    stage = TaskStage.RUNNING if has_started else TaskStage.ASSIGNED
    phase = Phase.WAITING
    if record is None or record.status.state is TaskState.RUNNING:
        phase = Phase.END
        text = f"the remaining reports about {task.label} are missing"
    elif record.status.state.is_terminal:
        phase = Phase.END
        stage = TaskStage.ENDED
        text = f"{task.label} ended: {record.status.error or record.status.state.word.lower()}"
    elif has_started:
        text = f"{task.label} waits to be recorded as running"
    else:
        text = f"{task.label} is still waiting: {why_waiting(record, tasks_in_slot(record, facts), facts)}"
    return Step(phase, text, facts.now, scene=Scene(tasks=(task.shown(node, stage),) if node else ()), is_timed=False)
