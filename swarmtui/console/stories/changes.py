"""Puts a story together for a change of a service or a node, or for the tasks that a fault has ended."""

import math
from collections.abc import Sequence

import attrs

from swarmtui.console.model.exchange import event_at
from swarmtui.console.stories.fault_steps import (
    fault_step,
    next_command_time,
)
from swarmtui.console.stories.lost_tasks import (
    Sequel,
    after_faults,
    replacements_on,
    waiting_for_replacement,
    with_deaths,
)
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.story import FollowedTask, Kind, Phase, Scene, Step, Story, TaskStage
from swarmtui.console.stories.task_facts import SHUTDOWN, end_reports, is_stop, new_tasks
from swarmtui.console.stories.task_steps import follow_one, stop_step, with_earlier_tasks
from swarmtui.console.stories.turning_points import choose_steps
from swarmtui.console.stories.update_steps import follow_update
from swarmtui.explain.event_fields import change_without_table, is_spec_change, new_availability
from swarmtui.explain.explanation import join_names
from swarmtui.health.managers.quorum import QuorumHealth
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import (
    RecordChange,
    Replacement,
    recorded_state,
)
from swarmtui.objects.slots.restart_rule import ReplacementCause
from swarmtui.objects.states import Availability


def _story(
    kind: Kind, subject: str, steps: Sequence[Step], reports: Reports, task: FollowedTask | None, leader: str = ""
) -> Story:
    """Make a story in which time never runs backwards, although a node can report an effect before its cause."""
    ordered: list[Step] = []
    for step in steps:
        is_early = bool(ordered) and step.moment < ordered[-1].moment
        ordered.append(attrs.evolve(step, moment=ordered[-1].moment, is_timed=False) if is_early else step)
    chosen = choose_steps(kind, with_earlier_tasks(with_deaths(ordered, reports), reports))
    bystanders = {shown.node for step in chosen for shown in step.scene.tasks if shown.stage is not TaskStage.GONE}
    if task is not None and leader:  # a change of a service concerns all of its tasks
        bystanders |= {row.node for row in reports.snapshot.tasks if row.service == task.service and not row.past}
    if kind is Kind.LOST_QUORUM:
        bystanders |= {row.node for row in reports.snapshot.tasks if row.node and not row.past}
    return Story(kind, subject, tuple(chosen), task, leader, frozenset(bystanders))


# ---- a scale, an update or a drain ----


def change_story(change: Event, reports: Reports) -> Story:
    """Return the story of a committed change to a service or a node, and of the tasks that it led to."""
    kind = Kind.CHANGE
    action = change_without_table(change)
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
    text = f"the leader {change.node} committed entry {change.index}: {action}"
    why = reason or "Like any write, it is safe once a majority of the managers has stored it."
    committed = event_at(change.node, "committed", "leader", glyph="◆")
    commit = Step(Phase.COMMIT, text, change.time, (committed,), why, scene)
    return _story(kind, subject, [commit, *sequel], reports, task, change.node)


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


# ---- a fault ----


def tasks_story(faults: Sequence[Event], reports: Reports, *, tells_nothing: bool = False) -> Story | None:
    """Return what the faults or repairs of one command did to the tasks.

    If that is nothing, return None or, with `tells_nothing`, a story that says so.
    """
    first = fault_step(faults, faults[-1].time)
    is_latest = next_command_time(faults, reports.events) == math.inf
    has_lost_quorum = is_latest and reports.snapshot.quorum.health is QuorumHealth.NO_QUORUM
    task, sequel = after_faults(faults, reports, has_lost_quorum=has_lost_quorum)
    if not sequel and not tells_nothing:
        return None
    nothing = Step(Phase.END, "no task has moved because of it", reports.snapshot.now, is_timed=False)
    kind = Kind.LOST_QUORUM if has_lost_quorum else Kind.FAULT
    return _story(kind, first.text, [first, *(sequel or [nothing])], reports, task)
