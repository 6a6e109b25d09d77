"""Tells a rolling update: one slot in full, then the other slots, and how the update ended.

The order of an old task's end and a new one's start is that of their nodes' reports, not that of the service's spec.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Sequence

import attrs

from swarmtui.console.model.exchange import Exchange, event_at
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.story import FollowedTask, Phase, Scene, Step, TaskStage
from swarmtui.console.stories.task_steps import RUNNING, SHUTDOWN, NewTask, end_reports, progress_steps
from swarmtui.explain.event_fields import is_spec_change, new_update_state
from swarmtui.explain.explanation import join_names
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import RecordChange, TaskUpdate, recorded_brief, reported_state
from swarmtui.objects.states import TaskState, UpdateState

SLOTS_NAMED_MAX = 4
STOPPED_FIRST = "the old task stopped first"
STARTED_FIRST = "the new task started first"
NOT_STARTED = "the new task has not started"
NOT_ENDED = "no end of the old task was reported"
OUTCOMES = {
    UpdateState.COMPLETED: ("the update of {} completed", "completed", "good", "✓"),
    UpdateState.PAUSED: ("the update of {} paused", "paused", "warn", "!"),
    UpdateState.ROLLBACK_STARTED: ("{} is being rolled back", "rolling back", "warn", "!"),
    UpdateState.ROLLBACK_PAUSED: ("the rollback of {} paused", "rollback paused", "bad", "!"),
    UpdateState.ROLLBACK_COMPLETED: ("{} was rolled back to its previous version", "rolled back", "warn", "!"),
}
"""The sentence for each state, and the text, ink and glyph of its row."""


@attrs.frozen
class _Slot:
    """The leader's decision to update one slot, and what the nodes reported of its two tasks."""

    name: str
    decided: Event
    old_id: str
    old_end: Event | None
    new_start: Event | None
    new_end: Event | None

    @property
    def order(self) -> str:
        if self.new_start is None:
            return NOT_STARTED
        if self.old_end is None:
            return NOT_ENDED
        return STOPPED_FIRST if self.old_end.time <= self.new_start.time else STARTED_FIRST


def follow_update(change: Event, reports: Reports) -> tuple[FollowedTask | None, list[Step]] | None:
    """Return the steps of the update that this change of a service began, or None if it began none."""
    history = [event for event in reports.events if _service_of(event) == change.object]
    history.sort(key=lambda event: event.index)
    later = [event for event in history if event.index > change.index]
    beginnings = [event for event in _beginnings(history) if event.index >= change.index]
    if change not in beginnings:
        return None
    successor = beginnings[1] if len(beginnings) > 1 else None
    end = successor.index if successor else math.inf
    slots = _slots(change, end, reports)
    outcome = _outcome(change, later, beginnings, reports)
    if not slots:
        return None if outcome is None else (None, [outcome])
    task, steps = _first_slot(slots[0], reports)
    closing = [_other_slots(slots)] if slots[1:] else []
    if outcome is not None:
        closing.append(attrs.evolve(outcome, why=outcome.why or _describe_orders(slots)))
    for step in closing:
        steps.append(attrs.evolve(step, scene=_later_scene(steps[-1].scene, slots[0], step.moment)))
    return task, steps


def _later_scene(scene: Scene, slot: _Slot, moment: float) -> Scene:
    """Return the slot's two tasks at a later moment, by which the new one may have failed or been rolled back."""
    task = scene.task
    if task is not None and slot.new_end is not None and slot.new_end.time <= moment:
        task = task[0], TaskStage.ENDED
    return Scene(task=task, old_task=scene.old_task)


def _service_of(event: Event) -> str:
    update = TaskUpdate.from_event(event)
    return update.service if update else event.object


def _beginnings(events: Sequence[Event]) -> list[Event]:
    """Return the changes of a service with which an update, a rollback or a restart began. A scale begins none.

    A restart has no state, so only its first replaced task shows it.
    """
    beginnings = []
    change = None
    is_under_way = False
    for event in events:
        state = new_update_state(event)
        if is_spec_change(event):
            change = event
        elif state is not None or (TaskUpdate.from_event(event) and not is_under_way):
            if change is not None and (state is None or state.is_under_way):
                beginnings.append(change)
            change = None
        if state is not None:
            is_under_way = state.is_under_way
    return beginnings


def _slots(change: Event, end: float, reports: Reports) -> list[_Slot]:
    facts = reports.snapshot.facts
    starts = {event.object: event for event in reversed(reports.events) if reported_state(event) == RUNNING}
    ends = end_reports(reports)
    slots: dict[str, _Slot] = {}
    for event in reports.events:
        update = TaskUpdate.from_event(event)
        if update is None or update.service != change.object or not change.index < event.index <= end:
            continue
        record = facts.tasks.get(event.object)
        name = facts.task_name(record) if record else update.name
        old_id = update.replaces
        slot = _Slot(name, event, old_id, ends.get(old_id), starts.get(event.object), ends.get(event.object))
        slots.setdefault(name, slot)
    return list(slots.values())


def _first_slot(slot: _Slot, reports: Reports) -> tuple[FollowedTask, list[Step]]:
    facts = reports.snapshot.facts
    decided = slot.decided
    new_name = f"new {slot.name}"
    text = f"the leader {decided.node} created a new task {slot.name}, to replace the old one"
    why = "A task never changes. So an update replaces each task with a new one in the same slot."
    steps = [Step(Phase.SCHEDULE, text, decided.time, (event_at(decided.node, f"created {new_name}", "strong"),), why)]
    steps += progress_steps(NewTask(new_name, decided, None), facts.tasks.get(decided.object), reports)
    old = facts.tasks.get(slot.old_id)
    old_node = facts.node_name(old.node_id) if old and old.status.state is TaskState.RUNNING else ""
    position = len(steps)
    if slot.old_end is not None:
        old_node = slot.old_end.node
        position = _position_of_end(slot.old_end, steps)
        scene = attrs.evolve(steps[position - 1].scene, notes={}) if position else Scene()
        steps.insert(position, attrs.evolve(_old_end_step(slot, slot.old_end), scene=scene))
    if old_node:
        for number, step in enumerate(steps):
            stage = TaskStage.RUNNING if number < position else TaskStage.ENDED
            steps[number] = attrs.evolve(step, scene=attrs.evolve(step.scene, old_task=(old_node, stage)))
    return FollowedTask(slot.name, decided.object, slot.old_id, is_update=True), steps


def _position_of_end(end: Event, steps: Sequence[Step]) -> int:
    """Return where the old task's end belongs among the steps of the new one."""
    position = sum(step.moment < end.time for step in steps)
    if reported_state(end) == SHUTDOWN:
        return max(1, position)  # a node can report the stop before the leader reports its decision
    return position


def _old_end_step(slot: _Slot, end: Event) -> Step:
    is_stop = reported_state(end) == SHUTDOWN
    text = f"{end.node} stopped the old {slot.name}" if is_stop else f"the old {slot.name} ended by itself"
    why = "The old task ends first, so the slot runs no task until the new one has started."
    if slot.order == STARTED_FIRST:
        why = "The new task started first, so both ran for a while and the slot was never empty."
    elif slot.order == NOT_STARTED and slot.new_end is not None:
        why = "The new task never started, so the slot is left without a running task."
    row = event_at(end.node, f"{'stopped' if is_stop else 'ended:'} old {slot.name}", "warn", glyph="■")
    return Step(Phase.STOP, text, end.time, (row,), why)


def _describe_slots(slots: Sequence[_Slot]) -> str:
    return join_names(slot.name for slot in slots) if len(slots) <= SLOTS_NAMED_MAX else f"{len(slots)} slots"


def _describe_orders(slots: Sequence[_Slot]) -> str:
    """Say in which slots the old task stopped first, and in which the new one started first."""
    by_order: dict[str, list[_Slot]] = {}
    for slot in slots:
        by_order.setdefault(slot.order, []).append(slot)
    return " ".join(f"In {_describe_slots(same)}, {order}." for order, same in by_order.items())


def _other_slots(slots: Sequence[_Slot]) -> Step:
    others = slots[1:]
    at_once = max(Counter(slot.decided.index for slot in slots).values())
    how = "followed, one slot at a time" if at_once == 1 else f"followed, up to {at_once} slots at a time"
    if at_once == len(slots):
        how = "changed at the same time"
    reported = [event for slot in others for event in (slot.decided, slot.old_end, slot.new_start) if event]
    row = Exchange(f"then {_describe_slots(others)}" if at_once < len(slots) else f"also {_describe_slots(others)}")
    moment = max(event.time for event in reported)
    return Step(Phase.UPDATE, f"{_describe_slots(others)} {how}", moment, (row,), _describe_orders(others))


def _outcome(change: Event, later: Sequence[Event], beginnings: Sequence[Event], reports: Reports) -> Step | None:
    """Return the step for the update's last state, or for that of its rollback. A restart has none unless it fails."""
    record = RecordChange.from_event(change)
    service = record.name if record else ""
    last = change
    state = None
    is_replaced = False
    for event in later:
        is_replaced |= event in beginnings
        new_state = new_update_state(event)
        if new_state is None:
            continue
        if is_replaced and (state is None or state.is_rollback or not new_state.is_rollback):
            break
        is_replaced = False
        last = event
        state = new_state
        if state in (UpdateState.COMPLETED, UpdateState.ROLLBACK_COMPLETED):
            break
    if state is None:
        return None
    if is_replaced and state.is_under_way:
        text = f"a later change of {service} took over before this one had finished"
        return Step(Phase.UPDATE, text, last.time, is_timed=False)
    if state not in OUTCOMES:
        text = f"no end of the update of {service} has been reported yet"
        return Step(Phase.WAITING, text, reports.snapshot.now, is_timed=False)
    text, label, ink, glyph = OUTCOMES[state]
    _, _, message = (recorded_brief(last) or last.text).partition(": ")
    why = "" if state is UpdateState.COMPLETED else f"The leader reported: “{message}”."
    return Step(Phase.UPDATE, text.format(service), last.time, (event_at(last.node, label, ink, glyph=glyph),), why)
